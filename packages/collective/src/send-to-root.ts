import { halvingDoublingSchedule } from './all-reduce/halving-doubling.ts';
import { copyOf, expectFrame, type RingContext, Sender } from './frames.ts';
import { chunksOf, type Segment } from './segments.ts';

const EMPTY = new Uint8Array(0);
const NOTHING: Segment = { begin: 0, end: 0 };

/**
 * Copies the buffer of `source` into that of rank 0, over at most log₂ N + 2 of halving-doubling's connections. The ranks
 * on that route forward the chunks, and the others do nothing. Rank 0 first sends a request along the route, because
 * all ranks would otherwise send at once and fill its memory.
 */
export async function sendToRoot(context: RingContext, buffer: Uint8Array, source: number): Promise<void> {
  const route = routeToRoot(source, context.size);
  const position = route.indexOf(context.self);
  if (source === 0 || position < 0) return;
  const [from, to] = [route[position - 1], route[position + 1]].map((peer) =>
    peer === undefined ? null : { ...context, edge: context.direct(peer) },
  ) as [RingContext | null, RingContext | null];
  const [request, outgoing] = [from && new Sender(from), to && new Sender(to)];
  context.setPhase('send');
  if (to !== null) await expectFrame(to, 0, NOTHING, 1);
  request?.push({ step: 0, chunk: NOTHING, payload: () => EMPTY });
  for (const chunk of chunksOf({ begin: 0, end: buffer.length }, context.chunkLength)) {
    const frame = from && (await expectFrame(from, 1, chunk, 1));
    const payload = frame?.payload ?? copyOf(buffer.subarray(chunk.begin, chunk.end));
    if (outgoing !== null) {
      outgoing.push({ step: 1, chunk, payload: () => payload });
    } else {
      buffer.set(payload, chunk.begin);
      frame?.free();
    }
  }
  await Promise.all([request?.drained(), outgoing?.drained()]);
}

/** Returns the ranks from `source` to rank 0. Each passes on to its closest peer below it, which may share its host. */
function routeToRoot(source: number, size: number): number[] {
  const route = [source];
  for (let rank = source; rank !== 0;) {
    const { sendAllTo, receiveAllFrom, exchanges } = halvingDoublingSchedule(rank, size, 0);
    const below = exchanges.map(({ peer }) => peer).filter((peer) => peer < rank);
    // An extra rank has only one peer. Where there are extra ranks, rank 0 is the first of them.
    rank = sendAllTo ?? below[0] ?? (receiveAllFrom as number);
    route.push(rank);
  }
  return route;
}
