import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { programPath } from '@circlet/common';
import { spawnNode } from '@circlet/common/internal';
import type { StepSketch } from '@circlet/protocol/internal';
import { type Gpu, runNvidiaSmi } from '@circlet/tensorflow/hardware';
import { hasEnded, processesWith, sendSignal } from '../../chaos/processes.ts';

/** One step of rank 0, as `launch --log-format=json` reports it. */
export interface LoggedStep {
  readonly loss: number;
  readonly gradientNorm: number;
  readonly images: number;
  /** The duration of each phase, such as `waiting for data`. */
  readonly seconds: Readonly<Record<string, number>>;
  /** The part of those phases in which rank 0 only waited for collective ops. */
  readonly waitedSeconds: number;
  /** The fraction of the time in which rank 0's GPU ran a kernel, if it was sampled during this step. */
  readonly utilization?: number | undefined;
}

export interface VariantRun {
  /** The flags that this variant adds to the user's. */
  readonly flags: readonly string[];
  readonly steps: readonly LoggedStep[];
  /** Each rank's sketch of the first step. It is empty if the run has failed. */
  readonly sketches: readonly StepSketch[];
  /** A short second run that is compared in place of this one, because the variants took different micro-batches. */
  readonly repeated?: VariantRun;
  /** The time from the command's start to the end of its first step, or null if it never got there. */
  readonly startSeconds: number | null;
  readonly warnings: readonly string[];
  /** The reason why the run ended early, or null. */
  readonly failure: string | null;
}

export interface RunSettings {
  /** The user's flags for `launch`. */
  readonly launchFlags: readonly string[];
  /** The folder in which the run has a temporary one. */
  readonly runs: string;
  /** Rank 0's GPU, or null on a CPU. */
  readonly gpu: Gpu | null;
  readonly timeoutSeconds: number;
  readonly maxSteps?: number;
  readonly signal: AbortSignal;
  readonly onWarning: (text: string) => void;
}

type LogEvent = LoggedStep & {
  readonly event: string;
  readonly step: number;
  readonly totalSteps: number;
  readonly text?: string;
  readonly reason?: string;
};

/** A run ends after this many steps, or once it has trained both `MIN_STEPS` and `ENOUGH_MS`. */
const MAX_STEPS = 200;
const MIN_STEPS = 8;
const ENOUGH_MS = 60_000;

/** Sketching a large model takes seconds, which must not count as a lost or hung worker. */
const MIN_TIMEOUTS = { CIRCLET_HEARTBEAT_TIMEOUT: 60, CIRCLET_HANG_TIMEOUT: 120 };

/** This is nvidia-smi's longest period of sampling. */
const SAMPLE_MS = 1_000;
const MAX_WARNINGS = 20;
/** The driver frees a GPU's memory only when its process has gone, and one that hangs in the driver may never go. */
const EXIT_WAIT_MS = 30_000;

/** `--set` wins over `--precision` wherever it stands, but a variant's precision must replace the user's. */
function asSet(flag: string): string {
  return flag.replace(/^--precision=/, '--set=precision=');
}

