// This worker thread does the blocking work of collective ops, and answers requests in order. It either holds one
// `Channel`, which copies and adds its share of the tensors in shared memory, or it merges frames from other hosts.
import { parentPort } from 'node:worker_threads';
import koffi from 'koffi';
import { type CodecName, codecsOf, floatsOf, type Merge } from '../codec.ts';
import { defaultReducer } from '../wasm-reducer.ts';
import { freePayload } from '../zeromq/frame-memory.ts';
import { Channel, type ChannelJob, type ChannelOptions } from './channel.ts';

/** This calls a codec's method on `length` values and their payload, which are given by their addresses. */
type MergeJob = readonly [codec: CodecName, method: Merge, values: bigint, payload: bigint, length: number];

export type ChannelRequest =
  | { readonly open: ChannelOptions }
  | { readonly run: ChannelJob }
  | { readonly merge: MergeJob }
  | { readonly close: true };

/** The answer is an error, or the milliseconds that the thread waited for other ranks. */
export type ChannelReply = number | Error;

let channel: Channel | undefined;
let codecs: ReturnType<typeof codecsOf> | undefined;

function merge([name, method, values, payload, length]: MergeJob): number {
  const codec = (codecs ??= codecsOf(defaultReducer()))[name];
  const target = new Uint8Array(koffi.view(values, Float32Array.BYTES_PER_ELEMENT * length));
  const source = new Uint8Array(koffi.view(payload, codec.bytesPerElement * length));
  codec[method](floatsOf(target), source);
  // This frees only the views, which V8 would count as memory to collect.
  [target, source].forEach(freePayload);
  return 0;
}

function handle(request: ChannelRequest): number {
  if ('merge' in request) return merge(request.merge);
  if ('run' in request) return (channel as Channel).run(request.run);
  channel?.[Symbol.dispose]();
  channel = undefined;
  if ('open' in request) channel = new Channel(request.open);
  return 0;
}

parentPort?.on('message', (request: ChannelRequest) => {
  try {
    parentPort?.postMessage(handle(request));
  } catch (error) {
    parentPort?.postMessage(error);
  }
});
