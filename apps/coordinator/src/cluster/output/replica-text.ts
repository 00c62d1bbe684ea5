import type { ControlBodies } from '@circlet/protocol';

/**
 * Describes a divergence between the workers' weights, and how it was handled. The workers compare hashes of their
 * weights in `numSlices` pieces. `slices` lists those that differed, and `evidence` is the file with the hashes. Any
 * `outcome` besides `healed` and `set aside` (quarantined) means that no majority of the workers agreed.
 */
export function replicaText(difference: ControlBodies['replicasDiffered']): string {
  const { step, outcome, ranks, slices, numSlices, tensors, evidence } = difference;
  const rankList = `rank${ranks.length === 1 ? '' : 's'} ${ranks.join(', ')}`;
  const subject = {
    healed: `the weights of ${rankList} diverged from the majority`,
    'set aside': `the weights of ${rankList} diverged from the majority again`,
  }[outcome];
  const consequence = {
    healed: "They were replaced with the majority's",
    'set aside': 'The worker is quarantined',
  }[outcome];
  const where = `in ${slices.length} of ${numSlices} slices (${tensors.join(', ')})`;
  return (
    `before step ${step}, ${subject ?? "the workers' weights diverged"} ${where}. ` +
    `${consequence ?? 'No majority agrees, so no replica can be trusted'}. The hashes are in ${evidence}`
  );
}