/** Trains the first steps of a real `launch` with a variant's flags, and then kills it and removes its folder. */
export async function runVariant(flags: readonly string[], settings: RunSettings): Promise<VariantRun> {
  const { launchFlags, runs, gpu, timeoutSeconds, signal, onWarning, maxSteps = MAX_STEPS } = settings;
  mkdirSync(runs, { recursive: true });
  const folder = mkdtempSync(join(runs, '.doctor-'));
  const ownFlags = ['--standalone', '--log-format=json', `--steps=${maxSteps}`, `--run-dir=${join(folder, 'run')}`];
  // A backbone that is frozen at first would take no part in the steps that are compared and timed.
  const allFlags = [...ownFlags, ...launchFlags, '--set=freezeBackbone.steps=0', ...flags].map(asSet);
  const timeouts = Object.entries(MIN_TIMEOUTS).map(([name, seconds]): [string, string] => [
    name,
    String(Math.max(seconds, Number(process.env[name]) || 0)),
  ]);
  const child = spawnNode([programPath('coordinator'), 'launch', ...allFlags], {
    stdio: ['ignore', 'pipe', 'pipe'],
    // Workers have their own process groups, so this variable marks the processes to end. It also asks them for their sketches.
    env: { ...process.env, ...Object.fromEntries(timeouts), CIRCLET_DOCTOR_RUN: folder },
  });
  const beginMs = performance.now();
  const steps: LoggedStep[] = [];
  const warnings: string[] = [];
  let firstStepMs: number | null = null;
  let stderr = '';
  child.stderr?.setEncoding('utf8').on('data', (text: string) => (stderr = (stderr + text).slice(-2_000)));
  using utilization = sampleUtilization(gpu);
  let timer: NodeJS.Timeout | undefined;

  const failure = await new Promise<string | null>((end) => {
    const onStep = ({ step, totalSteps, loss, gradientNorm, images, seconds, waitedSeconds }: LogEvent): void => {
      firstStepMs ??= performance.now();
      steps.push({ loss, gradientNorm, images, seconds, waitedSeconds, utilization: utilization.take() });
      const hasEnough = steps.length >= MIN_STEPS && performance.now() - firstStepMs > ENOUGH_MS;
      if (hasEnough || step + 1 >= totalSteps) end(null);
    };
    createInterface({ input: child.stdout as Readable }).on('line', (line) => {
      const event = parseEvent(line);
      if (event?.event === 'step') onStep(event);
      else if (event?.event === 'failed') end(event.text ?? 'the run failed');
      // The run would go on with fewer GPUs, or restart the worker.
      else if (event?.event === 'worker lost') end(`a worker was lost: ${event.reason}`);
      else if (event?.event === 'xla turned off') end(`a run would continue with xla=false, because ${event.reason}`);
      else if (event?.event === 'warning' && warnings.length < MAX_WARNINGS) {
        warnings.push(event.text ?? '');
        onWarning(event.text ?? '');
      }
    });
    const onTimeout = (): void =>
      end(steps.length >= MIN_STEPS ? null : `it trained ${steps.length} steps in ${timeoutSeconds} s (--timeout)`);
    timer = setTimeout(onTimeout, 1_000 * timeoutSeconds);
    if (signal.aborted) end('it was interrupted');
    signal.addEventListener('abort', () => end('it was interrupted'), { once: true });
    once(child, 'close').then(
      ([code, killedBy]) => end(stderr.trim() || `it ended with ${String(killedBy ?? `exit code ${code}`)}`),
      (error: Error) => end(error.message),
    );
  });
  clearTimeout(timer);
  const startSeconds = firstStepMs === null ? null : (firstStepMs - beginMs) / 1000;
  const run = { flags, steps: [...steps], startSeconds, warnings: [...warnings], failure };
  child.stdout?.destroy();
  child.kill('SIGKILL');
  await killAll(`CIRCLET_DOCTOR_RUN=${folder}\0`);
  try {
    return { ...run, sketches: failure === null ? readSketches(folder) : [] };
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

function readSketches(folder: string): StepSketch[] {
  return readdirSync(folder)
    .filter((name) => name.startsWith('sketch-'))
    .map((_name, rank) => JSON.parse(readFileSync(join(folder, `sketch-${rank}.json`), 'utf8')) as StepSketch);
}

/** A plugin may print lines of its own. */
function parseEvent(line: string): LogEvent | null {
  try {
    return JSON.parse(line) as LogEvent | null;
  } catch {
    return null;
  }
}

async function killAll(mark: string): Promise<void> {
  const deadlineMs = performance.now() + EXIT_WAIT_MS;
  const killed = new Set<number>();
  do {
    for (const { pid } of processesWith(mark)) if (sendSignal(pid, 'SIGKILL')) killed.add(pid);
    await sleep(100);
    for (const pid of killed) if (hasEnded(pid)) killed.delete(pid);
  } while (killed.size > 0 && performance.now() < deadlineMs);
}

/** Polls a GPU's utilization. `take` returns each sample once, and there are none where nvidia-smi has none, as with MIG. */
function sampleUtilization(gpu: Gpu | null): Disposable & { take(): number | undefined } {
  let sample: number | undefined;
  const query = async (): Promise<void> => {
    if (gpu === null) return;
    const args = [`--id=${gpu.board.uuid}`, '--query-gpu=utilization.gpu', '--format=csv,noheader,nounits'];
    const text = await runNvidiaSmi(args, process.env, { timeoutMs: SAMPLE_MS }).catch(() => '');
    if (/^\d+$/.test(text.trim())) sample = Number(text) / 100;
  };
  const timer = setInterval(() => void query(), SAMPLE_MS);
  return {
    take() {
      const taken = sample;
      sample = undefined;
      return taken;
    },
    [Symbol.dispose]: () => clearInterval(timer),
  };
}
