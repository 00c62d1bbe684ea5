import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseProfile } from '@circlet/prediction';
import { parseRecipe, presetText } from '@circlet/recipe';
import type { PendingStep } from '@circlet/training';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { recordSteps } from '../src/telemetry/record-steps.ts';
import { fakeTrainer } from './support/fake-trainer.ts';
import { sharedRunFolder } from './support/run-folder.ts';

const exchanges: PendingStep['exchanges'] = [
  { name: 'bucket0', kind: 'allReduce', lane: 'bulk', bytes: 4_000, readySeconds: 0.25, endSeconds: 0.5 },
];

const never = (text: string): never => {
  throw new Error(text);
};

describe('recordSteps', () => {
  let folder: string;
  beforeAll(() => void (folder = mkdtempSync(join(tmpdir(), 'circlet-record-'))));
  afterAll(() => rmSync(folder, { recursive: true, force: true }));

  const recordOf = (runDirectory: string) =>
    recordSteps({
      recipe: parseRecipe(presetText('face-r100')),
      worldSize: 2,
      runFolder: sharedRunFolder(runDirectory),
      images: 8,
      threads: 1,
      engine: 'an engine',
      now: () => new Date(0),
    });

  const addSteps = async (record: ReturnType<typeof recordOf>, count: number, of: PendingStep['exchanges']) => {
    const pending = { ...(await fakeTrainer().gradients([])), exchanges: of };
    const seconds = { 'waiting for data': 0.001, gradients: 0.625, apply: 0.125 };
    for (let step = 0; step < count; step++) record.add({ step, batch: step, pending, seconds });
  };

  it('writes the step profile to the run folder', async () => {
    const record = recordOf(folder);
    await addSteps(record, 5, exchanges);
    await record.write(never);
    const file = join(folder, 'profile.json');
    expect(parseProfile(readFileSync(file, 'utf8'), file)).toMatchObject({
      name: expect.stringMatching(/^face-r100: iresnet 100, 112×112, 8 images, /) as string,
      images: 8,
      measured: { workers: 2, threads: 1, steps: 2, engine: 'an engine' },
      dataSeconds: 0.001,
      computeSeconds: 0.25,
      settleSeconds: 0.125,
      applySeconds: 0.125,
      exchanges: [{ name: 'bucket0', bytes: 4_000, readySeconds: 0.25 }],
    });
  });

  it('warns and continues when the profile cannot be written', async () => {
    const record = recordOf(join(folder, 'missing'));
    await addSteps(record, 5, exchanges);
    const warnings: string[] = [];
    await record.write((text) => warnings.push(text));
    expect(warnings).toEqual([expect.stringMatching(/^cannot write .*profile\.json: .*ENOENT/)]);
  });

  it('writes no profile for a run without collective ops', async () => {
    const nowhere = join(folder, 'alone');
    const record = recordOf(nowhere);
    await addSteps(record, 5, []);
    await record.write(never);
    expect(existsSync(nowhere)).toBe(false);
  });
});
