export { describeFailedTrial, withSearchForBadGpu } from './doctor/gpu-trial-text.ts';
export { compareVariants, type Comparison, variantFlags } from './doctor/variants/compare-variants.ts';
export { withEqualMicroBatches } from './doctor/variants/equal-micro-batches.ts';
export { runVariant, type VariantRun } from './doctor/variants/run-variant.ts';
export { formatVariants, variantName, variantsFinding } from './doctor/variants/variants-text.ts';
