import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { checkpointFolder, listCheckpoints, readCheckpointState } from '@circlet/checkpoint';
import { UsageError } from '@circlet/common';
import { pathExists } from '@circlet/common/internal';
import { type Recipe, totalSteps, type WrittenRecipe } from '@circlet/recipe';
import { howToTrainFurther, type ResumeChange } from '@circlet/recipe/internal';
import { codeHash } from '@circlet/worker/tasks';
import { NodeFaultError } from '../../errors.ts';
import { readStoredRecipe } from '../settings/effective-recipe.ts';
import { chosenChanges, HOW_TO_UNDO } from '../settings/resume-changes.ts';
import { type ResumePoint, resumePoint, trainedRecipeFile } from '../settings/resume-point.ts';
import { hasWhatItNeeds, type RunNeeds } from '../status/restart-rules.ts';
import { type RunFlags, workingFolder } from '../storage/download-run.ts';

// A launcher such as Slurm restarts a job with the same command. These functions let that command resume the run in its
// --run-dir, and check that it still asks for the same run.

const NOTHING_SAVED = -1;

/** An earlier attempt at a run, in the folder that `--run-dir` names. */
export interface EarlierAttempt {
  readonly folder: string;
  /** The checkpoint to continue from, or null if it has none. */
  readonly resume: ResumePoint | null;
  /** Its report, if it has trained all steps and written the model. */
  readonly finished: { readonly complete: true } | null;
  /** How far its newest checkpoint has trained. Null when it has no readable one. */
  readonly progress: { readonly step: number; readonly stepsPerEpoch: number; readonly stepOffset: number } | null;
  /** The `--resume` that the run began with, as it was typed, or null. */
  readonly resumeFlag: string | null;
  /** The flags from which `circlet train` chose its recipe, or null. */
  readonly chosenWith: string | null;
  /** The file of the recipe that it has trained with. */
  readonly recipe: string;
}

/** Reads the run in `runDir`, or returns null if there is none. The caller holds the run's lock. */
export async function earlierAttempt(runDir: string | undefined): Promise<EarlierAttempt | null> {
  if (runDir === undefined || !pathExists(join(runDir, 'run.json'))) return null;
  const folder = resolve(runDir);
  const finished = finishedReport(folder);
  // A checkpoint of step 0 is of use only to an unfinished run.
  const hasCheckpoint = checkpointSteps(folder).some((step) => step > 0 || finished === null);
  const recipe = trainedRecipeFile(folder);
  // `resumePoint` looks up relative names in its second argument, which an absolute `folder` does not need.
  const resume = hasCheckpoint ? resumePoint(folder, folder) : null;
  const [resumeFlag, chosenWith] = [runJsonField(folder, 'resumeFlag'), runJsonField(folder, 'chosenWith')];
  return { folder, finished, resume, progress: await progressOf(folder), resumeFlag, chosenWith, recipe };
}

/** Keeps a restart of `--hosts` from training anew where a host has come back without the run. @throws NodeFaultError */
export function assertRunIsThere(
  needs: RunNeeds,
  earlier: EarlierAttempt | null,
  { runDir, runUrl }: { readonly runDir?: string; readonly runUrl?: string },
): void {
  // A bucket outlasts any host, and a run there without a checkpoint has no working folder.
  const least = earlier !== null || runUrl !== undefined ? 'folder' : 'nothing';
  if (hasWhatItNeeds(needs, earlier === null || hasSavedNothing(earlier) ? least : 'checkpoint')) return;
  throw new NodeFaultError(
    `No host finds ${needs === 'folder' ? 'the run' : 'the checkpoints that this job has saved'} in ${runUrl ?? runDir}, so a restart would begin at step 0. Mount or restore that folder. To train from the beginning, stop this job and start a new one.`,
  );
}

/**
 * Returns the `--resume` to store in run.json. A run that has saved a checkpoint continues from that checkpoint, so a
 * restart may only repeat the original flag, leave it out, or name the run itself.
 *
 * @throws UsageError when the flag names anything else.
 */
