export { clamp, gelu, geluTanh, hardSwish, prelu, relu, silu } from './activation.ts';
export { batchNormTraining, type BatchNormMode, usesBatchStatistics } from './batch-norm.ts';
export { batchNormInference } from './batch-norm-inference.ts';
export { biasAdd } from './bias-add.ts';
export { bitHash, BIT_HASH_ROW, bitHashMultipliers, bitHashOf } from './bit-hash.ts';
export {
  allGather,
  allReduce,
  allReduceBucket,
  allReduceMax,
  mustBeGroupOfOne,
  withScatteredGradient,
  withSummedGradient,
} from './collectives.ts';
export { conv2d, type Conv2dOptions } from './convolution.ts';
export { softmaxCrossEntropy } from './cross-entropy.ts';
export { dropout, layerSeed } from './dropout.ts';
export type { FusedLayer } from './fusible.ts';
export { layerNorm } from './layer-norm.ts';
export { linear, matrixProduct } from './linear.ts';
export { registerMissingGradients } from './missing-gradients.ts';
export { statelessUniform } from './philox.ts';
export { maxPool } from './pooling.ts';
export { fp32 } from './precision.ts';
export { recomputed, type RecomputingBackend } from './recomputed.ts';
export { secondsUntil } from './seconds-until.ts';
export { stopGradient } from './stop-gradient.ts';
export { sumOfSquares } from './sum-of-squares.ts';
export { attention, embedTokens, meanOfTokens, softmax } from './tokens.ts';
