import { fileURLToPath } from 'node:url';
import { createSampler, type ImageDataset, imageLoader } from '@circlet/data';
import { cpuSecondsOf } from '../cpu-seconds.ts';
import { startLineProcess } from '../line-process.ts';
import type { InputOptions } from './options.ts';
import type { Pipeline } from './pipeline.ts';

/** Both sides prefetch this many batches for each decoder process. */
const AHEAD_PER_PROCESS = 4;

export interface Epoch {
  readonly seconds: number;
  /** The CPU time of the loading process and its decoders. */
  readonly cpuSeconds: number;
  readonly images: number;
  /** The mean of all pixels, on which both sides must agree. It is null unless it was requested. */
  readonly mean: number | null;
}

/** A data loader under test, either Circlet's or PyTorch's. */
export interface Reader extends AsyncDisposable {
  readonly version: string;
  /** Loads every image once in a new order. With `look` it also computes their mean, which takes extra time. */
  epoch(look: boolean): Promise<Epoch>;
}

/** Opens the loader that Circlet's workers use. */
export function ourReader(
  dataset: ImageDataset,
  pipeline: Pipeline,
  { batch, processes, isEvaluation }: InputOptions,
): Reader {
  const ahead = AHEAD_PER_PROCESS * processes;
  const loader = imageLoader(dataset, {
    ...pipeline,
    seed: 1,
    processes,
    prefetch: ahead,
    // A large data set does not fit in the cache, and PyTorch decodes in every epoch too.
    cache: false,
  });
  const sampler = createSampler(dataset, { kind: 'shuffled', seed: 1, shardSize: batch, globalBatch: batch });
  const numBatches = sampler.stepsPerEpoch;
  let epoch = 0;
  return {
    version: `Node ${process.version}`,
    async epoch(look) {
      const request = (step: number) => ({
        items: sampler.shard(epoch, step, 0),
        augment: isEvaluation ? null : { epoch, step, shard: 0 },
      });
      let images = 0;
      let total = 0;
      let announced = 0;
      const processIds = [process.pid, ...loader.processIds];
      const [cpuBefore, start] = [cpuSecondsOf(processIds), performance.now()];
      for (let step = 0; step < numBatches; step++) {
        while (announced < Math.min(step + ahead, numBatches)) loader.prefetch(request(announced++));
        const loaded = await loader.load(request(step));
        images += loaded.labels.length;
        if (look) total += loaded.images.reduce((sum, value) => sum + value, 0) / (loaded.images.length / batch);
        loader.recycle?.(loaded);
      }
      const seconds = (performance.now() - start) / 1000;
      epoch++;
      const cpuSeconds = cpuSecondsOf(processIds) - cpuBefore;
      return { seconds, cpuSeconds, images, mean: look ? total / images : null };
    },
    [Symbol.asyncDispose]: () => loader[Symbol.asyncDispose](),
  };
}

/** Starts peers/torch_input.py. */
export async function peerReader(
  python: string,
  folder: string,
  pipeline: Pipeline,
  { batch, processes }: InputOptions,
): Promise<Reader> {
  const script = fileURLToPath(new URL('../../peers/torch_input.py', import.meta.url));
  const values = { folder, batch, workers: processes, pipeline: JSON.stringify(pipeline) };
  const peer = startLineProcess('the peer', python, [
    script,
    ...Object.entries(values).map(([name, value]) => `--${name}=${value}`),
  ]);
  const ready = await peer.next();
  // The peer's workers start with its first epoch, which is not timed.
  let processIds: readonly number[] = [];
  return {
    version: String(ready['version']),
    async epoch(look) {
      const cpuBefore = cpuSecondsOf(processIds);
      peer.send(look ? 'look' : 'epoch');
      const { seconds, images, mean, pids } = await peer.next();
      processIds = pids as number[];
      const cpuSeconds = cpuSecondsOf(processIds) - cpuBefore;
      return {
        seconds: Number(seconds),
        cpuSeconds,
        images: Number(images),
        mean: typeof mean === 'number' ? mean : null,
      };
    },
    [Symbol.asyncDispose]: () => peer[Symbol.asyncDispose](),
  };
}
