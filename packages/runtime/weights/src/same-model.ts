// A model that is used as it is must have the file's embeddings, so it may neither gain nor lose a layer.
import { PROBE_PREFIX } from '@circlet/backbone';
import type { MatchedWeights } from './match-weights.ts';
import { SECOND_COPY } from './module-prefixes.ts';
import { isTrainingOnly } from './name-maps.ts';
import type { WeightsFile } from './read-weights.ts';

/** Self-supervised methods train with these modules, and embed without them. */
const PRETRAINING_ONLY = /(^|\.)(projector|predictor|prototypes|queue|mask_token|pooler)(\.|$)/;
/** A classifier, unless its tensors show more than that. */
const CLASSIFIER = /(^|\.)(fc\.|heads\.weight$|(arc|cos|margin|header)\w*\.(weight|kernel)$)/;

/** Returns the network's tensors that the file lacks and that change its similarities. */
export function inventedTensors({ initial }: MatchedWeights): string[] {
  // A new probe or BNNeck starts as the identity.
  const isNewNeck = initial.includes('bottleneck.weight');
  const isNeutral = (name: string): boolean =>
    name.startsWith(PROBE_PREFIX) || name === 'bottleneck.bias' || (isNewNeck && name.startsWith('bottleneck.'));
  return initial.filter((name) => !isNeutral(name));
}

/** Returns the file's tensors that the network does not use, although they may be part of the file's embedding. */
export function droppedTensors({ tensors }: WeightsFile, { leftOut }: MatchedWeights): string[] {
  const unused = leftOut.filter((name) => tensors.has(name) && !SECOND_COPY.test(name) && !PRETRAINING_ONLY.test(name));
  const shapeOf = (name: string): readonly number[] => tensors.get(name)?.shape ?? [];
  const matrices = unused.filter((name) => shapeOf(name).length === 2);
  return unused.filter((name) => {
    // Counters and temperatures are single numbers, and so is the power of GeM pooling.
    if (shapeOf(name).every((side) => side === 1)) return name.endsWith('.p');
    const feedsAnother =
      matrices.includes(name) && matrices.some((other) => other !== name && shapeOf(other)[1] === shapeOf(name)[0]);
    const isForTraining = name.split('.').some((_, at, parts) => isTrainingOnly(parts.slice(at).join('.')));
    return feedsAnother || name.endsWith('.running_mean') || !(isForTraining || CLASSIFIER.test(name));
  });
}
