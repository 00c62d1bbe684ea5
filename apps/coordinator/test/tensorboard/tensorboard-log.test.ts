import { appendFileSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { writesDone } from '@circlet/common/internal';
import type { ControlMessage } from '@circlet/protocol';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { isMirrored } from '../../src/cluster/storage/bucket-layout.ts';
import { readRecords } from '../../src/cluster/telemetry/tensorboard/event-file.ts';
import { tensorboardLog } from '../../src/cluster/telemetry/tensorboard/tensorboard-log.ts';

let folder = '';
beforeEach(() => (folder = mkdtempSync(join(tmpdir(), 'circlet-tensorboard-'))));
afterEach(() => rmSync(folder, { recursive: true }));

/** Plays one coordinator. A positive number is a training step, and a negative one the validation after that step. */
async function coordinate(run: string, steps: readonly number[], resumedRun: string | null = null): Promise<string[]> {
  const warnings: string[] = [];
  const log = tensorboardLog({
    folder: run,
    resumedRun,
    hyperparameters: () => ({}),
    warn: (text) => warnings.push(text),
  });
  for (const step of steps) {
    const progress = { kind: 'progress', body: { step: step - 1, loss: 1, seconds: [] } };
    const validation = {
      kind: 'evaluation',
      body: { step: -step, what: 'unseen', scores: [{ name: 'map', value: 1 }], conventions: [] },
    };
    log.message((step > 0 ? progress : validation) as unknown as ControlMessage);
  }
  await writesDone(run);
  return warnings;
}

const filesOf = (run: string): string[] =>
  readdirSync(join(run, 'tensorboard'))
    .map((name) => `tensorboard/${name}`)
    .sort();

function stepsOf(run: string): number[] {
  const records = filesOf(run).flatMap((name) => readRecords(readFileSync(join(run, name))));
  return records.flatMap(({ group, step }) =>
    group === null || group === '_hparams_' ? [] : [group === 'train' ? step : -step],
  );
}

it('replaces the steps that are trained again, also after a record that was cut off', async () => {
  await coordinate(folder, [1, 2, -2, 3, 3, 4, -4, 5]);
  appendFileSync(join(folder, filesOf(folder).at(-1) ?? ''), Buffer.alloc(21, 7));
  await coordinate(folder, [3, 4, -4]);
  expect(stepsOf(folder)).toEqual([1, 2, -2, 3, 4, -4]);
  expect(filesOf(folder).every(isMirrored)).toBe(true);
});

it('writes a validation once when a new coordinator receives it again or late', async () => {
  await coordinate(folder, [1, 2, -2, 3]);
  await coordinate(folder, [-2, 6, -4, 7]);
  expect(stepsOf(folder)).toEqual([1, 2, -2, 3, 6, -4, 7]);
});

it('copies the curves of a resumed run up to its checkpoint, and leaves that run alone', async () => {
  const next = join(folder, 'next');
  mkdirSync(next);
  await coordinate(folder, [1, 2, 3, 4]);
  await coordinate(next, [3], folder);
  expect([stepsOf(folder), stepsOf(next)]).toEqual([
    [1, 2, 3, 4],
    [1, 2, 3],
  ]);
});

it('warns once if it cannot write', async () => {
  writeFileSync(join(folder, 'tensorboard'), '');
  expect(await coordinate(folder, [1, 2])).toHaveLength(1);
});

it('keeps 20,000 steps while it cannot write, and tries again only after a pause or at the end', async () => {
  const log = tensorboardLog({ folder, resumedRun: null, hyperparameters: () => ({}), warn: () => undefined });
  const train = (step: number) => log.message({ kind: 'progress', body: { step, loss: 1, seconds: [] } } as never);
  writeFileSync(join(folder, 'tensorboard'), '');
  train(0);
  await writesDone(folder);
  rmSync(join(folder, 'tensorboard'));
  for (let step = 1; step < 20_005; step++) train(step);
  await writesDone(folder);
  expect(readdirSync(folder)).toEqual([]);
  log.finish({ scores: null } as never);
  await writesDone(folder);
  expect(stepsOf(folder)).toEqual(Array.from({ length: 20_000 }, (_, at) => at + 1));
});
