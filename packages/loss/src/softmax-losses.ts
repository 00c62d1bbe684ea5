import { countProblems, numberProblems, positiveProblems, throwIfAny } from './option-checks.ts';
import type { ShardableLoss } from './contract.ts';
import { angularExponents, linearExponents } from './exponents.ts';
import { marginSoftmax } from './margin-softmax.ts';
import { warnOfSwappedMargin } from './swapped-margin.ts';
import { warnOfUnknownOptions } from './unknown-options.ts';

export interface SoftmaxOptions {
  /** Label smoothing in [0, 1), as in CrossEntropyLoss, of the logits with any scale and margin. Default: 0. Re-ID recipes use 0.1. */
  readonly labelSmoothing?: number;
}

/**
 * Creates the cross-entropy loss of a linear classifier, whose logits are plain dot products.
 *
 * @throws LossOptionsError
 * @example
 * const { loss } = classHead(softmaxLoss({ labelSmoothing: 0.1 }))(embeddings, weights, labels);
 */
export function softmaxLoss(options: SoftmaxOptions = {}): ShardableLoss {
  const { labelSmoothing = 0 } = options;
  warnOfUnknownOptions('softmaxLoss', options, { labelSmoothing });
  return marginSoftmax({ name: 'softmax', logits: 'inner', exponents: linearExponents(1, 0), labelSmoothing });
}

export interface NormFaceOptions {
  /** γ: scale of the cosines. Default 64, the one AM-Softmax and ArcFace have in the Circle loss paper. */
  readonly gamma?: number;
}

/**
 * Creates NormFace loss (Wang et al., ACM MM 2017): cross-entropy over γ times the cosines.
 *
 * @throws LossOptionsError
 * @example
 * const { loss } = classHead(normFaceLoss({ gamma: 30 }))(embeddings, weights, labels);
 */
export function normFaceLoss(options: NormFaceOptions = {}): ShardableLoss {
  const { gamma = 64 } = options;
  warnOfUnknownOptions('normFaceLoss', options, { gamma });
  checkScaleAndMargin('norm-face', gamma, 0);
  return marginSoftmax({ name: 'norm-face', logits: 'cosine', exponents: linearExponents(gamma, 0) });
}

export interface MarginOptions {
  /** γ: scale of the cosines. Default 64. */
  readonly gamma?: number;
  /** The margin m. Default: 0.35 for AM-Softmax, and 0.5 radians for ArcFace, as in the Circle loss paper's baselines. */
  readonly margin?: number;
}

/**
 * Creates AM-Softmax or CosFace loss (Wang et al., CVPR 2018). The target logit is γ (cos θ_y − m), and the others are γ cos θ_j.
 *
 * @throws LossOptionsError
 * @example
 * const { loss } = classHead(amSoftmaxLoss({ gamma: 64, margin: 0.35 }))(embeddings, weights, labels);
 */
export function amSoftmaxLoss(options: MarginOptions & SoftmaxOptions = {}): ShardableLoss {
  const { gamma = 64, margin = 0.35, labelSmoothing = 0 } = options;
  warnOfUnknownOptions('amSoftmaxLoss', options, { gamma, margin, labelSmoothing });
  checkScaleAndMargin('am-softmax', gamma, margin);
  return marginSoftmax({
    name: 'am-softmax',
    logits: 'cosine',
    exponents: linearExponents(gamma, margin),
    labelSmoothing,
  });
}

/**
 * Creates ArcFace loss (Deng et al., CVPR 2019). The target logit is γ cos(θ_y + m), and the others are γ cos θ_j.
 *
 * @throws LossOptionsError
 * @example
 * const { loss } = classHead(arcFaceLoss({ gamma: 64, margin: 0.5 }))(embeddings, weights, labels);
 */
export function arcFaceLoss(options: MarginOptions & SoftmaxOptions = {}): ShardableLoss {
  const { gamma = 64, margin = 0.5, labelSmoothing = 0 } = options;
  warnOfUnknownOptions('arcFaceLoss', options, { gamma, margin, labelSmoothing });
  checkAngular('arc-face', gamma, margin);
  return marginSoftmax({
    name: 'arc-face',
    logits: 'cosine',
    exponents: angularExponents(gamma, margin),
    labelSmoothing,
  });
}

export interface SubCenterOptions extends MarginOptions {
  /** The number K of sub-centers per class. Default: 3. */
  readonly centers?: number;
}

/**
 * Creates sub-center ArcFace loss (Deng et al., ECCV 2020), which uses the nearest of K centers per class. Mislabeled images then
 * gather around another center than the clean ones. Class c owns rows c·K … c·K + K − 1 of the weights.
 *
 * @throws LossOptionsError
 * @example
 * const { loss } = classHead(subCenterArcFaceLoss({ centers: 3 }))(embeddings, tf.randomNormal([2 * 3, 2]), labels);
 */
export function subCenterArcFaceLoss(options: SubCenterOptions = {}): ShardableLoss {
  const { gamma = 64, margin = 0.5, centers = 3 } = options;
  warnOfUnknownOptions('subCenterArcFaceLoss', options, { gamma, margin, centers });
  const name = 'sub-center-arc-face';
  checkAngular(name, gamma, margin);
  throwIfAny(name, countProblems({ centers }));
  const exponents = angularExponents(gamma, margin);
  return marginSoftmax({ name, logits: 'cosine', exponents, weightsPerClass: centers });
}

function checkAngular(loss: string, gamma: number, margin: number): void {
  checkScaleAndMargin(loss, gamma, margin);
  throwIfAny(loss, margin < 0 || margin > Math.PI / 2 ? [`margin must be from 0 to π/2 radians, got ${margin}`] : []);
}

function checkScaleAndMargin(loss: string, gamma: number, margin: number): void {
  throwIfAny(loss, [...positiveProblems({ gamma }), ...numberProblems({ margin })]);
  warnOfSwappedMargin(loss, gamma, margin);
}
