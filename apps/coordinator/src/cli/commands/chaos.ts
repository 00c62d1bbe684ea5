import { cpSync, existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { counted, EXIT, readTextFile, styleFor, UsageError, onStopSignals } from '@circlet/common';
import { HAS_PROC } from '@circlet/common/system';
import {
  againWithOwnDisk,
  brokenPromises,
  canMount,
  DISTURBED,
  formatFault,
  formatTrial,
  holdTrial,
  MAX_SCHEDULE_BYTES,
  OWN_DISK,
  parseSchedule,
  planFaults,
  type PlannedFault,
  type TrialProgress,
  UNDISTURBED,
  writeTinyRecipe,
} from '@circlet/diagnostics';
import type { Command } from '../command.ts';
import { overriddenRecipe, readRecipe } from '../../cluster/settings/effective-recipe.ts';
import { deviceChoice, wholeNumber } from '../../cluster/settings/parse-values.ts';
import { DEVICE, SET, TIMEOUT_FLAGS } from '../shared-flags.ts';
import { parseTimeouts, type TimeoutFlags } from '../../operations/timeout-flags.ts';
import { RETURN_MS, silenceTimeouts, type Timeouts } from '../../cluster/membership/timeouts.ts';

/** Flags of `chaos`, as text. */
export interface ChaosFlags extends TimeoutFlags {
  readonly schedule: string;
  readonly seed: string;
  readonly steps: string;
  readonly workers: string;
  readonly minWorkers: string;
  readonly recipe?: string;
  readonly data?: string;
  readonly set?: readonly string[];
  readonly device?: string;
  readonly skipComparison?: boolean;
  readonly keep?: string;
  readonly json?: boolean;
}

export const command: Command<ChaosFlags> = {
  group: 'Prepare and examine',
  summary: 'Inject faults into a run and check that nothing is lost',
  description: `Trains while it injects the faults of a schedule, and checks that the result equals that of an undisturbed run.

The faults are "kill W", "stop W" with "for T s" or a later "continue W", "slow W to P % for T s", "corrupt a frame of W", "drop a link of W", "kill the coordinator" and "fill the disk for T s", which needs mount namespaces. W is a worker’s number or "any", and # starts a comment. A list of random faults names each by its first word, or as "coordinator". Repeated and random faults wait for the previous recovery, so allow enough steps.`,
  flags: [
    { name: 'schedule', value: 'FILE', help: 'Schedule of faults (docs/scale/fault-tolerance.md)', isRequired: true },
    { name: 'seed', value: 'N', help: 'Seed of the schedule’s random choices', default: '1' },
    { name: 'steps', value: 'N', help: 'Number of steps to train', default: '1000' },
    { name: 'workers', value: 'N', help: 'Number of workers', default: '4' },
    { name: 'min-workers', value: 'N', help: 'Fewest workers that training continues with', default: '1' },
    {
      name: 'recipe',
      value: 'NAME|FILE',
      help: 'Recipe to train; default: a deterministic network of a few thousand weights',
    },
    { name: 'data', value: 'PATH', help: 'Training images; default: the recipe’s' },
    SET,
    ...TIMEOUT_FLAGS,
    { name: 'skip-comparison', help: 'Skip the undisturbed run, and with it the comparison of the weights' },
    { name: 'keep', value: 'FOLDER', help: 'Keep the run in this folder; default: it is kept only when a check fails' },
    { name: 'json', help: 'Print every fault and measurement as one JSON object' },
    DEVICE,
  ],
  examples: ['chaos --schedule=faults.txt --steps=1000'],
  run: chaos,
};

/** The checked options of a trial, which is one training run with injected faults and one without, to compare with. */
interface Settings {
  readonly workers: number;
  readonly minWorkers: number;
  readonly steps: number;
  readonly seed: number;
  readonly timeouts: Timeouts;
  readonly plan: readonly PlannedFault[];
}

const MAX_CHAOS_WORKERS = 64;
/** Once a worker that does not answer has been replaced, the new one must be training within this time. */
const REPLACEMENT_MS = 120_000;
/** The time between two progress lines. */
const PROGRESS_MS = 10_000;

/** Trains under injected faults. Returns 1 if a fault-tolerance guarantee is broken. @throws UsageError */
export async function chaos(flags: ChaosFlags): Promise<number> {
  const settings = parseSettings(flags);
  // To simulate a full disk, `againWithOwnDisk` reruns this command in a child with a private tmpfs at `folder/disk`.
  // Only that child has this variable, which holds the mount point. Its parent directory is the trial's folder.
  const ownDisk = process.env[OWN_DISK] ?? null;
  if (ownDisk !== null) return await runTrial(flags, settings, dirname(ownDisk), ownDisk);
  const folder = newFolder(flags.keep);
  let code: number = EXIT.FAILURE;
  try {
    const needsOwnDisk = settings.plan.some(({ fault }) => fault.kind === 'fill') && canMount();
    code = needsOwnDisk
      ? await againWithOwnDisk(folder, process.argv.slice(1))
      : await runTrial(flags, settings, folder, null);
    return code;
  } finally {
    if (flags.keep === undefined && code !== EXIT.FAILURE) rmSync(folder, { recursive: true, force: true });
  }
}

/** @throws UsageError */
function parseSettings(flags: ChaosFlags): Settings {
  if (!HAS_PROC) {
    throw new UsageError(`expected Linux, whose /proc shows what processes hold, got ${process.platform}`);
  }
  const workers = wholeNumber('--workers', flags.workers, 2, MAX_CHAOS_WORKERS);
  const minWorkers = wholeNumber('--min-workers', flags.minWorkers, 1, workers);
  const steps = wholeNumber('--steps', flags.steps, 2);
  const seed = wholeNumber('--seed', flags.seed, 0, 2 ** 32 - 1);
  if (!existsSync(flags.schedule)) {
    throw new UsageError(`--schedule: expected a file, found none at '${flags.schedule}'`);
  }
  const text = readTextFile('a schedule', flags.schedule, MAX_SCHEDULE_BYTES);
  const schedule = parseSchedule(text, flags.schedule, { workers, steps });
  const timeouts = parseTimeouts(flags, process.env);
  return { workers, minWorkers, steps, seed, timeouts, plan: planFaults(schedule, { seed, steps, workers }) };
}

/** Runs the trial and prints its result. `ownDisk` is the private tmpfs that a `fill` fault fills, or null. */
async function runTrial(
  flags: ChaosFlags,
  settings: Settings,
  folder: string,
  ownDisk: string | null,
): Promise<number> {
  const { workers, steps, seed, plan } = settings;
  const progress = progressPrinter(flags, folder, steps);
  const recipe = flags.recipe ?? writeTinyRecipe(folder, workers, steps);
  const isDeterministic = isBitwiseReproducible(recipe, flags.set);
  if (!isDeterministic)
    progress.say(
      'The weights are not compared bit for bit, because the recipe is not deterministic and faults may change them.',
    );
  progress.say(
    `Injecting ${counted(plan.length, 'fault')} into ${workers} workers over ${steps} steps, with seed ${seed}.`,
  );
  const stop = new AbortController();
  const stopListening = onStopSignals((signal) => stop.abort(signal));
  // This trains the runs and injects the faults. The result is null after an interruption.
  const result = await holdTrial({
    folder,
    ownDisk,
    args: launchArguments(flags, settings, recipe),
    workers,
    plan,
    compares: isDeterministic && flags.skipComparison !== true,
    // The built-in recipe's tensors are so small that oneDNN's overhead for each call would be most of a step.
    environment: flags.recipe === undefined ? { TF_ENABLE_ONEDNN_OPTS: '0' } : {},
    patienceMs: silenceTimeouts(settings.timeouts).silenceMs + RETURN_MS + REPLACEMENT_MS,
    progress,
    stop: stop.signal,
  });
  stopListening();
  if (result === null) return EXIT.INTERRUPTED;
  const brokenGuarantees = brokenPromises(result);
  process.stdout.write(
    flags.json === true
      ? `${JSON.stringify({ isKept: brokenGuarantees.length === 0, broken: brokenGuarantees, ...result })}\n`
      : `\n${formatTrial(result, brokenGuarantees, styleFor(process.stdout, process.env))}\n`,
  );
  if (flags.keep === undefined && brokenGuarantees.length === 0) return EXIT.OK;
  // The trial's private file system disappears with the trial, so the run is copied out of it.
  if (ownDisk !== null) cpSync(join(ownDisk, DISTURBED), join(folder, DISTURBED), { recursive: true });
  // `bits` is the bitwise comparison with the undisturbed run, or null if that run was skipped.
  const runs = result.bits === null ? [DISTURBED] : [DISTURBED, UNDISTURBED];
  progress.say(`The runs are kept in ${folder}: ${runs.join(', ')}`);
  return brokenGuarantees.length === 0 ? EXIT.OK : EXIT.FAILURE;
}

/** Tells whether a recipe is bitwise reproducible at any world size. @throws RecipeInvalidError */
export function isBitwiseReproducible(recipe: string, set: readonly string[] = []): boolean {
  // The trial runs with one thread. 'fp32' is a placeholder for `precision: auto`, as only `deterministic` is read.
  return overriddenRecipe(readRecipe(recipe), { threads: '1', set }, 'fp32').deterministic;
}

function launchArguments(
  { data, device, set = [] }: ChaosFlags,
  { workers, minWorkers, steps, timeouts }: Settings,
  recipe: string,
): string[] {
  return [
    `--recipe=${recipe}`,
    `--workers=${workers}`,
    `--min-workers=${minWorkers}`,
    `--steps=${steps}`,
    `--heartbeat-timeout=${timeouts.heartbeatTimeoutMs / 1000}`,
    `--hang-timeout=${timeouts.hangTimeoutMs / 1000}`,
    `--device=${deviceChoice(device)}`,
    ...(data === undefined ? [] : [`--data=${data}`]),
    // Both runs must save at the same steps, or their checkpoints could not be compared.
    '--set=checkpoints.everyMinutes=0',
    ...set.map((pair) => `--set=${pair}`),
    // Authentication reveals a bit flipped in transit. Workers fail often by design, so none is barred for failing.
    ...['--threads=1', '--min-dwell=0', '--max-failures=0', '--worker-wait=300', '--security=authenticated'],
  ];
}

/** Creates the trial's folder. Its name is short, as a socket's path in it has at most 107 bytes. @throws UsageError */
function newFolder(keep: string | undefined): string {
  if (keep === undefined) return mkdtempSync(join(tmpdir(), 'circlet-chaos-'));
  const folder = resolve(keep);
  if (existsSync(folder)) throw new UsageError(`--keep: expected a folder that does not exist yet, got '${keep}'`);
  mkdirSync(folder, { recursive: true });
  return folder;
}

/** Prints progress, and logs `vitals`, which reveal leaks. */
function progressPrinter({ json = false }: ChaosFlags, folder: string, steps: number): TrialProgress {
  const style = styleFor(process.stdout, process.env);
  const print = (text: string): void => {
    if (!json) process.stdout.write(`${text}\n`);
  };
  let lastMs = performance.now();
  return {
    say: print,
    step(run, done) {
      if (performance.now() - lastMs < PROGRESS_MS) return;
      lastMs = performance.now();
      print(style.dim(`step ${String(done).padStart(6)} of ${steps}${run === 'undisturbed' ? ', no faults yet' : ''}`));
    },
    fault: (outcome) => print(formatFault(outcome, style)),
    vitals(all) {
      const lines = all.map((one) => `${JSON.stringify(one)}\n`).join('');
      writeFileSync(join(folder, 'vitals.jsonl'), lines, { flag: 'a' });
    },
  };
}
