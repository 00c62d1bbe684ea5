import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join, resolve } from 'node:path';
import { checkpointFolder, listCheckpoints, readCheckpointState } from '@circlet/checkpoint';
import { CIRCLET_VERSION, UsageError } from '@circlet/common';
import { hostAndPort } from '@circlet/protocol';
import { type Recipe, totalSteps, type WrittenRecipe } from '@circlet/recipe';
import { recipeDifference } from '@circlet/report';
import { TRAINED_RECIPE_FILE } from '../run-folder/file-names.ts';
import { readStoredRecipe } from '../settings/effective-recipe.ts';
import { readState } from '../failover/state-file.ts';
import { type ResumePoint, resumePoint } from '../settings/resume-point.ts';
import { type RunFlags, workingFolder } from '../storage/download-run.ts';

// A launcher such as Slurm restarts a job with the same command. These functions let that command resume the run in its
// --run-dir, and check that it still asks for the same run.

const LENGTH_KEYS = ['epochs', 'maxSteps'];
/** These settings follow the hardware, which may differ after a restart. */
const HARDWARE_KEYS = ['threads', 'data.decoders', 'xla'];
const CONNECT_TIMEOUT_MS = 2_000;

/** Returns the step of the newest checkpoint in a run folder, 0 for a finished run without one, and -1 otherwise. */
function savedStepOf(folder: string): number {
  const checkpoints = join(folder, 'checkpoints');
  const names = existsSync(checkpoints) ? readdirSync(checkpoints) : [];
  const steps = names.map((name) => Number(/^step-(\d+)$/.exec(name)?.[1] ?? -1));
  return Math.max(finishedReport(folder) === null ? -1 : 0, ...steps);
}

/** Returns the last saved step of this node's copy of --run-dir and of --resume, or -1. @throws StorageUsageError */
export function stepsOnThisNode({ resume, runDir, runs }: RunFlags): { savedStep: number; resumeStep: number } {
  const savedStep = runDir === undefined ? -1 : savedStepOf(workingFolder(runs, runDir));
  try {
    return { savedStep, resumeStep: resume === undefined ? -1 : savedStepOf(resumePoint(resume, runs).run) };
  } catch {
    // The run is on another node, or in a bucket.
    return { savedStep, resumeStep: -1 };
  }
}

/** An earlier attempt at a run, in the folder that `--run-dir` names. */
export interface EarlierAttempt {
  readonly folder: string;
  /** Null when it has no checkpoint, so that training begins anew. */
  readonly resume: ResumePoint | null;
  /** Its report, if it has trained all steps and written the model. */
  readonly finished: { readonly complete: true } | null;
  /** How far its newest checkpoint has trained. Null when it has no readable one. */
  readonly progress: { readonly step: number; readonly stepsPerEpoch: number } | null;
  /** The `--resume` that the run began with, as it was typed, or null. */
  readonly resumeFlag: string | null;
  /** The flags from which `circlet train` chose its recipe, or null. */
  readonly chosenWith: string | null;
  /** The file of the recipe that it has trained with. */
  readonly recipe: string;
}

/** Returns null when the folder holds no run. @throws UsageError when the run still has a coordinator. */
export async function earlierAttempt(runDir: string | undefined): Promise<EarlierAttempt | null> {
  if (runDir === undefined || !existsSync(join(runDir, 'run.json'))) return null;
  const folder = resolve(runDir);
  await assertNotRunning(folder);
  const finished = finishedReport(folder);
  // The checkpoints of a finished run may have been deleted, and `savedStepOf` then gives 0.
  const stepWithoutCheckpoint = finished === null ? -1 : 0;
  const hasCheckpoint = savedStepOf(folder) > stepWithoutCheckpoint;
  const recipe = join(folder, existsSync(join(folder, TRAINED_RECIPE_FILE)) ? TRAINED_RECIPE_FILE : 'recipe.yaml');
  const resume = hasCheckpoint ? { ...resumePoint(folder, folder), recipe } : null;
  const [resumeFlag, chosenWith] = [runJsonField(folder, 'resumeFlag'), runJsonField(folder, 'chosenWith')];
  return { folder, finished, resume, progress: await progressOf(folder), resumeFlag, chosenWith, recipe };
}

async function progressOf(folder: string): Promise<EarlierAttempt['progress']> {
  for (const { path } of (await listCheckpoints(checkpointFolder(folder))).toReversed()) {
    const state = await readCheckpointState(path).catch(() => null);
    if (state === null) continue;
    // The epoch counts batches, including the non-finite ones that were skipped.
    const numBatches = (state.sampler as { step?: number } | null)?.step ?? state.step;
    return state.epoch > 0 ? { step: state.step, stepsPerEpoch: Math.round(numBatches / state.epoch) } : null;
  }
  return null;
}

