import { merge } from '../codec.ts';
import { linksOf } from '../links.ts';
import { scale } from '../reducer.ts';
import type { Segment } from '../segments.ts';
import type { AllReduce } from './algorithm.ts';

// Halving is a reduce-scatter, and doubling is an all-gather. With 4 ranks and 8 elements, rank 0 sums elements 0–3
// with rank 1, and then 0–1 with rank 2. It then gets the finished sums 2–3 from rank 2, and 4–7 from rank 1.

/** One halving step: this rank sends one half of its range to the peer, and adds the peer's values to the other. */
export interface Exchange {
  readonly peer: number;
  readonly sent: Segment;
  readonly kept: Segment;
}

/** The algorithm needs a power of two of ranks, which are called active. The remaining ones are the extra ranks. */
export interface HalvingDoublingSchedule {
  /** If this is an extra rank, it sends its whole buffer to this rank and waits for the result. */
  readonly sendAllTo: number | null;
  /** The extra rank whose buffer this rank adds to its own first, or null. */
  readonly receiveAllFrom: number | null;
  /** The halving steps, which an extra rank has none of. Doubling runs them backwards, with the two halves swapped. */
  readonly exchanges: readonly Exchange[];
}

/**
 * Returns one rank's schedule of recursive halving and doubling (Thakur, Rabenseifner & Gropp 2005), for any number of
 * ranks.
 *
 * P ranks are active, where P is the largest power of two up to `size`. The R = size − P extra ranks are the even ones
 * among the first 2R, and each hands its buffer to the next rank. The distance between peers doubles in each step, so
 * the largest halves travel between close ranks, which probably share a host. Each element is summed by one rank, so
 * all ranks get the same bits.
 */
export function halvingDoublingSchedule(rank: number, size: number, length: number): HalvingDoublingSchedule {
  const numActive = 2 ** Math.floor(Math.log2(size));
  const numExtra = size - numActive;
  const isPaired = rank < 2 * numExtra;
  if (isPaired && rank % 2 === 0) return { sendAllTo: rank + 1, receiveAllFrom: null, exchanges: [] };
  // Active ranks are renumbered from 0: first the odd rank of each pair, then the unpaired ones. `peer` inverts this.
  const activeRank = isPaired ? (rank - 1) / 2 : rank - numExtra;
  const exchanges: Exchange[] = [];
  let [begin, end] = [0, length];
  for (let distance = 1; distance < numActive; distance *= 2) {
    const peerActiveRank = activeRank ^ distance;
    const peer = peerActiveRank < numExtra ? 2 * peerActiveRank + 1 : peerActiveRank + numExtra;
    const middle = begin + Math.ceil((end - begin) / 2);
    const lowerHalf = { begin, end: middle };
    const upperHalf = { begin: middle, end };
    const [kept, sent] = activeRank < peerActiveRank ? [lowerHalf, upperHalf] : [upperHalf, lowerHalf];
    exchanges.push({ peer, sent, kept });
    ({ begin, end } = kept);
  }
  return { sendAllTo: null, receiveAllFrom: isPaired ? rank - 1 : null, exchanges };
}

/**
 * The all-reduce for small buffers, where latency dominates. With P ranks it takes 2·log₂ P steps, in which each rank
 * sends 2(P − 1)/P of the buffer. If the number of ranks is not a power of two, it takes two more steps and sends two
 * more buffers.
 *
 * Partial sums are sent without a copy, because their memory is next written when the peer, which has added them by
 * then, returns the result. Results are sent as copies, because the caller may overwrite the buffer as soon as the op
 * ends.
 */
export const halvingDoublingAllReduce: AllReduce = async (context, buffer, { codec, factor }) => {
  // `buffer` presents the caller's tensors as one flat array, so its `length` counts elements.
  const { sendAllTo, receiveAllFrom, exchanges } = halvingDoublingSchedule(context.self, context.size, buffer.length);
  // An extra rank sends its buffer in step 0 and gets the result in the last step. Halving and doubling lie between.
  const lastStep = 2 * Math.floor(Math.log2(context.size)) + 1;
  const wholeBuffer: Segment = { begin: 0, end: buffer.length };
  const { to: linkTo, drained } = linksOf(context, buffer);
  const sendSums = (peer: number, step: number, segment: Segment): void =>
    linkTo(peer).send(step, segment, (chunk) => codec.encodeInPlace(buffer.at(chunk)));
  const sendResult = (peer: number, step: number, segment: Segment): void =>
    linkTo(peer).send(step, segment, (chunk) => codec.roundAndEncodeCopy(buffer.at(chunk)));
  const add = (peer: number, step: number, segment: Segment): Promise<void> =>
    linkTo(peer).receive(step, segment, codec.bytesPerElement, (chunk, payload) =>
      merge(codec, 'addInto', buffer.at(chunk), payload),
    );
  const receiveResult = (peer: number, step: number, segment: Segment): Promise<void> =>
    linkTo(peer).receive(step, segment, codec.bytesPerElement, (chunk, payload) =>
      merge(codec, 'decodeInto', buffer.at(chunk), payload),
    );

  context.setPhase('halving');
  if (sendAllTo !== null) {
    sendSums(sendAllTo, 0, wholeBuffer);
    context.setPhase('doubling');
    await receiveResult(sendAllTo, lastStep, wholeBuffer);
    await drained();
    return;
  }
  if (receiveAllFrom !== null) await add(receiveAllFrom, 0, wholeBuffer);
  for (const [index, { peer, sent, kept }] of exchanges.entries()) {
    sendSums(peer, 1 + index, sent);
    await add(peer, 1 + index, kept);
  }
  // The range that this rank kept last is fully summed. `factor` scales it, as for a mean, before it is sent.
  if (factor !== 1) buffer.slices(exchanges.at(-1)?.kept ?? wholeBuffer).forEach((sums) => scale(sums, factor));

  context.setPhase('doubling');
  for (const [index, { peer, sent, kept }] of [...exchanges.entries()].reverse()) {
    const step = 2 * exchanges.length - index;
    sendResult(peer, step, kept);
    await receiveResult(peer, step, sent);
  }
  if (receiveAllFrom !== null) sendResult(receiveAllFrom, lastStep, wholeBuffer);
  await drained();
};
