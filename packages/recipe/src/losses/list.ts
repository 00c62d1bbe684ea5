// Each of these files registers a built-in loss. Messages and the reference list the losses in this order.
export * from './circle.ts';
export * from './softmax.ts';
export * from './normface.ts';
export * from './margin-softmax.ts';
export * from './triplet.ts';
export * from './contrastive.ts';
export * from './unified.ts';
export * from './n-pair.ts';
export * from './lifted-structure.ts';
export * from './multi-similarity.ts';
export * from './abe.ts';
export * from './hdc.ts';
export * from './bier.ts';
export * from './proxy-nca.ts';
export * from './proxy-anchor.ts';
export * from './subcenter-arcface.ts';
