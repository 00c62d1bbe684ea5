// This worker thread does the blocking work of an all-reduce in shared memory. It holds one `Channel` at a time, which
// copies and adds this thread's share of the tensors, and it answers requests in order.
import { parentPort } from 'node:worker_threads';
import { Channel, type ChannelJob, type ChannelOptions } from './channel.ts';

export type ChannelRequest =
  { readonly open: ChannelOptions } | { readonly run: ChannelJob } | { readonly close: true };

/** The answer is an error, or the milliseconds that the thread waited for other ranks. */
export type ChannelReply = number | Error;

let channel: Channel | undefined;

function handle(request: ChannelRequest): number {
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
