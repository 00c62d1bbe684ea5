import { rm, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { CheckpointDamagedError, CheckpointNoneGoodError, verifyCheckpoint } from '@circlet/checkpoint';
import type { S3Folder, S3Object } from '@circlet/storage';
import { type BucketCheckpoint, checkpointsIn, LATEST, MANIFEST, TENSOR_FILES } from './bucket-layout.ts';

/**
 * Downloads the newest intact checkpoint of a run into `folder`, and the one with the best validation up to then.
 *
 * @param requested - A checkpoint to take instead of the newest, such as `checkpoints/step-100`. It has no fallback.
 * @throws CheckpointNoneGoodError
 */
export async function downloadCheckpoints(
  bucket: S3Folder,
  objects: readonly S3Object[],
  folder: string,
  warn: (text: string) => void,
  requested?: string,
): Promise<void> {
  const complete = checkpointsIn(objects).filter(({ isComplete }) => isComplete);
  const candidates =
    requested === undefined
      ? await latestFirst(bucket, objects, complete)
      : complete.filter((checkpoint) => checkpoint.folder === requested);
  const problems: CheckpointDamagedError[] = [];
  const onDamaged = (problem: CheckpointDamagedError): void => {
    problems.push(problem);
    warn(`a checkpoint was skipped: ${problem.message}`);
  };
  for (const checkpoint of candidates) {
    const state = await downloadAndVerify(bucket, checkpoint, folder, onDamaged);
    if (state === null) continue;
    await writeFile(join(folder, LATEST), `${basename(checkpoint.folder)}\n`);
    const progress = state.metadata['progress'] as { best?: { step?: unknown } | null } | undefined;
    const best = complete.find(({ step }) => step === progress?.best?.step);
    if (best !== undefined && best !== checkpoint) await downloadAndVerify(bucket, best, folder, onDamaged);
    return;
  }
  if (problems.length > 0) throw new CheckpointNoneGoodError(`${bucket.url}/checkpoints`, problems);
}

/** Returns the checkpoint that the file `latest` points to, and then the others from the newest to the oldest. */
async function latestFirst(
  bucket: S3Folder,
  objects: readonly S3Object[],
  checkpoints: readonly BucketCheckpoint[],
): Promise<BucketCheckpoint[]> {
  if (!objects.some(({ name }) => name === LATEST)) return checkpoints.toReversed();
  const latest = `checkpoints/${(await bucket.read(LATEST)).toString('utf8').trim()}`;
  const others = checkpoints.filter(({ folder }) => folder !== latest).toReversed();
  return [...checkpoints.filter(({ folder }) => folder === latest), ...others];
}

/** Downloads one checkpoint. If it is damaged, the local copy is deleted and the result is null. */
async function downloadAndVerify(
  bucket: S3Folder,
  { folder, step }: BucketCheckpoint,
  runFolder: string,
  onDamaged: (problem: CheckpointDamagedError) => void,
): Promise<Awaited<ReturnType<typeof verifyCheckpoint>> | null> {
  const path = join(runFolder, folder);
  try {
    for (const file of [...TENSOR_FILES, MANIFEST]) await bucket.download(`${folder}/${file}`, join(path, file));
    return await verifyCheckpoint(path, step);
  } catch (error) {
    if (!(error instanceof CheckpointDamagedError)) throw error;
    onDamaged(new CheckpointDamagedError(`${bucket.url}/${folder}`, `its ${basename(error.path)} fails the checksum`));
    await rm(path, { recursive: true, force: true });
    return null;
  }
}
