import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { contentOf } from '@circlet/testing/checkpoint-content';
import { temporaryFolder } from '@circlet/testing/folders';
import { describe, expect, it } from 'vitest';
import { outputOf, startChild } from './support/child.ts';
import { lastGoodCheckpoint, latestCheckpoint, readCheckpoint, writeCheckpoint } from '../src/index.ts';
import { drawn, writeAndDie } from './support/killed-writer.ts';

const OLD = { step: 1, first: 1 };

describe('a checkpoint writer', () => {
  // interrupted-write.long.test.ts kills it after every call of the file system.
  it('leaves the old checkpoint if it is killed mid-file, and the next write cleans up', async () => {
    await using folder = await temporaryFolder();
    const directory = join(folder.path, 'checkpoints');
    await writeCheckpoint(directory, contentOf(1));
    expect(
      await writeAndDie(join(folder.path, 'tools'), directory, { step: 2, first: 2 }, { byte: 1_000_000 }),
    ).toBeNull();
    expect((await lastGoodCheckpoint(directory)).checkpoint.step).toBe(1);
    await writeCheckpoint(directory, contentOf(3));
    expect((await readdir(directory)).toSorted()).toEqual(['latest', 'step-000001', 'step-000003']);
  });

  it('flushes every file before renaming it, and every rename before continuing, to survive a power failure', async () => {
    await using folder = await temporaryFolder();
    const log = await writeAndDie(join(folder.path, 'tools'), join(folder.path, 'checkpoints'), OLD, null);
    const { calls } = log as NonNullable<typeof log>;
    const last = (call: string): number => {
      expect(calls).toContain(call);
      return calls.lastIndexOf(call);
    };
    const move = last('rename .step-000001.partial');
    for (const file of ['model.safetensors', 'optimizer.safetensors', 'state.json']) {
      expect(last(`write ${file}`)).toBeLessThan(last(`sync ${file}`));
      // Read back once it is flushed.
      expect(last(`sync ${file}`)).toBeLessThan(file === 'state.json' ? move : last(`open ${file}`));
    }
    expect(last('sync .step-000001.partial')).toBeLessThan(move);
    expect(calls.indexOf('sync checkpoints')).toBeGreaterThan(move);
    expect(last('rename .latest')).toBeGreaterThan(calls.indexOf('sync checkpoints'));
    expect(last('sync .latest')).toBeLessThan(last('rename .latest'));
    expect(last('sync checkpoints')).toBeGreaterThan(last('rename .latest'));
  });
});

it('detects a bit that the disk flipped before it publishes the checkpoint', async () => {
  await using folder = await temporaryFolder();
  const tools = join(folder.path, 'tools');
  const { bytes } = (await writeAndDie(tools, join(folder.path, 'undisturbed'), OLD, null)) ?? { bytes: 0 };
  expect(bytes).toBeGreaterThan(3_600_000);
  for (const flipped of drawn(4, bytes - 1000)) {
    const directory = join(folder.path, String(flipped));
    await writeCheckpoint(directory, contentOf(1));
    const writing = writeAndDie(tools, directory, { step: 2, first: 2 }, { flipped });
    await expect(writing, `byte ${flipped}`).rejects.toThrow(/CIRCLET_CHECKPOINT_WRITE[^]*CIRCLET_CHECKPOINT_DAMAGED/);
    expect((await readdir(directory)).toSorted()).toEqual(['latest', 'step-000001']);
  }
});

describe('a disk that fills up', () => {
  it.each([
    ['model', 10],
    ['optimizer', 2],
  ])(
    'while %s is written keeps the previous checkpoint, removes the partial one and reports the cause',
    async (place, megabytes) => {
      await using folder = await temporaryFolder();
      const directory = join(folder.path, 'checkpoints');
      await writeCheckpoint(directory, contentOf(1));
      const program = `
      import { writeCheckpoint } from './checkpoint/index.js';
      const tensor = (megabytes) => ({ shape: [megabytes * 2 ** 18], values: new Float32Array(megabytes * 2 ** 18) });
      await writeCheckpoint(${JSON.stringify(directory)}, {
        step: 2, epoch: 0, recipe: '', sampler: null, random: null, metadata: {},
        model: new Map([['a', tensor(1)], ['b', tensor(${megabytes} - 1)]]), optimizer: new Map([['a', tensor(${place === 'optimizer' ? 10 : 1})]]),
      }).catch((error) => console.log(JSON.stringify({ code: error.code, cause: error.cause?.code, message: error.message })));
    `;
      const output = await outputOf(await startChild(folder.path, program, { maxFileKilobytes: 4096 }));
      expect(JSON.parse(output)).toMatchObject({
        code: 'CIRCLET_CHECKPOINT_WRITE',
        cause: 'EFBIG',
      });
      expect((await readdir(directory)).sort()).toEqual(['latest', 'step-000001']);
      expect((await readCheckpoint((await latestCheckpoint(directory)).path)).step).toBe(1);
    },
  );
});
