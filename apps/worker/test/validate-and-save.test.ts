import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { memoryGroups } from '@circlet/collective';
import { expect, it, vi } from 'vitest';
import { initialProgress } from '../src/loop/progress.ts';
import { ValidationStopped } from '../src/loop/validation.ts';
import { NO_FLAGS, savingWithoutFiles } from './support/saving.ts';
import { runScenario } from './support/saving-scenario.ts';

const folder = join(import.meta.dirname, 'scenarios');

it.each(readdirSync(folder))('%s', async (file) => {
  const path = join(folder, file);
  await expect(await runScenario(readFileSync(path, 'utf8'))).toMatchFileSnapshot(path);
});

it.each([
  ['isStopped', 'stopped'],
  ['hasLeaver', 'drained'],
])('leaves a validation on all ranks if only the second %s', async (notice, exit) => {
  const run = vi.fn(() => Promise.reject(new ValidationStopped()));
  const exits = memoryGroups(2, { generation: 1 }).map((group) => {
    const parts = {
      trainer: { step: 1 } as never,
      progress: initialProgress(),
      validation: { isDue: () => true, run },
    };
    const hears = (): boolean => group.rank === 1 && run.mock.calls.length > 0;
    return savingWithoutFiles({ ...parts, group, [notice]: hears }, { totalSteps: 9 }, vi.fn()).run(NO_FLAGS);
  });
  expect([await Promise.all(exits), run.mock.calls.length]).toEqual([[exit, exit], 2]);
});

it('owes a requested checkpoint if the group breaks during its snapshot', async () => {
  const [group] = memoryGroups(1, { generation: 1 });
  const parts = { trainer: { step: 1 } as never, progress: initialProgress(), group };
  const breaks = (): never => {
    throw new Error('a worker was lost');
  };
  const saving = savingWithoutFiles(parts, { totalSteps: 9 }, breaks);
  await expect(saving.run({ ...NO_FLAGS, save: true })).rejects.toThrow('a worker was lost');
  expect(parts.progress.owedCheckpoint).toBe('ordinary');
});

it('sends no message after a step that needs nothing', async () => {
  const parts = { trainer: { step: 1 } as never, progress: initialProgress(), group: {} as never };
  expect(await savingWithoutFiles(parts, { totalSteps: 9 }, vi.fn()).run(NO_FLAGS)).toBeNull();
});
