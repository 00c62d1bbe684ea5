import { isPassingFault } from '@circlet/common/internal';
import {
  type CheckpointReference,
  latestCheckpoint,
  listCheckpoints,
  unfinishedCheckpoints,
} from './checkpoint-folder.ts';
import {
  CheckpointError,
  CheckpointIncompleteError,
  CheckpointNoneGoodError,
  CheckpointUnreadableError,
} from './errors.ts';
import { verifyCheckpoint } from './verify-checkpoint.ts';

/** This is the checkpoint to resume from, with the reasons why newer ones were skipped. */
export interface LastGood {
  readonly checkpoint: CheckpointReference;
  /** There is one error for each skipped checkpoint, in order of preference. */
  readonly steppedOver: readonly CheckpointError[];
}

/**
 * Finds the newest intact checkpoint in a folder. It verifies the checksums of the one that `latest` names, then those
 * of the others by descending step, until one passes.
 *
 * @throws CheckpointMissingError if there is none, CheckpointNoneGoodError if all are damaged, CheckpointVersionError
 */
export function lastGoodCheckpoint(directory: string): Promise<LastGood> {
  return findLastGood(directory, /* trustsLatest */ false);
}

/** Works like {@link lastGoodCheckpoint}. With `trustsLatest`, only the sizes of the latest one's tensor files are checked. */
export async function findLastGood(directory: string, trustsLatest: boolean): Promise<LastGood> {
  const latest = await latestCheckpoint(directory);
  const others = (await listCheckpoints(directory)).filter(({ name }) => name !== latest.name);
  const unfinished = await unfinishedCheckpoints(directory);
  const steppedOver: CheckpointError[] = [];
  for (const checkpoint of [latest, ...others.toReversed()]) {
    try {
      await verifyCheckpoint(checkpoint.path, checkpoint.step, { onlySizes: trustsLatest && checkpoint === latest });
      const newer = unfinished.filter(({ step }) => step > checkpoint.step);
      steppedOver.unshift(...newer.map(({ path }) => new CheckpointIncompleteError(path)));
      return { checkpoint, steppedOver };
    } catch (error) {
      const problem = error instanceof CheckpointError ? error : new CheckpointUnreadableError(checkpoint.path, error);
      // Only the user may decide to discard the steps that a newer release has trained.
      if (problem.code === 'CIRCLET_CHECKPOINT_VERSION') throw problem;
      steppedOver.push(problem);
    }
  }
  throw steppedOver.find(isPassingFault) ?? new CheckpointNoneGoodError(directory, steppedOver);
}
