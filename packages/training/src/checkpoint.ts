// Programs may import checkpoints from `@circlet/training/checkpoint` as well as from their own package.
export * from '@circlet/checkpoint';
