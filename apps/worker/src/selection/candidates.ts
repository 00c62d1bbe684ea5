import { formatScore } from '@circlet/common/format';
import type { Item } from '@circlet/data';
import { classScatter, type Embedded, engineSimilarity, whitening } from '@circlet/inference';
import { projectionWeights, readWeightsOf, type Weights } from '@circlet/training';
import type { HeldOut } from '@circlet/training/loader';
import { type EvaluationContext, featuresOf, type HeldOutScores, scoreFeatures } from '../loop/evaluation.ts';
import { isWorseThan, METRIC_NAMES, metricOf } from '../loop/validation.ts';

// A run saves the model that validates best among several candidates, such as `pretrained` and `pretrained, whitened`.
// A candidate is a backbone and the linear layer after it (the projection). Whitening is a projection that decorrelates
// the backbone's features, and is computed from their covariance instead of trained.
//
// Every rank calls these functions and embeds its share of the images. Only rank 0 gets the features and candidates.

export interface Candidate {
  readonly name: string;
  /** The cache key of the backbone's features. */
  readonly backbone: string;
  readonly projection: Weights;
  /** Computes the whitening again, from the validation images too. */
  readonly refit?: () => Promise<Weights | null>;
  /** The metrics on the validation images. */
  readonly scores: HeldOutScores;
}

export const PRETRAINED = 'pretrained';

/** Whitening shrinks the covariance towards the identity, and each of these strengths is tried. */
const SHRINKAGES = [0.9, 0.5, 0.15] as const;

/** Returns the pretrained model, both untouched and with whitening. The trainer must hold its weights. */
export async function pretrainedCandidates(context: EvaluationContext): Promise<readonly Candidate[]> {
  const untouched = originalEmbeddingProjection(context, await readWeightsOf(context.trainer, 'projection'));
  const features = await backboneFeatures(context, PRETRAINED);
  return await candidatesOf(context, /* name */ PRETRAINED, /* backbone */ PRETRAINED, untouched, features);
}

/**
 * Returns the projection that gives the pretrained model's original embedding. A ViT's is its class token, to which the
 * pooling `class-and-middle` appends a mean of patch tokens. That second half must be zeroed again.
 */
export function originalEmbeddingProjection({ recipe }: EvaluationContext, loaded: Weights): Weights {
  if (!isUntrained(loaded) || recipe.model.vit?.pooling !== 'class-and-middle') return loaded;
  const dimension = recipe.model.embeddingDimension;
  const keepFirstHalf_DD = new Float32Array(dimension * dimension);
  for (let row = 0; row < dimension / 2; row++) keepFirstHalf_DD[row * dimension + row] = 1;
  return projectionWeights(keepFirstHalf_DD, new Float32Array(dimension));
}

/** The layer is residual, so its weights start at zero. `projectionWeights` converts a plain matrix to that form. */
function isUntrained(projection: Weights): boolean {
  return projection.size > 0 && [...projection.values()].every(({ values }) => values.every((value) => value === 0));
}

/** Loads the mildest whitening on rank 0, for a run in which nothing can choose one. A layer that has weights keeps them. */
export async function loadMildestWhitening(context: EvaluationContext): Promise<void> {
  const { trainer, data } = context;
  if (!isUntrained(await readWeightsOf(trainer, 'projection'))) return;
  const features = await featuresOf(context, data.trainSample, PRETRAINED);
  const projection = features && (await (await whitener([data.trainSample, features]))(SHRINKAGES[0]));
  if (projection !== null) trainer.loadWeights(projection);
}

/** A backbone's outputs for two splits. They are null on all ranks but 0, and if the images were not embedded. */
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
    validation: await featuresOf(context, context.data.validation as HeldOut, backbone),
    train: withTrain ? await featuresOf(context, context.data.trainSample, backbone) : null,
  };
}

/** Scores a backbone with the given projection, unless that is null, and with the whitening that validates best. */
export async function candidatesOf(
  context: EvaluationContext,
  name: string,
  backbone: string,
  projection: Weights | null,
  { validation: validationFeatures, train: trainFeatures }: BackboneFeatures,
): Promise<Candidate[]> {
  if (validationFeatures === null) return [];
  const candidates: Candidate[] = [];
  if (projection !== null) {
    const scores = await loadAndScore(context, projection, validationFeatures);
    if (scores !== null) candidates.push({ name, backbone, projection, scores });
  }
  if (trainFeatures !== null) {
    const whitened = await whitenedCandidates(context, name, backbone, trainFeatures, validationFeatures);
    const best = highestScoring(context, whitened);
    if (best !== undefined) candidates.push(best);
  }
  return candidates;
}

/** Fits and scores a whitening for each shrinkage. */
async function whitenedCandidates(
  context: EvaluationContext,
  name: string,
  backbone: string,
  trainFeatures: Embedded,
  validationFeatures: Embedded,
): Promise<Candidate[]> {
  const { data } = context;
  const validation = data.validation as HeldOut;
  const fit = await whitener([data.trainSample, trainFeatures]);
  const candidates: Candidate[] = [];
  for (const shrinkage of SHRINKAGES) {
    const projection = await fit(shrinkage);
    if (projection === null) continue;
    const refit = async (): Promise<Weights | null> => {
      // The data's own `val` split counts as held out, so nothing may be fitted on it.
      if (validation.dataset.items.at(0)?.part === 'validation') return null;
      const fitOnBoth = await whitener([data.trainSample, trainFeatures], [validation, validationFeatures]);
      return fitOnBoth(shrinkage);
    };
    const scores = await loadAndScore(context, projection, validationFeatures);
    if (scores !== null) candidates.push({ name: `${name}, whitened`, backbone, projection, refit, scores });
  }
  return candidates;
}

/** Loads a projection into the trainer, and scores the validation images' features with it. */
function loadAndScore(
  context: EvaluationContext,
  projection: Weights,
  features: Embedded,
): Promise<HeldOutScores | null> {
  context.trainer.loadWeights(projection);
  return scoreFeatures(context, context.data.validation as HeldOut, features);
}

/** Returns the best candidate, but none that loses to the untouched model in the metric or clearly in Recall@1. */
export function bestCandidate(context: EvaluationContext, candidates: readonly Candidate[]): Candidate | undefined {
  const untouched = candidates.find(({ name }) => name === PRETRAINED)?.scores;
  // The candidate with the highest metric, such as mAP@R, can still have a lower Recall@1 than the pretrained model.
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
