import { halvingDoublingSchedule } from './all-reduce/halving-doubling.ts';
import { copyOf, expectFrame, type RingContext, Sender } from './frames.ts';
import { chunksOf, type Segment } from './segments.ts';

const EMPTY = new Uint8Array(0);
/** Frames carry these step numbers. A request is an empty frame. */
const REQUEST_STEP = 0;
const DATA_STEP = 1;
const EMPTY_CHUNK: Segment = { begin: 0, end: 0 };

/**
 * Copies the buffer of `source` into that of rank 0, over at most log₂ N + 2 of halving-doubling's connections. The ranks
 * on that route forward the chunks, and the others do nothing. Rank 0 first sends a request along the route, because
 * all ranks would otherwise send at once and fill its memory.
 */
export async function sendToRoot(context: RingContext, buffer: Uint8Array, source: number): Promise<void> {
  const route = routeToRoot(source, context.size);
  const position = route.indexOf(context.self);
  if (source === 0 || position < 0) return;
  const connectionTo = (peer: number | undefined): RingContext | null =>
    peer === undefined ? null : { ...context, edge: context.direct(peer) };
  // Data flows downstream, so `upstream` is null on the source, and `downstream` is null on rank 0.
  const upstream = connectionTo(route[position - 1]);
  const downstream = connectionTo(route[position + 1]);
  const requestSender = upstream && new Sender(upstream);
  const dataSender = downstream && new Sender(downstream);
  context.setPhase('send');
  if (downstream !== null) await expectFrame(downstream, REQUEST_STEP, EMPTY_CHUNK, EMPTY.BYTES_PER_ELEMENT);
  requestSender?.push({ step: REQUEST_STEP, chunk: EMPTY_CHUNK, payload: () => EMPTY });
  for (const chunk of chunksOf({ begin: 0, end: buffer.length }, context.chunkLength)) {
    const frame = upstream && (await expectFrame(upstream, DATA_STEP, chunk, buffer.BYTES_PER_ELEMENT));
    const payload = frame?.payload ?? copyOf(buffer.subarray(chunk.begin, chunk.end));
    if (dataSender !== null) {
      dataSender.push({ step: DATA_STEP, chunk, payload: () => payload });
    } else {
      buffer.set(payload, chunk.begin);
      frame?.free();
    }
  }
  await Promise.all([requestSender?.drained(), dataSender?.drained()]);
}

/**
 * Returns the ranks from `source` to rank 0. Each passes on to its closest lower peer, which may share its host. With
 * 8 ranks, peers differ in one bit, and the route from 7 is 7, 6, 4, 0.
 */
function routeToRoot(source: number, size: number): number[] {
  const route = [source];
  for (let rank = source; rank !== 0;) {
    // Only the schedule's peers are needed, and they do not depend on the buffer's length.
    const { sendAllTo, receiveAllFrom, exchanges } = halvingDoublingSchedule(rank, size, /* length */ 0);
    const lowerPeers = exchanges.map(({ peer }) => peer).filter((peer) => peer < rank);
    // If the size is not a power of two, the first ranks form pairs, whose even rank is connected only to the odd one.
    // With 6 ranks, 2 sends to its partner 3 (`sendAllTo`), 3 to its peer 1, and 1 to its partner 0 (`receiveAllFrom`).
    rank = sendAllTo ?? lowerPeers[0] ?? (receiveAllFrom as number);
    route.push(rank);
  }
  return route;
}
