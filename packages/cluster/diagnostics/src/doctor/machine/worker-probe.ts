import type { ChildProcess } from 'node:child_process';
import { createInterface } from 'node:readline';
import { POOL_THREADS, programPath } from '@circlet/common';
import { crashOutput, spawnNode } from '@circlet/common/internal';
import { abortIfOutOfThreads } from '@circlet/common/system';
import { gpuEnvironment } from '@circlet/tensorflow/hardware';

/** The result of a probe, which is a test that `circlet doctor` runs in a worker process. */
export type Probed<T> =
  { readonly found: T } | { readonly failed: { readonly code: string; readonly message: string } };

/** TensorFlow's version and how many GPUs it sees. These types mirror apps/worker/src/probe, which is not imported. */
export interface RuntimeFacts {
  readonly version: string;
  readonly gpus: number;
  readonly cuda?: { readonly driverCuda: string; readonly capability: number; readonly cudnn: string } | null;
}

export interface TensorflowProbe extends RuntimeFacts {
  /** The folder of TensorFlow's libraries. */
  readonly directory: string;
  readonly isBf16Native: boolean;
  /** This is the time from loading the libraries to the first matrix product. */
  readonly seconds: number;
}

export interface MemoryProbe {
  readonly sharesMemory: boolean;
  readonly bytesPerSecond: number;
}

/** Loading CUDA's libraries from a cold disk can take half a minute. */
const PATIENCE_MS = 120_000;

/**
 * Tries TensorFlow on one device. It runs in a worker process, because the coordinator never loads TensorFlow.
 *
 * @param gpu - The value for CUDA_VISIBLE_DEVICES, or null for the CPU.
 */
export async function probeTensorflow(gpu: string | null): Promise<Probed<TensorflowProbe>> {
  const probe = startProbe(['tensorflow'], gpuEnvironment(gpu ?? undefined), PATIENCE_MS);
  try {
    return await probe.next<Probed<TensorflowProbe>>();
  } catch (error) {
    return { failed: { code: '', message: (error as Error).message } };
  } finally {
    probe.child.kill('SIGKILL');
  }
}

/** Times an all-reduce between two workers of this host. */
export async function probeMemory(): Promise<Probed<MemoryProbe>> {
  const probed = await probeInGroup<MemoryProbe>(['memory'], [{}, {}], PATIENCE_MS);
  return 'failed' in probed ? probed : { found: probed.found[0] as MemoryProbe };
}

/**
 * Starts one probe for each environment and lets them form a process group.
 *
 * @returns The results in rank order, or the first failure with the rank that had it.
 */
export async function probeInGroup<T>(
  args: readonly string[],
  environments: readonly NodeJS.ProcessEnv[],
  patienceMs: number,
): Promise<Probed<T[]> & { readonly rank?: number }> {
  const probes = environments.map((environment) => startProbe(args, environment, patienceMs));
  // The first failure ends the wait, because the other ranks would wait for that one until their timeout.
  const nextMessageOfEachRank = <M extends object>(): Promise<M[]> =>
    Promise.all(
      probes.map(async (probe, rank) => {
        const message = await probe.next<M | Probed<never>>().catch((error: Error) => {
          throw new RankFailure(rank, '', error.message);
        });
        if ('failed' in message) throw new RankFailure(rank, message.failed.code, message.failed.message);
        return message as M;
      }),
    );
  try {
    // Each worker first sends its addresses. It then gets its rank and everyone's addresses, and sends its result.
    const endpoints = (await nextMessageOfEachRank<{ endpoints: string[] }>()).map((greeting) => greeting.endpoints);
    const answers = nextMessageOfEachRank<{ found: T }>();
    // The empty callback ignores a failed send, because `answers` reports a worker that has exited.
    probes.forEach(({ child }, rank) => child.send({ rank, endpoints }, () => undefined));
    return { found: (await answers).map(({ found }) => found) };
  } catch (error) {
    const { rank, code, message } = error as RankFailure;
    return { failed: { code, message }, rank };
  } finally {
    probes.forEach(({ child }) => child.kill('SIGKILL'));
  }
}

class RankFailure extends Error {
  readonly rank: number;
  readonly code: string;

  constructor(rank: number, code: string, message: string) {
    super(message);
    this.rank = rank;
    this.code = code;
  }
}

interface RunningProbe {
  readonly child: ChildProcess;
  /** Waits for the probe's next message. It rejects if the probe exits or times out. */
  next<T>(): Promise<T>;
}

/** Starts a worker process that measures this host, and sends its results as IPC messages. */
function startProbe(args: readonly string[], environment: NodeJS.ProcessEnv, patienceMs: number): RunningProbe {
  const child = spawnNode([programPath('worker'), 'probe', ...args], {
    stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
    env: { ...process.env, UV_THREADPOOL_SIZE: String(POOL_THREADS), ...environment },
  });
  const output = crashOutput();
  if (child.stderr != null) createInterface({ input: child.stderr }).on('line', (text) => output.add(text));
  abortIfOutOfThreads(child);
  const ended = new Promise<Error>((resolve) => {
    child.once('error', (cause) => resolve(new Error(`the probe cannot be started: ${cause.message}`, { cause })));
    child.once('close', (code, signal) => {
      const lastLine = output.fatalLine ?? output.lastLines.findLast((line) => line.trim() !== '') ?? '';
      resolve(new Error(`the probe ended (${signal ?? `exit code ${code}`})${lastLine === '' ? '' : `: ${lastLine}`}`));
    });
  });
  return {
    child,
    next: <T>() =>
      new Promise<T>((resolve, reject) => {
        const onTimeout = (): void => reject(new Error(`the probe printed nothing for ${patienceMs / 1000} s`));
        const timer = setTimeout(onTimeout, patienceMs);
        child.once('message', (message) => {
          clearTimeout(timer);
          resolve(message as T);
        });
        void ended.then((error) => {
          clearTimeout(timer);
          reject(error);
        });
      }),
  };
}
