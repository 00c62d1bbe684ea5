import { listOf } from './errors.ts';
import type { MatchedWeights } from './match-weights.ts';
import type { WeightsFile } from './read-weights.ts';

/** A list shows this many names, and counts the rest. */
const MAX_NAMES = 4;
/** A checkpoint may hold other entries beside the weights, such as an optimizer's state. This many are named. */
const MAX_ENTRIES = 10;

/** Says which tensors were loaded from where, which were left out, and which are newly initialized. */
export function describeMatch(
  file: WeightsFile,
  { names, prefix, tensors, leftOut, initial, numMerged }: MatchedWeights,
): string {
  // Every PyTorch batch norm has this counter, and no computation here needs it.
  const unused = leftOut.filter((name) => !name.endsWith('num_batches_tracked'));
  const scheme = names === 'graph' ? 'matched by its graph' : `${names} names`;
  const { keys = [], skipped = [] } = file.entry ?? {};
  const source = [
    file.format,
    ...(keys.length === 0 ? [] : [`entry ${listOf([keys.join('.')])}`]),
    ...(prefix === undefined ? [] : [`prefix ${listOf([prefix])}`]),
    scheme,
  ];
  return [
    `Loaded ${tensors.size - initial.length} tensors from ${file.path} (${source.join(', ')}).`,
    skipped.length > 0 && `The file's other entries are skipped: ${listOf(skipped, MAX_ENTRIES)}.`,
    unused.length > 0 && `The network does not use ${listOf(unused, MAX_NAMES)}.`,
    initial.length > 0 && `These are missing from the file and freshly initialized: ${listOf(initial, MAX_NAMES)}.`,
    numMerged > 0 &&
      `${numMerged} BatchNorm layers were folded into other layers, so the model embeds correctly but is not suitable for fine-tuning.`,
  ]
    .filter(Boolean)
    .join(' ');
}
