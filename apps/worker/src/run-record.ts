import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import { DOUBTFUL_FACES_FILE, TRAINING_RECORD_FILE } from '@circlet/checkpoint';
import { isStorageOutage, writeWhole } from '@circlet/common';
import type { VerificationSet } from '@circlet/inference';
import type { ControlBodies } from '@circlet/protocol';
import type { TrainingData } from '@circlet/training/loader';
import type { ControlLink } from './control/control-link.ts';
import type { EvaluationContext } from './loop/evaluation.ts';

/** Computes the training record before the ranks meet, and warns of each verification set that overlaps it. */
export async function prepareRecord(
  data: TrainingData,
  verificationSets: readonly VerificationSet[],
  { runDirectory, resumePath = '' }: ControlBodies['welcome'],
  link: ControlLink,
): Promise<string[]> {
  const isStored = await exists(join(runDirectory, TRAINING_RECORD_FILE));
  // A resumed run has the record in its folder. A host that does not see that folder leaves it at the first start's warnings.
  if (resumePath !== '' && !(await exists(runDirectory))) return [];
  if (isStored && verificationSets.length === 0) return [];
  link.setPhase(/* step */ 0, 'recording the training images');
  const options = { isResumed: isStored, signal: link.ended, onShare: link.setProgress };
  // Any other error than the disk's is reported when the record is saved.
  const record = await data.trainingRecord(options).catch((error: unknown) => {
    if (isStorageOutage(error) || link.ended.aborted) throw error;
  });
  if (record === undefined) return [];
  link.setPhase(/* step */ 0, 'checking the verification sets');
  const warnings: (string | null)[] = [];
  for (const set of verificationSets) {
    warnings.push(await set.overlapWarning(record));
    link.setProgress(warnings.length / verificationSets.length);
  }
  return warnings.filter((warning) => warning !== null);
}

/**
 * Saves the training record and the list of photos with no face or several. After step 0, the record is saved only if
 * this host sees that the run folder lacks it, if a resume may have brought a new teacher, or if it `hasChanged`.
 * A failed write only warns.
 */
export async function saveTrainingRecord(context: EvaluationContext, hasChanged = false): Promise<void> {
  const { trainer, data, recipe, runFolder, signal, log, onProgress } = context;
  const { step } = trainer;
  const save = (name: string, json: string): Promise<string> =>
    runFolder.saveFile(name, (path) => writeWhole(path, json), signal);
  if (data.doubtfulFaces !== undefined && !(await exists(join(runFolder.path, DOUBTFUL_FACES_FILE)))) {
    await save(DOUBTFUL_FACES_FILE, JSON.stringify(data.doubtfulFaces, null, 2)).catch((error: Error) => {
      signal.throwIfAborted();
      log('warn', `the doubtful photos cannot be listed: ${error.message}`);
    });
  }
  const mayBeOutdated = recipe.teacher != null || !(await exists(join(runFolder.path, TRAINING_RECORD_FILE)));
  if (step > 0 && !hasChanged && !((await exists(runFolder.path)) && mayBeOutdated)) return;
  try {
    await save(
      TRAINING_RECORD_FILE,
      JSON.stringify(await data.trainingRecord({ isResumed: step > 0, signal, onShare: onProgress })),
    );
  } catch (error) {
    signal.throwIfAborted();
    if (isStorageOutage(error)) throw error;
    log('warn', `the model will have no record of what it was trained on: ${(error as Error).message}`);
  }
}

/** `existsSync` would silence the heartbeats while the disk stalls. */
function exists(path: string): Promise<boolean> {
  return stat(path).then(Boolean, () => false);
}
