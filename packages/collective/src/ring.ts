import { bytesOf, type Codec, type GatherCodec, merge } from './codec.ts';
import type { Frame } from './edge.ts';
import { copyOf, expectFrame, type RingContext, Sender } from './frames.ts';
import type { TensorList } from './tensor-list.ts';
import { chunksOf, type Segment, wrap } from './segments.ts';
import { BYTES_COPIED_IN_A_HOP } from './thresholds.ts';

/** The codes of the ops in the headers of messages (frames). Sum and mean differ, so ranks that disagree fail. */
export const OPERATION = {
  ALL_REDUCE_SUM: 1,
  ALL_REDUCE_MEAN: 2,
  ALL_GATHER: 3,
  REDUCE_SCATTER: 4,
  BROADCAST: 5,
  BARRIER: 6,
  ALL_REDUCE_TREE: 7,
  ALL_REDUCE_MAX: 8,
  SEND_TO_ROOT: 9,
  // These are the requests and answers of windows.ts.
  GET: 10,
  PUT: 11,
  ANSWER: 12,
  REFUSAL: 13,
} as const;

const EMPTY = new Uint8Array(0);

/**
 * The ring reduce-scatter (Patarasu & Yuan 2009). The tensors `parts` count as one buffer, with one segment for each
 * rank. A segment travels in chunks of one message (frame) each, which `codec` encodes as float32 or bfloat16.
 *
 * In step s, rank r sends the partial sum of segment r − s − 1, and adds what it receives to its own segment r − s − 2.
 * After size − 1 steps, rank r holds the full sum of segment r. Each chunk is forwarded as soon as it is summed, so all
 * links and ranks work at once. The order of additions is fixed, so the result's bits depend only on the number of
 * ranks.
 *
 * Chunks are encoded in place and sent from the caller's memory, without a copy. That is safe, because a segment is
 * next written when its finished sum comes around, and the next rank has added the chunk by then.
 */
export async function ringReduceScatter(
  context: RingContext,
  parts: TensorList,
  segments: readonly Segment[],
  codec: Codec,
): Promise<void> {
  const { rank, size, chunkLength } = context;
  const outgoing = new Sender(context);
  const chunksAt = (segment: number) => parts.chunksOf(segments[wrap(segment, size)] as Segment, chunkLength);
  context.setPhase('reduce-scatter');
  for (const chunk of chunksAt(rank - 1)) {
    outgoing.push({ step: 0, chunk, payload: () => codec.encodeInPlace(parts.at(chunk)) });
  }
  for (let step = 0; step < size - 1; step++) {
    for (const chunk of chunksAt(rank - step - 2)) {
      const frame = await expectFrame(context, step, chunk, codec.bytesPerElement);
      const isForwarded = step < size - 2;
      if (isForwarded) {
        const payload = await addToForward(codec, parts.at(chunk), frame.payload);
        outgoing.push({ step: step + 1, chunk, payload: () => payload });
      } else {
        await merge(codec, 'addInto', parts.at(chunk), frame.payload);
      }
      frame.free();
    }
  }
  await outgoing.drained();
}

/** Adds a payload to the values, and returns the encoded sums, which replace them. */
export async function addToForward(codec: Codec, values: Float32Array, payload: Uint8Array): Promise<Uint8Array> {
  await merge(codec, 'addAndEncode', values, payload);
  return bytesOf(values).subarray(0, payload.length);
}

/**
 * The ring all-gather. Rank r starts with segment r, and forwards the segments that it receives. Steps are numbered
 * from `firstStep`, so that they can follow those of an earlier phase of the same op.
 */
export async function ringAllGather(
  context: RingContext,
  parts: TensorList,
  segments: readonly Segment[],
  codec: GatherCodec,
  firstStep: number,
): Promise<void> {
  const { rank, size, chunkLength } = context;
  const gather = allGatherPhase(context, new Sender(context), parts, codec);
  const chunksAt = (segment: number) => parts.chunksOf(segments[wrap(segment, size)] as Segment, chunkLength);
  context.setPhase('all-gather');
  for (const chunk of chunksAt(rank)) gather.send(firstStep, chunk);
  for (let step = 0; step < size - 1; step++) {
    for (const chunk of chunksAt(rank - step - 1)) {
      const frame = await expectFrame(context, firstStep + step, chunk, codec.bytesPerElement);
      await gather.receive(frame, chunk, step < size - 2 ? firstStep + step + 1 : null);
    }
  }
  await gather.finish();
}

