export * from '#dist/embedder-folder.js';
