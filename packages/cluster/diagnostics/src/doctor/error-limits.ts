// These limits lie between rounding errors and faults.
// docs/reference/gpu-rules.md#limits-of-the-check has the errors of healthy runs.
import type { StepPart } from '@circlet/protocol/internal';

/** The largest relative errors that pass, for a part as a whole and for each of its tensors. */
export interface ErrorLimits {
  readonly whole: number;
  readonly tensor: number;
}

/**
 * Gradients and all that follows from them need the most room. When rounding moves an activation across a ReLU's kink,
 * its value hardly changes, but its gradient jumps. Such errors point in all directions, so they leave the norm nearly alone.
 */
export type StepLimits = Readonly<Record<'statistics' | 'embeddings' | 'backward' | 'norm', ErrorLimits>>;

export function limitsOfPart(limits: StepLimits, part: StepPart): ErrorLimits {
  if (part === 'running statistics') return limits.statistics;
  if (part === 'embeddings') return limits.embeddings;
  return part === 'gradient norm' ? limits.norm : limits.backward;
}

/** In any network and precision, a gradient or an update fails if it is the reference's times a factor this far from 1. */
export const MAX_SCALE_ERROR = 0.6;

const IN_FP32: StepLimits = {
  embeddings: { whole: 0.002, tensor: 0.002 },
  statistics: { whole: 0.002, tensor: 0.005 },
  backward: { whole: 0.02, tensor: 0.1 },
  norm: { whole: 0.005, tensor: 0.005 },
};

const IN_16_BITS: StepLimits = {
  embeddings: { whole: 0.1, tensor: 0.1 },
  statistics: { whole: 0.02, tensor: 0.08 },
  backward: { whole: 0.15, tensor: 0.7 },
  norm: { whole: 0.03, tensor: 0.03 },
};

/** The ViT has no kinks, and so has smaller errors. Its healthy gradients differed by 2.5%, and by 4.3% in one tensor. */
const VIT_IN_16_BITS: StepLimits = { ...IN_16_BITS, backward: { whole: 0.08, tensor: 0.2 } };

/**
 * The ResNet has so few activations that it shows when one of them crosses a kink. In 16 bits, its healthy gradients
 * differed by 6.8%, by 63% in one tensor, and by 1.9% in their norm.
 */
const RESNET_IN_FP32: StepLimits = {
  ...IN_FP32,
  embeddings: { whole: 0.01, tensor: 0.01 },
  backward: { whole: 0.08, tensor: 0.4 },
  norm: { whole: 0.02, tensor: 0.02 },
};

const RESNET_IN_16_BITS: StepLimits = {
  ...IN_16_BITS,
  backward: { whole: 0.25, tensor: 0.9 },
  norm: { whole: 0.06, tensor: 0.06 },
};

/** Returns the limits for a tiny network. */
export function trialLimits(isFp32: boolean, backbone: string | undefined): StepLimits {
  if (backbone === 'resnet18') return isFp32 ? RESNET_IN_FP32 : RESNET_IN_16_BITS;
  if (isFp32) return IN_FP32;
  return backbone === 'vit' ? VIT_IN_16_BITS : IN_16_BITS;
}

/**
 * Returns the limits for a user's network. They grow with its sensitivity, which is about the error of its healthy gradients in
 * bf16. They never pass gradients that are all 0 (an error of 1), unrelated (√2) or negated (2).
 */
export function recipeLimits(roundsProducts: boolean, sensitivity: number): StepLimits {
  const wanted = roundsProducts ? Math.max(0.2, 5 * sensitivity) : Math.max(0.04, 0.5 * sensitivity);
  const whole = Math.min(wanted, 0.75);
  return {
    embeddings: { whole, tensor: whole },
    statistics: { whole: whole / 8, tensor: whole },
    backward: { whole, tensor: Math.min(4 * whole, 1.25) },
    norm: { whole: whole / 2, tensor: whole / 2 },
  };
}

/**
 * Returns whether a network amplifies rounding errors so much that healthy hardware may give this error, although it is above the limit.
 *
 * @param noise - The sensitivity in 16 bits. If the images differ little from each other, the activations' rounding makes it ten times the
 * reference's. A fault could raise it too, so it counts only up to a bound.
 * @param isScaled - Whether a tensor is a wrong multiple of the reference's, which takes more noise to explain.
 */
export function mayBeRounding(error: number, noise: number, sensitivity: number, isScaled: boolean): boolean {
  const credible = Math.min(noise, Math.max(0.5, 6 * sensitivity));
  // Above this noise, the limits leave little room.
  const harmless = isScaled ? 0.5 : Math.min(0.25, recipeLimits(true, sensitivity).backward.whole / 2);
  return credible > harmless && error < Math.min(1.5 * credible, 1.7);
}
