import { readdirSync, readFileSync } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { join } from 'node:path';
import { contentOf } from '@circlet/testing/checkpoint-content';
import { temporaryFolder } from '@circlet/testing/folders';
import { failure } from '@circlet/testing/matchers';
import { afterEach, describe, expect, it, vi } from 'vitest';
import {
  type CheckpointMirror,
  type CheckpointReference,
  draftCheckpoint,
  lastGoodCheckpoint,
  pruneCheckpoints,
  runFolderClient,
  runFolderServer,
  verifyCheckpoint,
  writeCheckpoint,
} from '../src/index.ts';

afterEach(() => vi.restoreAllMocks());

async function writeUnverified(directory: string, step: number): Promise<CheckpointReference> {
  const draft = await draftCheckpoint(directory, step, { readsBackLater: true });
  return await draft.complete(contentOf(step));
}

/** Makes the disk flip a bit in the next block that it is given. */
async function spoilNextWrite(): Promise<void> {
  await using any = await open(import.meta.filename);
  const prototype = Object.getPrototypeOf(any) as { write: (block: Uint8Array, ...rest: unknown[]) => unknown };
  const { write } = prototype;
  vi.spyOn(prototype, 'write').mockImplementationOnce(function (this: FileHandle, block, ...rest) {
    const spoiled = block.map((byte, index) => (index === block.length - 1 ? byte ^ 1 : byte));
    return write.call(this, spoiled, ...rest);
  });
}

const DAMAGED = failure('CIRCLET_CHECKPOINT_WRITE', 'SHA-256');

describe('a checkpoint that is read back later', () => {
  it('is the latest at once, and keeps the one before it until it has been read back', async () => {
    await using folder = await temporaryFolder();
    for (const step of [1, 2]) await writeCheckpoint(folder.path, contentOf(step));
    const { readBack } = await writeUnverified(folder.path, 3);
    expect(readFileSync(join(folder.path, 'latest'), 'utf8')).toBe('step-000003\n');
    expect(await pruneCheckpoints(folder.path, { keepLast: 1 })).toEqual(['step-000001']);
    await readBack?.();
    await pruneCheckpoints(folder.path, { keepLast: 1 });
    expect(readdirSync(folder.path).toSorted()).toEqual(['latest', 'step-000003']);
  });

  it('is withdrawn after a bad write, and the next checkpoint is pruned as usual', async () => {
    await using folder = await temporaryFolder();
    await writeCheckpoint(folder.path, contentOf(1));
    await spoilNextWrite();
    const { readBack } = await writeUnverified(folder.path, 2);
    await expect(readBack?.()).rejects.toEqual(DAMAGED);
    expect(readdirSync(folder.path).filter((name) => name.includes('step'))).toEqual(['step-000001']);
    expect(readFileSync(join(folder.path, 'latest'), 'utf8')).toBe('step-000001\n');
    expect(await pruneCheckpoints(folder.path, { keepLast: 1 })).toEqual([]);
    expect((await lastGoodCheckpoint(folder.path)).checkpoint.step).toBe(1);
    await writeCheckpoint(folder.path, contentOf(3));
    await pruneCheckpoints(folder.path, { keepLast: 1 });
    expect(readdirSync(folder.path).toSorted()).toEqual(['latest', 'step-000003']);
  });

  it('is withdrawn in favor of the one before it, and not of a later one that a resume has passed over', async () => {
    await using folder = await temporaryFolder();
    for (const step of [3, 1]) await writeCheckpoint(folder.path, contentOf(step));
    await spoilNextWrite();
    const { readBack } = await writeUnverified(folder.path, 2);
    await expect(readBack?.()).rejects.toEqual(DAMAGED);
    expect(readFileSync(join(folder.path, 'latest'), 'utf8')).toBe('step-000001\n');
  });

  it('does not replace a checkpoint of its step unverified', async () => {
    await using folder = await temporaryFolder();
    const { path } = await writeCheckpoint(folder.path, contentOf(1));
    await spoilNextWrite();
    await expect(writeUnverified(folder.path, 1)).rejects.toEqual(DAMAGED);
    expect(await verifyCheckpoint(path, 1)).toMatchObject({ step: 1 });
  });

  it.each([true, false])('never reaches object storage damaged (shared disk: %s)', async (isShared) => {
    await using folder = await temporaryFolder();
    const saveCheckpoint = vi.fn();
    const mirror = { url: 's3://bucket/run', saveCheckpoint } as unknown as CheckpointMirror;
    const { answer } = runFolderServer({ runDirectory: folder.path, resumePath: '', mirror });
    const client = runFolderClient(folder.path, async (request) => ({ ...(await answer(request)), isShared }));
    const upload = await client.beginCheckpoint(1);
    await spoilNextWrite();
    await expect(upload.finish(writeUnverified(upload.directory, 1))).rejects.toEqual(DAMAGED);
    expect(saveCheckpoint).not.toHaveBeenCalled();
    // The end of a job uploads whatever the folder has.
    expect(readdirSync(join(folder.path, 'checkpoints')).filter((name) => name !== '.unverified')).toEqual([]);
  });
});
