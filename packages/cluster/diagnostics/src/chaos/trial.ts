import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Audit, auditLedger, ledgerOf } from '@circlet/ledger';
import { parseStoredRecipe } from '@circlet/recipe';
import { compareBits, type BitComparison } from './compare-bits.ts';
import { injectFaults, type FaultOutcome } from './inject-faults.ts';
import { type Growth, growthOf } from './growth.ts';
import { launchRun, type LaunchedRun } from './launched-run.ts';
import { leftoversOf, snapshotHost } from './leftovers.ts';
import type { PlannedFault } from './plan-faults.ts';
import { slotOf } from './processes.ts';
import { countSeries, takeVitals, type Vitals } from './vitals.ts';

/** The settings of a trial, in which `circlet chaos` injects faults into a training run. */
export interface TrialOptions {
  /** The folder for all files of the trial. */
  readonly folder: string;
  /** A private tmpfs for the run with faults, or null. */
  readonly ownDisk: string | null;
  /** The arguments of `launch`. */
  readonly args: readonly string[];
  readonly workers: number;
  readonly plan: readonly PlannedFault[];
  /** Whether to train a reference run without faults first, and compare the weights bit for bit. */
  readonly compares: boolean;
  readonly environment: Readonly<Record<string, string>>;
  /** A run that has not recovered from a fault after this time counts as stuck. */
  readonly patienceMs: number;
  readonly progress: TrialProgress;
  /** Aborting this signal cancels the trial. */
  readonly stop: AbortSignal;
}

/** The folder names of the reference run and of the run with faults. */
export const UNDISTURBED = 'undisturbed';
export const DISTURBED = 'disturbed';

/** The callbacks that report a trial's progress. */
export interface TrialProgress {
  /** Prints a line for the user. */
  say(text: string): void;
  step(run: 'undisturbed' | 'disturbed', steps: number): void;
  fault(outcome: FaultOutcome): void;
  /** Receives a sample of each process's resource usage. */
  vitals(vitals: readonly Vitals[]): void;
}

/** All measurements of a trial, from which the caller decides whether it passed. */
export interface TrialResult {
  readonly outcomes: readonly FaultOutcome[];
  readonly steps: number;
  /** The number of steps that were discarded midway, one for each process group that broke up. */
  readonly stepsAbandoned: number;
  /** The number of steps that were repeated, because all workers that had applied them were lost. */
  readonly stepsRepeated: number;
  /** The number of process groups that were formed. */
  readonly generations: number;
  readonly seconds: number;
  /** The run's error, or null if it finished. */
  readonly failure: string | null;
  /** The check that each planned sample was trained once, or null if the run left no log of its samples. */
  readonly audit: Audit | null;
  /** The comparison with the reference run, or null if there was none. */
  readonly bits: BitComparison | null;
  /** The change of each process's memory, descriptors and threads, which shows leaks. */
  readonly growth: readonly Growth[];
  /** The number of series on the coordinator's /metrics page, at the start and at the end. */
  readonly series: { readonly first: number; readonly last: number };
  /** The processes, sockets, shared memory and temporary files that outlived the run. */
  readonly leftovers: readonly string[];
}

/**
 * Runs a chaos trial: it trains once without and once with injected faults, and collects the evidence that the faults
 * changed nothing. Returns null if the trial was cancelled.
 * @throws Error if the run without faults fails.
 */
