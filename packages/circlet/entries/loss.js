export * from '#dist/loss.js';
