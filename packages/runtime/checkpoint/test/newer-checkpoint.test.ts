import { writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { temporaryFolder } from '@circlet/testing/folders';
import { expect, it } from 'vitest';
import { writeCheckpoint, writeSafetensors } from '../src/index.ts';
import { locateModel, weightsNote } from '../src/model-files.ts';

const MODEL = 'model.safetensors';

it.each([
  ['was killed after a resume', { modelStep: 10, steps: 10 }, 'step-000030'],
  ['was stopped with an earlier step as its model', { modelStep: 10, steps: 30 }, MODEL],
  ['was killed in its last evaluation', { modelStep: 30, steps: 10 }, MODEL],
  ['has a newer best checkpoint', { modelStep: 10, steps: 10, progress: { best: { step: 20 } } }, 'step-000020'],
  ['keeps no best checkpoint', { modelStep: 10, progress: { best: { step: 20 } }, keepsBest: false }, 'step-000030'],
  ['has lost its best checkpoint', { modelStep: 10, progress: { best: { step: 25 } } }, 'step-000030'],
  ['has not beaten its model', { modelStep: 10, steps: 10, progress: { best: { step: 10 } } }, MODEL],
  ['preferred another candidate', { modelStep: 0, steps: 20, candidates: [], progress: { best: { step: 10 } } }, MODEL],
  ['has improved since', { modelStep: 0, steps: 10, candidates: [], progress: { best: { step: 20 } } }, 'step-000020'],
  ['has not beaten its first model', { modelStep: 0, progress: { best: null, firstModel: {} } }, MODEL],
])('finds the model of a run that %s', async (_what, facts, expected) => {
  const usual = { steps: undefined, candidates: undefined, progress: {}, keepsBest: true };
  const { modelStep, steps, candidates, progress, keepsBest } = { ...usual, ...facts };
  await using run = await temporaryFolder();
  const state = {
    epoch: 1,
    recipe: `description: 'Without bestCheckpoint: true'\nvalidation:\n  bestCheckpoint: ${keepsBest}`,
    sampler: null,
    random: null,
    metadata: { progress },
  };
  for (const step of [10, 20, 30])
    await writeCheckpoint(join(run.path, 'checkpoints'), { ...state, step, model: new Map(), optimizer: new Map() });
  await writeSafetensors(join(run.path, MODEL), new Map(), { step: String(modelStep) });
  if (steps !== undefined) writeFileSync(join(run.path, 'report.json'), JSON.stringify({ steps, candidates }));

  const [ofFolder, ofFile] = [locateModel(run.path), locateModel(join(run.path, MODEL))];
  expect([basename(ofFolder.source), basename(ofFile.source)]).toEqual([expected, MODEL]);
  for (const files of [ofFolder, ofFile])
    expect(weightsNote(files)).toEqual(expected === MODEL ? null : expect.stringContaining(expected));
});