export function originalResume(earlier: EarlierAttempt | null, { resume, runDir, runs }: RunFlags): string | null {
  if (earlier === null || hasSavedNothing(earlier)) return resume ?? null;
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

/**
 * Compares the recipe of a restarted command with that of the earlier attempt, and tells whether nothing is left to do.
 *
 * @param written - The same recipe before its `auto` values were resolved, whose results depend on the nodes.
 * @throws UsageError when the recipes differ in more than their length, or the new one ends before the checkpoint.
 */
export function isAlreadyDone(earlier: EarlierAttempt, recipe: Recipe, written: WrittenRecipe): boolean {
  if (hasSavedNothing(earlier)) return false;
  const stored = readStoredRecipe(earlier.recipe);
  const changes = chosenChanges(stored, recipe, written).filter(({ rule }) => rule.inPlace !== 'host');
  if (earlier.finished !== null && changes.length === 0) return true;
  assertChangesAllowed(earlier, changes);
  assertReachesCheckpoint(earlier, recipe);
  return false;
}

/** Returns a warning if the run in `folder`, which this job continues, was trained by other code. */
export function otherCodeWarning(folder: string | undefined): string | null {
  if (folder === undefined || !existsSync(join(folder, 'run.json'))) return null;
  const before = runJsonField(folder, 'codeHash') ?? 'an earlier release';
  const [build, buildBefore] = [process.env['CIRCLET_BUILD'], runJsonField(folder, 'build')];
  const isOtherBuild = build !== undefined && buildBefore !== null && build !== buildBefore;
  if (before === codeHash() && !isOtherBuild) return null;
  const change =
    before === codeHash() ? 'The workers’ code is the same' : `Its code hash goes from ${before} to ${codeHash()}`;
  return `This run continues on other code, because Circlet’s sources or its release have changed. ${change}.`;
}

function hasSavedNothing(earlier: EarlierAttempt): boolean {
  return earlier.resume === null && earlier.finished === null;
}

/** Only the run's length may change, and only if there is a checkpoint to continue from. */
function assertChangesAllowed(earlier: EarlierAttempt, changes: readonly ResumeChange[]): void {
  const hasCheckpoint = earlier.resume !== null;
  const forbidden = hasCheckpoint ? changes.filter(({ rule }) => rule.inPlace !== 'length') : changes;
  if (forbidden.length === 0) return;
  const list = forbidden.map(({ text }) => text);
  const remedy = hasCheckpoint
    ? `A restart may change only --epochs, --steps, data.maxBroken and checkpoints.*. To continue the run as it was, give its --run-dir to --resume too, ${HOW_TO_UNDO}. To change more, choose another --run-dir and name the old one with --resume.`
    : 'It has no checkpoint to continue from. Choose another --run-dir.';
  throw new UsageError(`${earlier.folder} holds a run with another recipe (${list.join(', ')}). ${remedy}`);
}

function assertReachesCheckpoint({ folder, progress }: EarlierAttempt, recipe: Recipe): void {
  if (progress === null) return;
  const numSteps = totalSteps(recipe, progress.stepsPerEpoch, progress.stepOffset);
  if (numSteps >= progress.step) return;
  throw new UsageError(
    `The run in ${folder} has trained ${progress.step} steps, and this command asks for only ${numSteps}. ${howToTrainFurther(recipe, progress)} Or choose another --run-dir.`,
  );
}

/** Returns the last saved step of this node's copy of --run-dir and of --resume. @throws StorageUsageError */
export function stepsOnThisNode({ resume, runDir, runs }: RunFlags): { savedStep: number; resumeStep: number } {
  const savedStep = runDir === undefined ? NOTHING_SAVED : savedStepOf(workingFolder(runs, runDir));
  try {
    return { savedStep, resumeStep: resume === undefined ? NOTHING_SAVED : savedStepOf(resumePoint(resume, runs).run) };
  } catch {
    // The run is on another node, or in a bucket.
    return { savedStep, resumeStep: NOTHING_SAVED };
  }
}

/** Returns the step of the newest checkpoint. A finished run whose checkpoints were deleted counts as step 0. */
function savedStepOf(folder: string): number {
  const steps = checkpointSteps(folder);
  if (finishedReport(folder) !== null) steps.push(0);
  return steps.length === 0 ? NOTHING_SAVED : Math.max(...steps);
}

function checkpointSteps(folder: string): number[] {
  const checkpoints = join(folder, 'checkpoints');
  const names = existsSync(checkpoints) ? readdirSync(checkpoints) : [];
  return names.filter((name) => /^step-\d+$/.test(name)).map((name) => Number(name.slice('step-'.length)));
}

async function progressOf(folder: string): Promise<EarlierAttempt['progress']> {
  for (const { path } of (await listCheckpoints(checkpointFolder(folder))).toReversed()) {
    const state = await readCheckpointState(path).catch(() => null);
    if (state === null) continue;
    // The epoch counts batches, including the non-finite ones that were skipped.
    const numBatches = (state.sampler as { step?: number } | null)?.step ?? state.step;
    const { stepOffset = 0 } = (state.metadata['progress'] as { clock?: { stepOffset: number } } | null)?.clock ?? {};
    const stepsPerEpoch = Math.round(numBatches / state.epoch);
    return state.epoch > 0 ? { step: state.step, stepsPerEpoch, stepOffset } : null;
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

function finishedReport(folder: string): EarlierAttempt['finished'] {
  try {
    const report = JSON.parse(readFileSync(join(folder, 'report.json'), 'utf8')) as { complete?: unknown };
    return report.complete === true ? { ...report, complete: true } : null;
  } catch {
    return null;
  }
}
