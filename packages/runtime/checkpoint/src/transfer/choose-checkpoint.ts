// A run's checkpoints are in its own folder, `checkpoints`, or in that of the run that it was resumed from, `resumePath`.
// The latter is one checkpoint or a folder of them, and is empty for a new run.
import { basename, dirname, join } from 'node:path';
import { messageOf } from '@circlet/common';
import { rename } from '@circlet/common/system';
import { timestampMs } from '@circlet/common/internal/clocks';
import { becomeWriter, checkpointName, listCheckpoints, pointLatestAt } from '../checkpoint-folder.ts';
import { CheckpointMissingError, CheckpointUnreadableError } from '../errors.ts';
import { findLastGood } from '../last-good.ts';
import { readCheckpointState } from '../read-checkpoint.ts';
import type { FileAnswer } from './messages.ts';

type Note = NonNullable<FileAnswer['notes']>[number];

interface Found {
  readonly step: number;
  readonly path: string;
}

/**
 * Chooses the checkpoint that training goes on from, which is null for a new run. The notes tell the user why.
 *
 * @param trustsLatest - Takes the latest checkpoint without hashing it, if its files have the right sizes.
 */
export async function chooseCheckpoint(
  checkpoints: string,
  resumePath: string,
  trustsLatest: boolean,
): Promise<{ readonly checkpoint: Found | null; readonly notes: Note[] }> {
  const skipped = ({ message }: Error): Note => ({ level: 'warn', text: `skipped a checkpoint: ${message}` });
  // This deletes the half-written checkpoints of earlier writers, and returns an error that describes each.
  const notes = (await becomeWriter(checkpoints)).map(skipped);
  const source = (await listCheckpoints(checkpoints)).length > 0 ? checkpoints : resumePath;
  if (source === '') return { checkpoint: null, notes };
  // If `source` contains no checkpoints, it is itself the one that the user named, and there is no fallback.
  if ((await listCheckpoints(source)).length === 0)
    return { checkpoint: { path: source, step: (await readCheckpointState(source)).step }, notes };
  const { checkpoint, steppedOver } = await findLastGood(source, trustsLatest);
  notes.push(...steppedOver.map(skipped));
  if (source === checkpoints && steppedOver.length > 0) notes.push(...(await fallBackTo(checkpoint.path, steppedOver)));
  const reason =
    steppedOver.length === 0
      ? 'it is the latest checkpoint, and its checksums match'
      : 'it is the latest intact checkpoint';
  notes.push({ level: 'note', text: `resuming from ${checkpoint.path}: ${reason}` });
  return { checkpoint, notes };
}

/** Returns the path of a step's checkpoint. @throws CheckpointMissingError */
export async function locateCheckpoint(checkpoints: string, resumePath: string, step: number): Promise<string> {
  const local = await listCheckpoints(checkpoints);
  const resumed = resumePath === '' ? [] : await checkpointsOfResumed(resumePath);
  const found = [...local, ...resumed].find((checkpoint) => checkpoint.step === step);
  if (found === undefined) throw new CheckpointMissingError(join(checkpoints, checkpointName(step)));
  return found.path;
}

/**
 * Makes an intact checkpoint the `latest`, which is never deleted. It renames the later ones that could not be read, because
 * they may be intact too, and under their own names the run would replace or prune them.
 */
async function fallBackTo(intact: string, problems: readonly Error[]): Promise<Note[]> {
  const notes: Note[] = await pointLatestAt(dirname(intact), basename(intact)).then(
    () => [],
    (error: unknown) => [{ level: 'warn', text: `${intact} could not be marked as the latest: ${messageOf(error)}` }],
  );
  for (const { path } of problems.filter((problem) => problem instanceof CheckpointUnreadableError)) {
    const aside = `${path}.unreadable-${timestampMs()}`;
    const text = await rename(path, aside).then(
      () => `${path} was moved to ${aside}; delete it if you do not need it`,
      (error: unknown) => `${path} may be replaced, because it could not be moved aside: ${messageOf(error)}`,
    );
    notes.push({ level: 'warn', text });
  }
  return notes;
}

/**
 * Lists the resumed run's checkpoints. A run from before score fingerprints may have left its best one in the folder of
 * a still earlier run, whose path its checkpoints name.
 */
async function checkpointsOfResumed(resumePath: string): Promise<Found[]> {
  // `resumePath` is either one checkpoint, which has a state, or a folder of checkpoints.
  const named = await readCheckpointState(resumePath).catch(() => null);
  const found =
    named === null
      ? await listCheckpoints(resumePath)
      : [{ step: named.step, path: resumePath }, ...(await listCheckpoints(dirname(resumePath)))];
  const bests = [];
  for (const { path } of found) {
    const state = await readCheckpointState(path).catch(() => null);
    const progress = state?.metadata['progress'] as { best?: { step?: unknown; path?: unknown } | null } | undefined;
    const { step, path: bestPath } = progress?.best ?? {};
    if (typeof step === 'number' && typeof bestPath === 'string') bests.push({ step, path: bestPath });
  }
  return [...found, ...bests];
}
