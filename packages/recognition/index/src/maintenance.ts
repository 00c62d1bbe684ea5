// Calibrating and finding suspects each cost thousands of searches. They run in a thread with a connection of its own, so
// that a server's requests wait neither for its event loop nor for its store.
import { once } from 'node:events';
import { extname } from 'node:path';
import { startThread } from '@circlet/common/internal';
import * as errors from './errors.ts';
import { measureScores } from './measure-scores.ts';
import type { Store, StoredModel } from './store.ts';
import { findSuspects } from './suspects.ts';

export const JOBS: { readonly scores: typeof measureScores; readonly suspects: typeof findSuspects } = {
  scores: measureScores,
  suspects: findSuspects,
};

type JobName = keyof typeof JOBS;
type JobResult<Name extends JobName> = Awaited<ReturnType<(typeof JOBS)[Name]>>;

export interface JobRequest {
  readonly name: JobName;
  readonly address: string;
  readonly model: StoredModel;
  readonly numProbes: number;
}

/** An error loses its class between threads, so an index's own errors travel by name. */
export type JobReply =
  | { readonly result: unknown }
  | { readonly error: Exclude<keyof typeof errors, 'IndexError'>; readonly message: string };

/** A job on this many items takes about as long as starting a thread, and yields every few milliseconds. */
const MAX_INLINE_ITEMS = 500;

/** Runs a job with up to `numProbes` of the store's items as queries. @throws IndexError */
export async function runJob<Name extends JobName>(
  name: Name,
  store: Store,
  { sha256, dimension, source }: StoredModel,
  numProbes: number,
  signal?: AbortSignal,
): Promise<JobResult<Name>> {
  const model = { sha256, dimension, source };
  if ((await store.state()).count <= MAX_INLINE_ITEMS) {
    return (await JOBS[name](store, model, numProbes, signal)) as JobResult<Name>;
  }
  signal?.throwIfAborted();
  const entry = new URL(`maintenance-thread${extname(import.meta.url)}`, import.meta.url);
  const workerData: JobRequest = { name, address: store.address, model, numProbes };
  const replies: JobReply[] = [];
  const thread = startThread(entry, { workerData }, (reply: JobReply) => replies.push(reply));
  // Terminating the thread could leave its lock on the file, so it is asked to stop.
  const stop = (): void => thread.postMessage('stop');
  signal?.addEventListener('abort', stop);
  try {
    // Node delivers all messages of a thread before its exit.
    await once(thread, 'exit');
    const [reply] = replies as [JobReply];
    if ('error' in reply) throw new errors[reply.error](reply.message);
    return reply.result as JobResult<Name>;
  } finally {
    signal?.removeEventListener('abort', stop);
  }
}
