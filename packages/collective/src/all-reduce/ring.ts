import { merge } from '../codec.ts';
import { expectFrame, Sender } from '../frames.ts';
import { scale } from '../reducer.ts';
import { addToForward, allGatherPhase } from '../ring.ts';
import { evenSegments, type Segment, wrap } from '../segments.ts';
import { MIN_WINDOW_BYTES } from '../thresholds.ts';
import type { AllReduce } from './algorithm.ts';

/** A window has this many chunks, but at least MIN_WINDOW_BYTES. */
const WINDOW_CHUNKS = 4;

/**
 * The ring all-reduce: a reduce-scatter and then an all-gather. With N ranks it takes 2(N − 1) steps, in which each
 * rank sends 2(N − 1)/N of the buffer. It adds in the order of `ringReduceScatter`, and likewise sends from the
 * caller's memory. `buffer` presents the tensors as one flat array, which ends up as `factor` times the sum.
 * With 3 ranks, segment 0 travels 1 → 2 → 0 while each rank adds its values, and the sum then travels 0 → 1 → 2.
 *
 * The buffer is split into one segment for each rank, a segment into windows, and a window into chunks, each of which
 * is one message (frame). One window of each segment passes through all steps before the next, and a rank sends a chunk
 * for each one that it receives. This keeps the link busy between the two phases, forwards values while they are in the
 * cache, and keeps frames from piling up at a slow rank.
 */
export const ringAllReduce: AllReduce = async (context, buffer, { codec, factor }) => {
  const { rank, size, chunkLength } = context;
  const segments = evenSegments(buffer.length, size);
  const windowLength = Math.max(WINDOW_CHUNKS * chunkLength, MIN_WINDOW_BYTES / codec.bytesPerElement);
  const numWindows = Math.max(1, Math.ceil((segments[0] as Segment).end / windowLength));
  // Steps count from 0, and each of the two phases has size − 1 of them.
  const lastSumStep = size - 2;
  const lastStep = 2 * size - 3;
  const outgoing = new Sender(context);
  const gather = allGatherPhase(context, outgoing, buffer, codec);

  /** Returns the chunks that this rank sends in a step. */
  const chunksSentAt = (window: number, step: number): Segment[] => {
    const segment = segments[wrap(rank - step - 1, size)] as Segment;
    const begin = Math.min(segment.end, segment.begin + window * windowLength);
    return buffer.chunksOf({ begin, end: Math.min(segment.end, begin + windowLength) }, chunkLength);
  };
  const start = (chunk: Segment): void =>
    outgoing.push({ step: 0, chunk, payload: () => codec.encodeInPlace(buffer.at(chunk)) });

  chunksSentAt(0, 0).forEach(start);
  for (let window = 0; window < numWindows; window++) {
    const nextWindow = window + 1 < numWindows ? chunksSentAt(window + 1, 0) : [];
    for (let step = 0; step <= lastStep; step++) {
      context.setPhase(step <= lastSumStep ? 'reduce-scatter' : 'all-gather');
      // The chunks that arrive in this step are those that this rank would forward in the next.
      const incoming = chunksSentAt(window, step + 1);
      for (const chunk of incoming) {
        const frame = await expectFrame(context, step, chunk, codec.bytesPerElement);
        if (step < lastSumStep) {
          const payload = await addToForward(codec, buffer.at(chunk), frame.payload);
          outgoing.push({ step: step + 1, chunk, payload: () => payload });
          frame.free();
        } else if (step === lastSumStep) {
          await merge(codec, 'addInto', buffer.at(chunk), frame.payload);
          frame.free();
          if (factor !== 1) scale(buffer.at(chunk), factor);
          gather.send(step + 1, chunk);
        } else {
          // Each chunk of the last step starts one chunk of the next window, so that the link never idles.
          if (step === lastStep) nextWindow.splice(0, 1).forEach(start);
          const forwardStep = step < lastStep ? step + 1 : null;
          await gather.receive(frame, chunk, forwardStep);
        }
      }
    }
    nextWindow.forEach(start);
  }
  await gather.finish();
};
