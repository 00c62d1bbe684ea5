import { bytesOf, floatsOf, type Codec } from '../codec.ts';
import { expectFrame, type RingContext, Sender } from '../frames.ts';
import { TensorList } from '../tensor-list.ts';
import { ringAllGather } from '../ring.ts';
import { evenSegments, type Segment, wrap } from '../segments.ts';
import { addUp, type Leaves, type SubtreeSum, subtreesOf } from './subtree.ts';

/**
 * This rank's input to an all-reduce that adds along a fixed binary tree. The tree's leaves are the gradients of the
 * global batch's micro-batches, and each rank holds a consecutive range of them.
 */
export interface TreeInput {
  /** The leaves of every rank, in rank order. */
  readonly leaves: readonly Leaves[];
  /** The sum of each maximal subtree of this rank's leaves. All are overwritten, the last one with the result. */
  readonly localSums: readonly TensorList[];
}

/** One chunk of a subtree's sum. It is in this rank's buffer (`isLocal`), or in a message, which is read-only. */
interface Piece {
  readonly values: Float32Array;
  readonly isLocal: boolean;
  readonly free: () => void;
}

/**
 * An all-reduce that adds along a fixed tree over V leaves (`addUp`), so its bits do not depend on the number of ranks
 * or on which rank holds which leaves. It works like `ringAllReduce`, but instead of one partial sum it passes on the
 * sums of all complete subtrees so far, of which there are at most 2·log₂ V.
 *
 * With eight ranks of one leaf each, a rank sends 1.6 times as much as in the ring.
 */
export async function treeAllReduce(context: RingContext, input: TreeInput, codec: Codec): Promise<void> {
  const result = input.localSums.at(-1) ?? new TensorList([]);
  const segments = evenSegments(result.length, context.size);
  await treeReduceScatter(context, input, segments, codec);
  await ringAllGather(context, result, segments, codec, context.size - 1);
}

/**
 * Leaves the sum of segment r in the last buffer of rank r. Chunks are sent without a copy. That is safe because a
 * segment is overwritten only by its finished sum, which cannot arrive before the chunk has been sent.
 */
async function treeReduceScatter(
  context: RingContext,
  { leaves, localSums }: TreeInput,
  segments: readonly Segment[],
  codec: Codec,
): Promise<void> {
  const { rank, size, chunkLength } = context;
  const outgoing = new Sender(context);
  const result = localSums.at(-1) as TensorList;
  const numLeaves = leaves.reduce((sum, { count }) => sum + count, 0);
  const localSubtrees = subtreesOf(numLeaves, [leaves[rank] as Leaves]);
  const chunksAt = (segment: number) => result.chunksOf(segments[wrap(segment, size)] as Segment, chunkLength);
  const localSumsAt = (chunk: Segment): SubtreeSum<Piece>[] =>
    localSubtrees.map((subtree, index) => ({
      subtree,
      sum: { values: (localSums[index] as TensorList).at(chunk), isLocal: true, free: () => undefined },
    }));
  const send = (step: number, chunk: Segment, sums: readonly SubtreeSum<Piece>[]): void =>
    sums.forEach(({ sum }) => outgoing.push({ step, chunk, payload: () => bytesOf(sum.values) }));

  context.setPhase('reduce-scatter');
  for (const chunk of chunksAt(rank - 1)) send(0, chunk, localSumsAt(chunk));
  for (let step = 0; step < size - 1; step++) {
    // The messages (frames) of this step carry the sums over the leaves of the `step + 1` preceding ranks.
    const preceding = Array.from({ length: step + 1 }, (_, back) => leaves[wrap(rank - 1 - back, size)] as Leaves);
    const incoming = subtreesOf(numLeaves, preceding);
    for (const chunk of chunksAt(rank - step - 2)) {
      const received: SubtreeSum<Piece>[] = [];
      for (const subtree of incoming) {
        const { payload, free } = await expectFrame(context, step, chunk, codec.bytesPerElement);
        received.push({ subtree, sum: { values: floatsOf(payload), isLocal: false, free } });
      }
      const sums = addUp(numLeaves, [...received, ...localSumsAt(chunk)], (left, right) => {
        // One half is always local, because a predecessor would already have added two received halves.
        const [target, source] = left.isLocal ? [left, right] : [right, left];
        codec.addInto(target.values, bytesOf(source.values));
        source.free();
        return target;
      });
      if (step < size - 2) send(step + 1, chunk, sums);
      else moveInto(result.at(chunk), sums[0]?.sum.values);
    }
  }
  await outgoing.drained();
}

function moveInto(target: Float32Array, sum: Float32Array | undefined): void {
  const isInPlace = sum?.buffer === target.buffer && sum.byteOffset === target.byteOffset;
  if (sum !== undefined && !isInPlace) target.set(sum);
}
