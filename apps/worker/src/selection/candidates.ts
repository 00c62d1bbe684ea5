import { formatScore } from '@circlet/common/format';
import type { Item } from '@circlet/data';
import { classScatter, type Embedded, engineSimilarity, whitening } from '@circlet/inference';
import { projectionWeights, readWeightsOf, type Weights } from '@circlet/training';
import type { HeldOut } from '@circlet/training/loader';
import { type EvaluationContext, featuresOf, type HeldOutScores, scoreFeatures } from '../loop/evaluation.ts';
import { isWorseThan, METRIC_NAMES, metricOf } from '../loop/validation.ts';

// A run may end with other weights than those of its last step. Each candidate is a backbone and the linear layer
// after it (the projection). Every rank calls these functions and embeds its share, and only rank 0 gets the candidates.

export interface Candidate {
  readonly name: string;
  /** The key under which the backbone's features are kept. */
  readonly backbone: string;
  readonly projection: Weights;
  /** Computes the whitening again, from the validation images too. */
  readonly refit?: () => Promise<Weights | null>;
  /** The metrics on the validation images. */
  readonly scores: HeldOutScores;
}

export const PRETRAINED = 'pretrained';

/** Whitening shrinks the covariance towards the identity, and each of these strengths is tried. */
const SHRINKAGES = [0.9, 0.5, 0.15];

/** Returns the images that choose among the candidates. Without a validation split, they are the test images. */
export function validationImages({ data }: Pick<EvaluationContext, 'data'>): HeldOut | null {
  return data.validation ?? data.test;
}

/** Returns the pretrained model, both untouched and with whitening. The trainer must hold its weights. */
export async function pretrainedCandidates(context: EvaluationContext): Promise<readonly Candidate[]> {
  const { trainer, recipe } = context;
  const loaded = await readWeightsOf(trainer, 'projection');
  // The projection adds its input to its output, so with zero weights it is the identity.
  const isIdentity =
    loaded.size > 0 && [...loaded.values()].every(({ values }) => values.every((value) => value === 0));
  // The untouched model's embedding is the class token alone, which is the first half of this pooling.
  const untouched =
    isIdentity && recipe.model.vit?.pooling === 'class-and-middle' ? firstHalfProjection(context) : loaded;
  const features = await backboneFeatures(context, PRETRAINED);
  return await candidatesOf(context, /* name */ PRETRAINED, /* backbone */ PRETRAINED, untouched, features);
}

export interface BackboneFeatures {
  readonly validation: Embedded | null;
  /** The features from which whitening is computed. */
  readonly train: Embedded | null;
}

/** Embeds the validation images with the trainer's backbone, and the training images if the recipe has whitening. */
export async function backboneFeatures(
  context: EvaluationContext,
  backbone: string,
  withTrain: boolean = context.recipe.model.whitening === true,
): Promise<BackboneFeatures> {
  return {
    validation: await featuresOf(context, validationImages(context) as HeldOut, backbone),
    train: withTrain ? await featuresOf(context, context.data.trainSample, backbone) : null,
  };
}

/** Scores a backbone with the given projection, unless that is null, and with the whitening that validates best. */
export async function candidatesOf(
  context: EvaluationContext,
  name: string,
  backbone: string,
  projection: Weights | null,
  { validation, train }: BackboneFeatures,
): Promise<Candidate[]> {
  const { trainer, data } = context;
  if (validation === null) return [];
  const score = async (candidate: Omit<Candidate, 'scores'>): Promise<Candidate[]> => {
    trainer.loadWeights(candidate.projection);
    const scores = await scoreFeatures(context, validationImages(context) as HeldOut, validation);
    return scores === null ? [] : [{ ...candidate, scores }];
  };
  const plain = projection === null ? [] : await score({ name, backbone, projection });
  if (train === null) return plain;

  const fit = await whitener([data.trainSample, train]);
  const whitened: Candidate[] = [];
  for (const shrinkage of SHRINKAGES) {
    const weights = await fit(shrinkage);
    if (weights === null) continue;
    const refit = async (): Promise<Weights | null> => {
      if (data.validation === null) return null;
      const fitWithValidation = await whitener([data.trainSample, train], [data.validation, validation]);
      return fitWithValidation(shrinkage);
    };
    whitened.push(...(await score({ name: `${name}, whitened`, backbone, projection: weights, refit })));
  }
  const best = highestScoring(context, whitened);
  return best === undefined ? plain : [...plain, best];
}

/** Returns the best candidate that is not worse than the untouched model. Of equal ones, the first wins. */
export function bestCandidate(context: EvaluationContext, candidates: readonly Candidate[]): Candidate | undefined {
  const untouched = candidates.find(({ name }) => name === PRETRAINED)?.scores;
  const isEligible = ({ scores }: Candidate): boolean =>
    untouched === undefined || !isWorseThan(scores, untouched, context.recipe.validation);
  return highestScoring(context, candidates.filter(isEligible));
}

/** Returns the projection that a chosen candidate is saved with. */
export async function finalProjection({ projection, refit }: Candidate): Promise<Weights> {
  return (await refit?.()) ?? projection;
}

/** Returns a phrase such as `pretrained, whitened (mAP@R 0.12)`. */
export function describeCandidate({ recipe }: EvaluationContext, { name, scores }: Candidate): string {
  const metric = metricOf(recipe.validation);
  return `${name} (${METRIC_NAMES[metric]} ${formatScore(scores[metric], scores.margins[metric])})`;
}

function highestScoring({ recipe }: EvaluationContext, candidates: readonly Candidate[]): Candidate | undefined {
  const metric = metricOf(recipe.validation);
  return candidates.toSorted((a, b) => b.scores[metric] - a.scores[metric])[0];
}

/** Returns a function that computes the whitening of these images' features for a shrinkage. */
async function whitener(
  ...parts: readonly (readonly [HeldOut, Embedded])[]
): Promise<(shrinkage: number) => Promise<Weights | null>> {
  const labels = parts.flatMap(([{ dataset }, { items_N }]) =>
    Array.from(items_N, (item) => dataset.classes[(dataset.items.at(item) as Item).classIndex] as string),
  );
  const features_ND = new Float32Array(parts.reduce((sum, [, { embeddings_ND }]) => sum + embeddings_ND.length, 0));
  let offset = 0;
  for (const [, { embeddings_ND }] of parts) {
    features_ND.set(embeddings_ND, offset);
    offset += embeddings_ND.length;
  }
  using multiply = engineSimilarity();
  const scatter = await classScatter(features_ND, labels, multiply);
  return async (shrinkage) => {
    const map = await whitening(scatter, shrinkage);
    return map && projectionWeights(map.matrix_DD, map.bias_D);
  };
}

/** Returns the projection that keeps the first half of an embedding and zeroes the rest. */
function firstHalfProjection({ recipe }: EvaluationContext): Weights {
  const dimension = recipe.model.embeddingDimension;
  const matrix_DD = new Float32Array(dimension * dimension);
  for (let row = 0; row < dimension / 2; row++) matrix_DD[row * dimension + row] = 1;
  return projectionWeights(matrix_DD, new Float32Array(dimension));
}
