import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { gpuEnvironment } from '@circlet/tensorflow/hardware';
import { mustEndWell, spawnWorker } from '../processes/worker-program.ts';
import { SUMMARY_FILE } from './summary-file.ts';

export interface SummaryOptions {
  readonly threads: number;
  readonly plugins?: readonly string[] | undefined;
  /** As CUDA_VISIBLE_DEVICES has it; empty: none. */
  readonly gpu: string;
  /** Ends it at once. */
  readonly signal: AbortSignal;
  /** What it says of how far it is. */
  readonly onLine: (text: string) => void;
}

/**
 * Has a worker process write what a run's model makes of images that it never saw into the run's folder.
 *
 * @throws Error with the reason in one line
 */
export async function summariseRun(
  folder: string,
  { threads, plugins, gpu, signal, onLine }: SummaryOptions,
): Promise<void> {
  const flags = { model: folder, out: join(folder, SUMMARY_FILE), threads: String(threads), plugin: plugins };
  const child = spawnWorker('summarise', flags, {
    stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
    env: gpuEnvironment(gpu),
    // Ctrl-C in the terminal is for the coordinator alone.
    detached: true,
    signal,
    killSignal: 'SIGKILL',
  });
  createInterface({ input: child.stdout as Readable }).on('line', onLine);
  await mustEndWell(child);
}
