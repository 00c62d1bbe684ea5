export * from '#dist/embedder.js';
