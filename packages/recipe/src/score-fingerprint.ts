import { createHash } from 'node:crypto';
import { isBuiltIn } from './plugins.ts';
import type { Recipe } from './recipe.ts';
import { explicitValues, isNamedBy } from './resume-changes.ts';

/**
 * Describes all that a validation score depends on, apart from the weights. Two scores may be compared only if their
 * fingerprints are equal. An entry's name is what the user is told has changed.
 */
export type ScoreFingerprint = Readonly<Record<string, string>>;

/** These keys decide the network, the preprocessing, the metric and which tensors are the EMA's. */
const SCORED_KEYS = [
  'model.*',
  'data.resize.*',
  'data.normalization.*',
  'data.faces',
  'data.detectorSha256',
  'validation.metric',
  'movingAverage.buffers',
];

/** These keys of `model` only decide how it is trained. */
const TRAINING_KEYS = [
  'model.initialWeights',
  'model.pretrainedOn',
  'model.zeroInitResidual',
  'model.embeddingBias',
  'model.dropout',
  'model.batchNorm',
  'model.recompute',
  'model.diversityWeight',
  'model.linearProbe',
  'model.whitening',
];

/** A longer value, such as an ONNX graph, is stored as its hash. */
const MAX_VALUE_CHARACTERS = 80;

/** Returns the part of a score's fingerprint that follows from the recipe. The workers add the images. */
export function recipeFingerprint(recipe: Recipe): ScoreFingerprint {
  const { model, data, movingAverage, pluginsHash = '' } = recipe;
  const shortened = (json: string): string =>
    json.length > MAX_VALUE_CHARACTERS ? createHash('sha256').update(json).digest('hex') : json;
  const values = [...explicitValues(recipe)]
    .filter(([key]) => isNamedBy(SCORED_KEYS, key) && !isNamedBy(TRAINING_KEYS, key))
    .map(([key, json]) => [key, shortened(json)] as const);
  const runsPlugin = !isBuiltIn('backbone', model.backbone) || !isBuiltIn('dataset', data.kind);
  return {
    ...Object.fromEntries(values),
    ...(movingAverage !== null && { movingAverage: 'scored' }),
    ...(runsPlugin && { pluginsHash }),
  };
}

/** Returns a sentence that says why scores with these two fingerprints cannot be compared, or null if they can. */
export function whyIncomparable(before: ScoreFingerprint, after: ScoreFingerprint): string | null {
  const changed = Object.keys({ ...before, ...after }).filter((name) => before[name] !== after[name]);
  if (changed.length === 0) return null;
  return `Earlier scores are not comparable after the change of ${changed.join(', ')}, so the best checkpoint and early stopping start again.`;
}
