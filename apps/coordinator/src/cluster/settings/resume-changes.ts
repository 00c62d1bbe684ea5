import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { checkpointFolder, listCheckpoints, readCheckpointState } from '@circlet/checkpoint';
import { quotedPath, UsageError } from '@circlet/common';
import type { SamplerState } from '@circlet/data';
import { parseStoredRecipe, type Recipe, type WrittenRecipe } from '@circlet/recipe';
import { type ResumeChange, resumeChanges } from '@circlet/recipe/internal';
import { readStoredRecipe } from './effective-recipe.ts';
import type { ResumePoint } from './resume-point.ts';

/**
 * Lists the changes since a stored recipe, without the keys that `written` leaves to Circlet.
 * @param written - `recipe` before its `auto` values were resolved, whose results depend on the hardware.
 */
export function chosenChanges(stored: Recipe, recipe: Recipe, written: WrittenRecipe): ResumeChange[] {
  const isAutomatic: Readonly<Record<string, boolean>> = {
    'head.sharded': written.head.sharded === 'auto',
    precision: written.precision === 'auto',
    'collective.bf16Buckets.megabytes': written.collective.bf16Buckets === undefined,
  };
  return resumeChanges(stored, recipe).filter(({ key }) => isAutomatic[key] !== true);
}

/** What the resumed checkpoint was trained with. */
export interface SavedRun extends ResumePoint {
  /** The checkpoint's own recipe, even if the run's recipe.yaml has been edited since. */
  readonly trainedRecipe: Recipe;
  /** The mean size of its micro-batches. */
  readonly microBatchSize: number | null;
  /** The run's folder if it has a model, and else the checkpoint's, as after a kill. */
  readonly weights: string;
  /** The checkpoint's step, unless it is damaged, and whether the run has saved a later one. */
  readonly step?: number | undefined;
  readonly hasLaterStep?: boolean;
  /** The run's URL, if its folder is a download. */
  readonly url?: string;
}

export async function savedRun(resume: ResumePoint): Promise<SavedRun> {
  const stored = readStoredRecipe(resume.recipe);
  const isFolder = resume.checkpoint === checkpointFolder(resume.run);
  const newest = (await listCheckpoints(checkpointFolder(resume.run))).at(-1);
  const path = isFolder ? newest?.path : resume.checkpoint;
  // The workers report a damaged checkpoint, and fall back on an earlier one.
  const state = path === undefined ? null : await readCheckpointState(path).catch(() => null);
  const recipe = state === null ? stored : parseStoredRecipe(state.recipe);
  const plannedSize = (state?.sampler as Partial<SamplerState> | null | undefined)?.plan?.shardSize;
  // A sampler knows only equal micro-batches, so run.json decides, unless the checkpoint may be from an earlier job.
  const jobSize = resume.shards === null ? null : stored.batch.global / resume.shards;
  const isOfJob = stored.batch.global === recipe.batch.global && (isFolder || plannedSize === recipe.batch.global);
  return {
    ...resume,
    step: state?.step,
    hasLaterStep: state !== null && state.step < (newest?.step ?? 0),
    // A checkpoint also has the activation checkpointing that its workers chose for their hardware.
    trainedRecipe: { ...recipe, model: { ...recipe.model, recompute: stored.model.recompute } },
    microBatchSize: (isOfJob ? jobSize : null) ?? plannedSize ?? jobSize,
    weights: existsSync(join(resume.run, 'model.safetensors')) ? resume.run : (path ?? resume.run),
  };
}

/**
 * Returns a line for each rule that applies, with the changes that fall under it.
 * @throws UsageError if a rule refuses its change
 */
export function describeChanges(
  changes: readonly ResumeChange[],
  saved: SavedRun,
): { readonly isWarning: boolean; readonly text: string }[] {
  const groups = byRule(changes);
  const refusals = groups.filter(({ rule }) => rule.kind === 'refused');
  if (refusals.length > 0) {
    const lines = refusals.map(({ list, rule }) => refusalOf(list, fillAdvice(rule.effect, saved)));
    throw new UsageError(lines.join('\n'));
  }
  return groups.map(({ rule, list }) => ({
    isWarning: rule.isWarning === true,
    text: `Changed on resuming: ${list}. ${fillAdvice(rule.effect, saved)}`,
  }));
}

/** Rewords an error with which the workers refuse to resume, so that it names the keys that have changed. */
export function explainRefusal(
  changes: readonly ResumeChange[],
  saved: SavedRun,
  code: string,
  message: string,
): string {
  const causes = changes.filter(({ rule }) => rule.refusal?.code === code);
  const reason = fillAdvice(causes.map(({ rule }) => rule.refusal?.text).find(Boolean) ?? message, saved);
  if (causes.length > 0) return refusalOf(listOf(causes), reason);
  const suspects = changes.filter(({ rule }) => rule.inPlace === undefined);
  return suspects.length === 0 ? reason : `${reason}\nThis resume changes ${listOf(suspects)}.`;
}

/** A change comes from a flag, from an edited file, or from a built-in recipe that a new version has changed. */
export const HOW_TO_UNDO = 'leave out --recipe and the flags that change it, and restore any file that was edited';

/** `reason` comes last, because it may end in flags to copy. */
function refusalOf(list: string, reason: string): string {
  return `--resume cannot change ${list}. To continue the run as it was, ${HOW_TO_UNDO}. ${reason}`;
}

function listOf(changes: readonly ResumeChange[]): string {
  return changes.map(({ text }) => text).join(', ');
}

function byRule(changes: readonly ResumeChange[]): { rule: ResumeChange['rule']; list: string }[] {
  return [...new Set(changes.map(({ rule }) => rule))].map((rule) => ({
    rule,
    list: listOf(changes.filter((change) => change.rule === rule)),
  }));
}

/** Makes the flags that a text advises work for this run. `RUN` is their placeholder for its files. */
function fillAdvice(text: string, { recipe, weights, trainedRecipe }: SavedRun): string {
  const keepsNothing = trainedRecipe.validation.keepPretrained === true ? ' --set=validation.keepPretrained=false' : '';
  return text
    .replace(/=RUN(\/recipe\.yaml)?\b/g, (_, file?: string) => `=${quotedPath(file ? recipe : weights)}`)
    .replace('--set=model.initialWeights=null', `$&${keepsNothing}`);
}

/** Returns a note if batch norm computes its statistics over another number of images than before the resume. */
export function batchNormNote(saved: SavedRun, recipe: Recipe, numMicroBatches: number): string | null {
  const before = batchNormSize(saved.trainedRecipe, saved.microBatchSize);
  const after = batchNormSize(recipe, recipe.batch.global / numMicroBatches);
  if (before === null || after === null || before === after) return null;
  const isChosen = recipe.batch.shardSize !== null || recipe.model.batchNorm !== saved.trainedRecipe.model.batchNorm;
  const remedy =
    isChosen || recipe.model.batchNorm === 'synchronised' || after < before || recipe.batch.global % before !== 0
      ? ''
      : ` To keep their number, pass --set=batch.microBatchSize=${before}.`;
  return `Batch norm now computes its statistics over ${after} images, and no longer over ${before}.${remedy}`;
}

/** Returns the fewest images that batch norm sees at once, or null if the network computes no batch statistics. */
export function batchNormSize({ model, batch }: Recipe, microBatchSize: number | null): number | null {
  if (model.batchNorm === 'frozen' || model.backbone === 'vit' || model.linearProbe === true) return null;
  return model.batchNorm === 'synchronised' ? batch.global : microBatchSize && Math.floor(microBatchSize);
}
