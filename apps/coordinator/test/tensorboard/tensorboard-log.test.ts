import { appendFileSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ControlMessage } from '@circlet/protocol';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { isMirrored } from '../../src/cluster/storage/bucket-layout.ts';
import { readRecords } from '../../src/cluster/telemetry/tensorboard/event-file.ts';
import { tensorboardLog } from '../../src/cluster/telemetry/tensorboard/tensorboard-log.ts';

let folder = '';
beforeEach(() => (folder = mkdtempSync(join(tmpdir(), 'circlet-tensorboard-'))));
afterEach(() => rmSync(folder, { recursive: true }));

/** Plays one coordinator. A positive number is a training step, and a negative one the validation after that step. */
function coordinate(run: string, steps: readonly number[], resumedRun: string | null = null): string[] {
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
      body: { step: -step, what: 'unseen', scores: [{ name: 'map', value: 1 }] },
    };
    log.message((step > 0 ? progress : validation) as unknown as ControlMessage);
  }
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

it('replaces the steps that are trained again, also after a record that was cut off', () => {
  coordinate(folder, [1, 2, -2, 3, 3, 4, -4, 5]);
  appendFileSync(join(folder, filesOf(folder).at(-1) ?? ''), Buffer.alloc(21, 7));
  coordinate(folder, [3, 4, -4]);
  expect(stepsOf(folder)).toEqual([1, 2, -2, 3, 4, -4]);
  expect(filesOf(folder).every(isMirrored)).toBe(true);
});

it('writes a validation once when a new coordinator receives it again or late', () => {
  coordinate(folder, [1, 2, -2, 3]);
  coordinate(folder, [-2, 6, -4, 7]);
  expect(stepsOf(folder)).toEqual([1, 2, -2, 3, 6, -4, 7]);
});

it('copies the curves of a resumed run up to its checkpoint, and leaves that run alone', () => {
  const next = join(folder, 'next');
  mkdirSync(next);
  coordinate(folder, [1, 2, 3, 4]);
  coordinate(next, [3], folder);
  expect([stepsOf(folder), stepsOf(next)]).toEqual([
    [1, 2, 3, 4],
    [1, 2, 3],
  ]);
});

it('warns once if it cannot write', () => {
  writeFileSync(join(folder, 'tensorboard'), '');
  expect(coordinate(folder, [1, 2])).toHaveLength(1);
});
