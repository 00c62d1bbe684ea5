import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { TRAINING_RECORD_FILE } from '@circlet/checkpoint';
import type { VerificationSet } from '@circlet/inference';
import type { Recipe } from '@circlet/recipe';
import type { TrainingData } from '@circlet/training/loader';

/** Computes the training record if the run's start needs it, and warns of each verification set that overlaps it. */
export async function prepareRecord(
  data: TrainingData,
  { teacher }: Recipe,
  verificationSets: readonly VerificationSet[],
  runDirectory: string,
): Promise<string[]> {
  // A resumed run has the record in its folder, unless a new teacher adds to it.
  const isStored = teacher == null && existsSync(join(runDirectory, TRAINING_RECORD_FILE));
  if (isStored && verificationSets.length === 0) return [];
  const record = await data.trainingRecord().catch(() => null);
  if (record === null) return [];
  const warnings: (string | null)[] = [];
  for (const set of verificationSets) warnings.push(await set.overlapWarning(record));
  return warnings.filter((warning) => warning !== null);
}