export async function holdTrial(options: TrialOptions): Promise<TrialResult | null> {
  const { folder, ownDisk, compares, progress, stop } = options;
  const referenceFolder = compares ? await trainUndisturbed(options) : null;
  if (stop.aborted) return null;
  const before = snapshotHost();
  // Each process of the run takes fault requests on a socket in this folder.
  const faultSocketFolder = join(folder, 'inside');
  const temporary = join(folder, 'tmp');
  const runFolder = join(ownDisk ?? folder, DISTURBED);
  [faultSocketFolder, temporary].forEach((path) => mkdirSync(path));
  await using run = launchRun({ ...options, runFolder, inside: faultSocketFolder, temporary });
  using _cancellation = killOnAbort(stop, run);
  const pids = new Set<number>();
  run.onEvent((event, view) => {
    view.members.forEach((pid) => pids.add(pid));
    if (event.event === 'step') progress.step('disturbed', view.steps);
  });
  const beginMs = performance.now();
  // These samples of each process's resource usage, and of the number of Prometheus series, reveal leaks.
  const vitals: Vitals[] = [];
  const series: number[] = [];
  const sampleResources = async (): Promise<void> => {
    const { members, workers: numActiveWorkers, steps, metrics } = run.view;
    if (numActiveWorkers !== options.workers) return; // Samples are comparable only at the full world size.
    const samples = await takeVitals(faultSocketFolder, run.pid, members, steps);
    series.push(await countSeries(metrics));
    vitals.push(...samples);
    progress.vitals(samples);
  };
  await run.until(({ steps }) => steps >= FIRST_SAMPLE_STEP);
  await sampleResources();
  const outcomes = await injectFaults({
    ...options,
    run,
    target: {
      inside: faultSocketFolder,
      ownDisk,
      processOf: (slot) => run.view.members.find((pid) => slotOf(pid) === slot) ?? null,
      replaceCoordinator: () => run.replaceCoordinator(),
    },
    async report(outcome) {
      progress.fault(outcome);
      await sampleResources();
    },
  });
  const isStuck = outcomes.some(({ result }) => result.kind === 'stuck');
  // A stuck run would never end by itself.
  if (isStuck) await run[Symbol.asyncDispose]();
  const { code, signal, errors } = await run.ended;
  if (stop.aborted) return null;
  const seconds = (performance.now() - beginMs) / 1000;
  // The run's processes are recognized by the socket folder's path in their environment.
  const leftovers = await leftoversOf({ mark: faultSocketFolder, temporary, before, pids });
  const seriesCounts = series.filter((count) => !Number.isNaN(count));
  return {
    outcomes,
    steps: run.view.steps,
    stepsAbandoned: run.view.abandoned,
    stepsRepeated: run.view.repeated,
    generations: run.view.generation,
    seconds,
    failure: code === 0 ? null : errors || (signal === null ? `exit code ${code}` : `killed by ${signal}`),
    audit: auditOf(runFolder),
    bits: referenceFolder === null ? null : await compareBits(referenceFolder, runFolder),
    growth: growthOf(vitals),
    series: { first: seriesCounts[0] ?? NaN, last: seriesCounts.at(-1) ?? NaN },
    leftovers,
  };
}

/** The processes' resources are first sampled after this many steps. */
const FIRST_SAMPLE_STEP = 10;

/** Trains the reference run without faults and returns its folder. @throws Error if it fails. */
async function trainUndisturbed({ folder, args, environment, progress, stop }: TrialOptions): Promise<string> {
  const [faultSocketFolder, temporary] = [join(folder, 'inside-undisturbed'), join(folder, 'tmp-undisturbed')];
  const path = join(folder, UNDISTURBED);
  [faultSocketFolder, temporary].forEach((made) => mkdirSync(made));
  progress.say('Training a reference run without faults first, to compare the weights bit for bit.');
  await using run = launchRun({ args, runFolder: path, inside: faultSocketFolder, temporary, environment });
  using _cancellation = killOnAbort(stop, run);
  run.onEvent((event, { steps }) => {
    if (event.event === 'step') progress.step('undisturbed', steps);
  });
  const { code, errors } = await run.ended;
  if (code !== 0 && !stop.aborted) throw new Error(`the reference run without faults failed: ${errors}`);
  return path;
}

/** Kills the run when the trial is cancelled. */
function killOnAbort(stop: AbortSignal, run: LaunchedRun): Disposable {
  const end = (): void => void run[Symbol.asyncDispose]();
  if (stop.aborted) end();
  stop.addEventListener('abort', end);
  return { [Symbol.dispose]: () => stop.removeEventListener('abort', end) };
}

function auditOf(runFolder: string): Audit | null {
  const ledger = ledgerOf(runFolder);
  if (ledger === null) return null;
  return auditLedger(parseStoredRecipe(readFileSync(join(runFolder, 'recipe.yaml'), 'utf8')), ledger.stored);
}
