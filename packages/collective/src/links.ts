import { expectFrame, type RingContext, Sender } from './frames.ts';
import type { Segment } from './segments.ts';
import type { TensorList } from './tensor-list.ts';

/** Exchanges ranges of a buffer with one peer, in one message (frame) per chunk. */
interface Link {
  send(step: number, segment: Segment, payload: (chunk: Segment) => Uint8Array): void;
  receive(
    step: number,
    segment: Segment,
    bytesPerElement: number,
    use: (chunk: Segment, payload: Uint8Array) => Promise<void>,
  ): Promise<void>;
}

/** The direct connections that one collective op uses. */
export interface Links {
  to(peer: number): Link;
  /** Waits for all sends. */
  drained(): Promise<void>;
}

export function linksOf(context: RingContext, parts: TensorList): Links {
  const pairs = new Map<number, { readonly pair: RingContext; readonly outgoing: Sender }>();
  const connect = (peer: number) => {
    const pair: RingContext = { ...context, edge: context.direct(peer) };
    const connection = { pair, outgoing: new Sender(pair) };
    pairs.set(peer, connection);
    return connection;
  };
  return {
    to(peer) {
      const { pair, outgoing } = pairs.get(peer) ?? connect(peer);
      return {
        send(step, segment, payload) {
          for (const chunk of parts.chunksOf(segment, context.chunkLength)) {
            const bytes = payload(chunk);
            outgoing.push({ step, chunk, payload: () => bytes });
          }
        },
        async receive(step, segment, bytesPerElement, use) {
          for (const chunk of parts.chunksOf(segment, context.chunkLength)) {
            const { payload, free } = await expectFrame(pair, step, chunk, bytesPerElement);
            await use(chunk, payload);
            free();
          }
        },
      };
    },
    async drained() {
      await Promise.all([...pairs.values()].map(({ outgoing }) => outgoing.drained()));
    },
  };
}
