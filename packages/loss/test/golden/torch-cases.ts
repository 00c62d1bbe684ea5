import * as tf from '@tensorflow/tfjs-core';
import {
  abeLoss,
  amSoftmaxLoss,
  arcFaceLoss,
  bierLoss,
  classCircleLoss,
  type ClassHead,
  classHead,
  classHeadOfParts,
  contrastiveLoss,
  hdcLoss,
  liftedStructureLoss,
  type LossResult,
  multiSimilarityLoss,
  normFaceLoss,
  nPairLoss,
  pairLossOfParts,
  proxyAnchorLoss,
  proxyNcaLoss,
  softmaxLoss,
  subCenterArcFaceLoss,
  tripletLoss,
} from '../../src/index.ts';
import { type CaseInput, type GoldenCase, labels, outputsOf } from './case.ts';
import recorded from './torch-losses.json' with { type: 'json' };

interface Recorded {
  readonly losses: number[];
  readonly valid?: number[];
  readonly embeddings: number[];
  readonly weights?: number[];
}

const recordedCases: Record<string, Recorded> = recorded.cases;
const { B, D, C } = recorded.shape;
const embeddings: CaseInput = { shape: [B, D], dtype: 'float32', values: recorded.embeddings };
const weights: CaseInput = { shape: [C, D], dtype: 'float32', values: recorded.weights };
const centers: CaseInput = { shape: [3 * C, D], dtype: 'float32', values: recorded.centerWeights };

const CLASS_LEVEL = {
  softmax: softmaxLoss(),
  'softmax-smoothed': softmaxLoss({ labelSmoothing: 0.1 }),
  'norm-face': normFaceLoss(),
  'am-softmax': amSoftmaxLoss(),
  'arc-face': arcFaceLoss(),
  'am-softmax-smoothed': amSoftmaxLoss({ labelSmoothing: 0.1 }),
  'arc-face-smoothed': arcFaceLoss({ labelSmoothing: 0.1 }),
  'class-circle-smoothed': classCircleLoss({ gamma: 128, margin: 0.25, labelSmoothing: 0.1 }),
  'proxy-nca': proxyNcaLoss(),
  'proxy-anchor': proxyAnchorLoss(),
  'sub-center-arc-face': subCenterArcFaceLoss(),
};

/** MGN's losses: a classifier for each part, and distances within each of the first. */
const OF_PARTS: Readonly<Record<string, ClassHead>> = {
  'softmax-of-parts': classHeadOfParts(classHead(softmaxLoss()), { of: 4 }),
  'softmax-of-first-parts': classHeadOfParts(classHead(softmaxLoss()), { of: 4, first: 3 }),
};

const PAIR_LEVEL = {
  'triplet-hard': tripletLoss({ mining: 'hard' }),
  'triplet-hard-unnormalized': tripletLoss({ mining: 'hard', normalize: false }),
  'triplet-of-parts': pairLossOfParts(tripletLoss({ normalize: false }), { of: 4, first: 3 }),
  'triplet-semi-hard': tripletLoss({ mining: 'semi-hard' }),
  contrastive: contrastiveLoss({ margin: 1.2 }),
  abe: abeLoss({ learners: 4, margin: 1.2, divergenceMargin: 1.5, divergenceWeight: 0.7 }),
  hdc: hdcLoss({ hardShares: [1, 0.3], margin: 1.8, negativeWeight: 3 }),
  bier: bierLoss({ learners: [2, 2, 4], negativeCost: 4, shrinkage: 0.3 }),
  'n-pair': nPairLoss(),
  'n-pair-normalized': nPairLoss({ normalize: true, normWeight: 0 }),
  'lifted-structure': liftedStructureLoss(),
  'lifted-structure-unnormalized': liftedStructureLoss({ normalize: false }),
  'multi-similarity': multiSimilarityLoss(),
  'multi-similarity-all-pairs': multiSimilarityLoss({ epsilon: null }),
};

/** Recorded by torch_losses.py, which shares nothing with src/. */
export const TORCH_CASES: readonly GoldenCase[] = [
  ...[
    ...Object.entries(CLASS_LEVEL).map(
      ([name, loss]) => [name, classHead(loss), loss.weightsPerClass === 1 ? weights : centers] as const,
    ),
    ...Object.entries(OF_PARTS).map(([name, head]) => [name, head, weights] as const),
  ].map(([name, head, classWeights]): GoldenCase => {
    const expected = recordedCases[name] as Recorded;
    return {
      name: `PyTorch: ${name}`,
      inputs: { embeddings, weights: classWeights, labels: labels(recorded.labels) },
      compute: (inputs) => {
        const run = (e: tf.Tensor, w: tf.Tensor): LossResult =>
          head(e as tf.Tensor2D, w as tf.Tensor2D, inputs['labels'] as tf.Tensor1D);
        const [gradientE, gradientW] = tf.grads((e, w) => run(e!, w!).loss)([
          inputs['embeddings']!,
          inputs['weights']!,
        ]);
        return {
          losses: run(inputs['embeddings']!, inputs['weights']!).losses_B,
          gradientE: gradientE!,
          gradientW: gradientW!,
        };
      },
      expected: { losses: expected.losses, gradientE: expected.embeddings, gradientW: expected.weights as number[] },
    };
  }),
  ...Object.entries(PAIR_LEVEL).map(([name, loss]): GoldenCase => {
    const expected = recordedCases[name] as Recorded;
    return {
      name: `PyTorch: ${name}`,
      inputs: { x: embeddings, labels: labels(recorded.labels) },
      compute: outputsOf(loss),
      expected: { losses: expected.losses, valid: expected.valid as number[], gradient: expected.embeddings },
    };
  }),
];