function runJsonField(folder: string, key: string): string | null {
  try {
    const value = (JSON.parse(readFileSync(join(folder, 'run.json'), 'utf8')) as Record<string, unknown>)[key];
    return typeof value === 'string' ? value : null;
  } catch {
    return null;
  }
}

/**
 * Returns the `--resume` to store in run.json. A run that has saved a checkpoint continues from that checkpoint, so a
 * restart may only repeat the original flag, leave it out, or name the run itself.
 *
 * @throws UsageError when the flag names anything else.
 */
export function originalResume(earlier: EarlierAttempt | null, { resume, runDir, runs }: RunFlags): string | null {
  if (earlier === null || (earlier.resume === null && earlier.finished === null)) return resume ?? null;
  const { resumeFlag } = earlier;
  if (resume === undefined) return resumeFlag;
  const possiblePaths = [resolve(resume), resolve(runs, resume)];
  const isNamedByFlag = (path: string | null | undefined): boolean =>
    path != null && possiblePaths.includes(resolve(path));
  if (isNamedByFlag(resumeFlag) || isNamedByFlag(runDir)) return resumeFlag;
  const began = resumeFlag === null ? 'without --resume' : `with --resume=${resumeFlag}`;
  throw new UsageError(
    `${runDir} holds a run that began ${began}, so it cannot start from --resume=${resume}. To start from there, choose another --run-dir. To continue the run in ${runDir}, ${resumeFlag === null ? 'leave --resume out' : 'repeat its --resume'}.`,
  );
}

function finishedReport(folder: string): EarlierAttempt['finished'] {
  try {
    const report = JSON.parse(readFileSync(join(folder, 'report.json'), 'utf8')) as { complete?: unknown };
    return report.complete === true ? { ...report, complete: true } : null;
  } catch {
    return null;
  }
}

/**
 * Compares the recipe of a restarted command with that of the earlier attempt, and tells whether nothing is left to do.
 *
 * @param written - The same recipe before its `auto` values were resolved, whose results depend on the nodes.
 * @throws UsageError when the recipes differ in more than their length, or the new one ends before the checkpoint.
 */
export function isAlreadyDone(
  { folder, resume, finished, progress, recipe: recipeFile }: EarlierAttempt,
  recipe: Recipe,
  written: WrittenRecipe,
): boolean {
  if (resume === null && finished === null) return false;
  // The keys that the recipe leaves to be chosen automatically may differ between the attempts.
  const ignoredKeys = [
    written.head.sharded === 'auto' && 'head.sharded',
    written.precision === 'auto' && 'precision',
    // The face detector and the teacher model are compared by their hashes, so their paths may differ.
    'data.detector',
    'teacher.model',
    written.collective.bf16Buckets === undefined && 'collective.bf16Buckets.megabytes',
  ];
  const stored = readStoredRecipe(recipeFile);
  const differences = recipeDifference([stored, recipe]).filter(
    ({ key }) => ![...HARDWARE_KEYS, ...ignoredKeys].includes(key),
  );
  // The length may change only if there is a checkpoint to continue from.
  const forbidden = differences.filter(({ key }) => resume === null || !LENGTH_KEYS.includes(key));
  if (forbidden.length === 0) {
    if (finished !== null && differences.length === 0) return true;
    const numSteps = progress === null ? Infinity : totalSteps(recipe, progress.stepsPerEpoch);
    if (progress === null || numSteps >= progress.step) return false;
    throw new UsageError(
      `The run in ${folder} has trained ${progress.step} steps, and this command asks for only ${numSteps}. Raise --steps or --epochs, or choose another --run-dir.`,
    );
  }
  const list = forbidden.map(({ key, values }) => `${key} ${values.map((value) => value ?? 'none').join(' → ')}`);
  const remedy =
    resume === null
      ? 'It has no checkpoint to continue from. Choose another --run-dir.'
      : 'A restart may change only --epochs and --steps. To change more, choose another --run-dir and name the old one with --resume.';
  throw new UsageError(`${folder} holds a run with another recipe (${list.join(', ')}). ${remedy}`);
}

/** Refuses a run whose coordinator still listens, since not every run has a lock file. @throws UsageError */
async function assertNotRunning(folder: string): Promise<void> {
  let address: string;
  try {
    ({ address } = readState(folder, CIRCLET_VERSION).state.job);
  } catch {
    // A coordinator that has ended leaves no state.
    return;
  }
  const socket = connect(hostAndPort(address));
  const isListening = await once(socket, 'connect', { signal: AbortSignal.timeout(CONNECT_TIMEOUT_MS) }).then(
    () => true,
    () => false,
  );
  socket.on('error', () => undefined).destroy();
  if (!isListening) return;
  throw new UsageError(
    `The run in ${folder} still has a coordinator, at ${address}. Stop that job, or choose another --run-dir.`,
  );
}
