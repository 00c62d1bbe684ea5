import { type ImageBatch, type LoadRequest } from '../contract.ts';

/** This queue holds the batches that will be loaded next. The first few are being decoded or are ready, and the rest wait. */
export interface PrefetchQueue {
  enqueue(request: LoadRequest): void;
  /** Returns a queued batch, or starts decoding it now if it was not queued. */
  take(request: LoadRequest): Promise<ImageBatch>;
  /** Returns the total time in which at least one batch was being decoded. */
  busySeconds(): number;
}

interface QueuedBatch {
  readonly key: string;
  readonly request: LoadRequest;
  batch: Promise<ImageBatch> | null;
}

/** Creates a queue that decodes up to `maxAhead` batches ahead with `decode`. That limit bounds the memory. */
export function prefetchQueue(maxAhead: number, decode: (request: LoadRequest) => Promise<ImageBatch>): PrefetchQueue {
  const queue: QueuedBatch[] = [];
  let [numDecoding, busySinceMs, busyMs] = [0, 0, 0];

  async function start(request: LoadRequest): Promise<ImageBatch> {
    if (numDecoding++ === 0) busySinceMs = performance.now();
    try {
      return await decode(request);
    } finally {
      if (--numDecoding === 0) busyMs += performance.now() - busySinceMs;
    }
  }

  function startAhead(): void {
    for (const queued of queue.slice(0, maxAhead)) {
      if (queued.batch !== null) continue;
      queued.batch = start(queued.request);
      // The batch may never be taken. If it is, `take` delivers the error.
      queued.batch.catch(() => {});
    }
  }

  return {
    enqueue(request) {
      const key = keyOf(request);
      if (queue.some((queued) => queued.key === key)) return;
      queue.push({ key, request: { ...request, items: request.items.slice() }, batch: null });
      startAhead();
    },
    take(request) {
      const key = keyOf(request);
      const index = queue.findIndex((queued) => queued.key === key);
      if (index < 0) return start(request);
      // Batches are taken in order, so the caller has skipped the earlier entries, which would only block the queue.
      const taken = queue.splice(0, index + 1).at(-1) as QueuedBatch;
      const batch = taken.batch ?? start(request);
      startAhead();
      return batch;
    },
    busySeconds: () => (busyMs + (numDecoding > 0 ? performance.now() - busySinceMs : 0)) / 1000,
  };
}

/** Identifies a batch by its images, and by the epoch, step and micro-batch that seed its augmentation. */
function keyOf({ items, augment }: LoadRequest): string {
  const position = augment === null ? '' : `${augment.epoch}/${augment.step}/${augment.shard}`;
  return `${position}:${items.join(' ')}`;
}
