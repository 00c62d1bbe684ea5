// Floating-point addition is not associative, so a ring all-reduce's result depends on the number of ranks. This
// all-reduce always adds the micro-batches' gradients (the leaves) along the same binary tree: (a + b) + (c + d).
//
// The buffer is still cut into one segment for each rank, which travels around the ring in chunks. But a rank adds only
// siblings of the tree, and forwards the other sums separately. If ranks 0 to 3 hold a to d, segment 0 travels so:
//
//   step 0: rank 1 sends b
//   step 1: rank 2 sends b and c, which are not siblings
//   step 2: rank 3 sends b and (c + d), from which rank 0 computes (a + b) + (c + d)
import { bytesOf, floatsOf, type Codec } from '../codec.ts';
import { expectFrame, type RingContext, Sender } from '../frames.ts';
import { TensorList } from '../tensor-list.ts';
import { ringAllGather } from '../ring.ts';
import { evenSegments, type Segment, wrap } from '../segments.ts';
import { addUp, type Leaves, type SubtreeSum, subtreesOf } from './subtree.ts';

export interface TreeInput {
  /** The consecutive leaves that each rank holds, in rank order. */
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

/** Sums all leaves on every rank. With eight ranks of one leaf each, it sends 1.6 times as much as the plain ring. */
export async function treeAllReduce(context: RingContext, input: TreeInput, codec: Codec): Promise<void> {
  const result = input.localSums.at(-1) ?? new TensorList([]);
  const segments = evenSegments(result.length, context.size);
  await treeReduceScatter(context, input, segments, codec);
  await ringAllGather(context, result, segments, codec, /* firstStep */ context.size - 1);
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
  // Segment r starts at rank r + 1, so that it ends at rank r.
  for (const chunk of chunksAt(rank - 1)) send(0, chunk, localSumsAt(chunk));
  const lastStep = size - 2;
  for (let step = 0; step <= lastStep; step++) {
    // The arriving segment has visited `step + 1` ranks. Each subtree of their leaves comes as one message (frame).
    const startRank = rank - (step + 1);
    const visitedLeaves = Array.from({ length: step + 1 }, (_, back) => leaves[wrap(rank - 1 - back, size)] as Leaves);
    const incomingSubtrees = subtreesOf(numLeaves, visitedLeaves);
    // As above, the segment that started at `startRank` has the index `startRank - 1`.
    for (const chunk of chunksAt(startRank - 1)) {
      const received: SubtreeSum<Piece>[] = [];
      for (const subtree of incomingSubtrees) {
        const { payload, free } = await expectFrame(context, step, chunk, codec.bytesPerElement);
        received.push({ subtree, sum: { values: floatsOf(payload), isLocal: false, free } });
      }
      const terms = [...received, ...localSumsAt(chunk)];
      const sums = addUp(numLeaves, terms, (left, right) => addSiblings(left, right, codec));
      if (step < lastStep) send(step + 1, chunk, sums);
      else moveInto(result.at(chunk), sums[0]?.sum.values);
    }
  }
  await outgoing.drained();
}

/** Adds into the local sibling. There always is one, because an earlier rank would have added two received siblings. */
function addSiblings(left: Piece, right: Piece, codec: Codec): Piece {
  const [target, source] = left.isLocal ? [left, right] : [right, left];
  codec.addInto(target.values, bytesOf(source.values));
  source.free();
  return target;
}

function moveInto(target: Float32Array, sum: Float32Array | undefined): void {
  const isInPlace = sum?.buffer === target.buffer && sum.byteOffset === target.byteOffset;
  if (sum !== undefined && !isInPlace) target.set(sum);
}
