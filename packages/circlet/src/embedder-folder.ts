// This is `circlet/embedder/folder`, which reads an exported model from disk in Node.
export * from '@circlet/embedder/folder';