/** Moves finished values around the ring, chunk by chunk. */
interface AllGatherPhase {
  /** Sends a chunk that this rank has finished. */
  send(step: number, chunk: Segment): void;
  /** Stores a received chunk, and forwards it in `nextStep` unless that is null. */
  receive(frame: Frame, chunk: Segment, nextStep: number | null): Promise<void>;
  /** Resolves when the caller may overwrite the buffer. */
  finish(): Promise<void>;
}

/**
 * Sending is asynchronous, yet the caller may overwrite its buffer as soon as the op ends. An all-gather must therefore
 * either send copies, or end with a barrier. This returns whichever is cheaper. Encrypted frames are copies already.
 */
export function allGatherPhase(
  context: RingContext,
  outgoing: Sender,
  parts: TensorList,
  codec: GatherCodec,
): AllGatherPhase {
  const { size } = context;
  // A segment is large if copying it takes longer than a barrier's size − 1 hops. The mean size decides, because all
  // ranks agree on it.
  const isLarge = (parts.length * codec.bytesPerElement) / size > (size - 1) * BYTES_COPIED_IN_A_HOP;
  return isLarge || context.copiesPayloads
    ? gatherInPlace(context, outgoing, parts, codec)
    : gatherWithCopies(outgoing, parts, codec);
}

/** Sends copies of this rank's chunks and forwards received frames as they are, so no send reads the buffer late. */
function gatherWithCopies(outgoing: Sender, parts: TensorList, codec: GatherCodec): AllGatherPhase {
  return {
    send(step, chunk) {
      const values = parts.at(chunk);
      outgoing.push({ step, chunk, payload: () => codec.roundAndEncodeCopy(values) });
    },
    async receive({ payload, free }, chunk, nextStep) {
      await merge(codec, 'decodeInto', parts.at(chunk), payload);
      if (nextStep === null) free();
      else outgoing.push({ step: nextStep, chunk, payload: () => payload });
    },
    finish: () => outgoing.drained(),
  };
}

/** Sends from borrowed memory, which is the caller's buffer for float32 and the codec's pool for bfloat16. */
function gatherInPlace(context: RingContext, outgoing: Sender, parts: TensorList, codec: GatherCodec): AllGatherPhase {
  const borrowed: Uint8Array[] = [];
  const holdUntilSent = (payload: Uint8Array): Uint8Array => {
    borrowed.push(payload);
    return payload;
  };
  return {
    send(step, chunk) {
      const values = parts.at(chunk);
      // Encoding to bfloat16 also rounds `values` in place, so that this rank holds the same bits as the receivers.
      outgoing.push({ step, chunk, payload: () => holdUntilSent(codec.roundAndEncode(values)) });
    },
    async receive({ payload, free }, chunk, nextStep) {
      const values = parts.at(chunk);
      await merge(codec, 'decodeInto', values, payload);
      if (nextStep !== null) {
        // `keep` returns the payload's bytes as a view of `values` or a pooled copy, so the frame can be freed at once.
        const kept = holdUntilSent(codec.keep(values, payload));
        outgoing.push({ step: nextStep, chunk, payload: () => kept });
      }
      free();
    },
    async finish() {
      await outgoing.drained();
      if (!context.copiesPayloads) await ringBarrier(context);
      codec.release(borrowed);
    },
  };
}

/** Passes the root's buffer around the ring, chunk by chunk. */
export async function ringBroadcast(context: RingContext, buffer: Uint8Array, root: number): Promise<void> {
  const { rank, size, chunkLength } = context;
  const outgoing = new Sender(context);
  const hopsFromRoot = wrap(rank - root, size);
  context.setPhase('broadcast');
  for (const chunk of chunksOf({ begin: 0, end: buffer.length }, chunkLength)) {
    let payload = buffer.subarray(chunk.begin, chunk.end);
    if (hopsFromRoot === 0) {
      // The caller may overwrite the buffer while the frame is still queued.
      payload = copyOf(payload);
    } else {
      const frame = await expectFrame(context, /* step */ 0, chunk, buffer.BYTES_PER_ELEMENT);
      ({ payload } = frame);
      buffer.set(payload, chunk.begin);
      if (hopsFromRoot === size - 1) frame.free();
    }
    if (hopsFromRoot < size - 1) outgoing.push({ step: 0, chunk, payload: () => payload });
  }
  await outgoing.drained();
}

/** Resolves when this rank's `numSteps` predecessors have entered the barrier, which by default are all other ranks. */
export async function ringBarrier(context: RingContext, numSteps: number = context.size - 1): Promise<void> {
  const outgoing = new Sender(context);
  const emptyChunk: Segment = { begin: 0, end: 0 };
  for (let step = 0; step < numSteps; step++) {
    outgoing.push({ step, chunk: emptyChunk, payload: () => EMPTY });
    await expectFrame(context, step, emptyChunk, 1);
  }
  await outgoing.drained();
}
