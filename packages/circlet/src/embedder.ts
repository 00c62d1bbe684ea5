// This is `circlet/embedder`, which runs an exported model on any TensorFlow.js backend, also in a browser.
export * from '@circlet/embedder';
