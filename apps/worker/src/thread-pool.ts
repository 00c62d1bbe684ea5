import { onStopSignals, POOL_THREADS, spawnRecorded } from '@circlet/common';
import { forwardSignal, OWN_GROUP } from '@circlet/common/system';
import { superviseWorker } from './tasks/supervise-worker.ts';

/** Returns whether libuv's thread pool has room for TensorFlow's blocking calls. Only a new process can resize it. */
export function hasLargePool(environment: NodeJS.ProcessEnv): boolean {
  return Number(environment['UV_THREADPOOL_SIZE'] ?? 4) >= POOL_THREADS;
}

/** Runs this program again with a larger thread pool, forwards signals to it, and returns its exit code. */
export function runWithLargePool({ argv, env, execPath, execArgv }: NodeJS.Process): Promise<number> {
  const child = spawnRecorded(execPath, [...execArgv, ...argv.slice(1)], {
    stdio: ['inherit', 'inherit', 'inherit', 'ipc'],
    ...OWN_GROUP,
    env: { ...env, UV_THREADPOOL_SIZE: String(POOL_THREADS) },
  });
  onStopSignals((signal) => forwardSignal(child, signal));
  return superviseWorker(child);
}
