import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { contentOf } from '@circlet/testing/checkpoint-content';
import { temporaryFolder } from '@circlet/testing/folders';
import { describe, expect, it } from 'vitest';
import { lastGoodCheckpoint, readCheckpoint, writeCheckpoint } from '../src/index.ts';
import { drawn, SEED, writeAndDie } from './support/killed-writer.ts';

const OLD = { step: 1, first: 1 };

/** Two children run at a time, because each mostly waits for its start-up. */
async function inPairs<T>(all: readonly T[], each: (one: T) => Promise<void>): Promise<void> {
  const rest = [...all];
  const worker = async (): Promise<void> => {
    for (let next = rest.shift(); next !== undefined; next = rest.shift()) await each(next);
  };
  await Promise.all([worker(), worker()]);
}

describe('a writer that is killed at any point', () => {
  it.each([
    ['of a new checkpoint', { step: 2, first: 2 }],
    ['of one that replaces another of its step', { step: 1, first: 2 }],
  ])('%s leaves the old or the new checkpoint intact, and the next write cleans up', async (_what, written) => {
    await using folder = await temporaryFolder();
    const tools = join(folder.path, 'tools');
    const old = async (name: string): Promise<string> => {
      const directory = join(folder.path, name);
      const a = { shape: [2], values: Float32Array.of(OLD.first, OLD.first) };
      await writeCheckpoint(directory, { ...contentOf(OLD.step), model: new Map([['a', a]]) });
      return directory;
    };
    const log = await writeAndDie(tools, await old('undisturbed'), written, null);
    const { calls, bytes } = log as NonNullable<typeof log>;
    const named = calls.indexOf('rename .latest');
    expect(calls.length).toBeGreaterThan(25);
    expect(named).toBeGreaterThan(20);
    const isReplacing = written.step === OLD.step;
    // What replaces another one differs from its first move on.
    const first = isReplacing
      ? calls.findIndex((call) => call.startsWith('rename .step') || call === 'rename step-000001')
      : 0;
    const deaths = calls
      .map((call, index) => ({
        name: `after call ${index + 1}, ${call}`,
        death: { call: index + 1 },
        isNew: index >= named,
      }))
      .slice(first);
    const middles = drawn(isReplacing ? 2 : 10, bytes).map((byte) => ({
      name: `${byte} bytes in (seed ${SEED})`,
      death: { byte: byte + 1 },
      isNew: false,
    }));
    await inPairs([...deaths, ...middles], async ({ name, death, isNew }) => {
      const directory = await old(name.replaceAll(/[^a-z0-9]+/gi, '-'));
      const survivor = await writeAndDie(tools, directory, written, death);
      // The last call of all may be followed by nothing but the end.
      expect(survivor, name).toBeNull();
      const { checkpoint } = await lastGoodCheckpoint(directory);
      const { model, step } = await readCheckpoint(checkpoint.path);
      const value = model.get('a')?.values[0];
      if (isReplacing) expect([1, 2], name).toContain(value);
      else expect([step, value], name).toEqual(isNew ? [2, 2] : [1, 1]);

      await writeCheckpoint(directory, contentOf(3));
      expect(
        (await readdir(directory)).filter((entry) => entry.startsWith('.')),
        name,
      ).toEqual([]);
      expect((await lastGoodCheckpoint(directory)).checkpoint.step, name).toBe(3);
    });
  });
});
