import { rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { checkpointFolder, checkpointName, readCheckpointState, writeCheckpoint } from '@circlet/checkpoint';
import { applyOverrides, formatRecipe, type OverrideValue, parseRecipe, type Recipe } from '@circlet/recipe';
import { temporaryFolder } from '@circlet/testing/folders';
import { failure, naming } from '@circlet/testing/matchers';
import type { HeldOut } from '@circlet/training/loader';
import { expect, it, vi } from 'vitest';
import { adoptCheckpoints, openBestCheckpoint, resumedBest, scoreFingerprint } from '../src/checkpoint/best-score.ts';
import { decodeProgress } from '../src/loop/progress.ts';
import { sharedRunFolder } from './support/run-folder.ts';

type Changes = Record<string, OverrideValue>;

const FIRST = parseRecipe(`
name: tiny
model: { backbone: iresnet, inputShape: [16, 16, 3] }
losses: [{ kind: class-circle, gamma: 32, margin: 0.25 }]
batch: { global: 8 }
optimizer: { kind: adam, learningRate: 0.01 }
validation: { everyEpochs: 1, maxImages: { validation: 12 } }
epochs: 4
`);

// The seed draws the sample, as long as it has fewer than all 20 images.
const itemsFor = ({ seed, validation }: Recipe) =>
  Int32Array.of((validation.maxImages?.validation ?? 20) < 20 ? seed : 0);
const imagesOf = (item: object) =>
  ({ dataset: { fingerprint: 'held out', items: Array(4).fill(item) }, itemsFor }) as unknown as HeldOut;
const data = { validation: imagesOf({}), content: 'bytes' };

const FAULTS = {
  deleted: (path: string) => rmSync(path, { recursive: true }),
  damaged: (path: string) => writeFileSync(join(path, 'model.safetensors'), 'damaged'),
  async retrained(path: string) {
    await writeCheckpoint(dirname(path), {
      ...(await readCheckpointState(path)),
      metadata: { progress: {} },
      model: new Map(),
      optimizer: new Map(),
    });
  },
  // Even root cannot open a link to itself.
  unreadable(path: string) {
    rmSync(join(path, 'state.json'));
    symlinkSync('state.json', join(path, 'state.json'));
  },
};

interface Situation {
  /** The changes of the run that saved step 4, and of the one that resumes it. Step 2 was the best. */
  readonly second?: Changes;
  readonly third?: Changes;
  readonly content?: string;
  readonly validation?: HeldOut | null;
  readonly hasFingerprint: boolean;
  /** Whether the job that earned the score could hash all images. */
  readonly wasHashed?: boolean;
  /** What has happened to the best checkpoint. */
  readonly fault?: keyof typeof FAULTS;
  readonly isRunning?: boolean;
}

async function resume({
  second = {},
  third = {},
  content = 'bytes',
  validation = data.validation,
  hasFingerprint,
  wasHashed = true,
  fault,
  isRunning = false,
}: Situation) {
  await using folder = await temporaryFolder();
  const checkpoints = checkpointFolder(folder.path);
  // Without a fingerprint, this is the progress as earlier releases stored it.
  const best = {
    step: 2,
    score: 0.5,
    ...(hasFingerprint
      ? { fingerprint: scoreFingerprint(FIRST, wasHashed ? data : { ...data, content: undefined }) }
      : { path: 'p' }),
  };
  const metadata = { progress: { position: 4, validationsSinceBest: 1, best } };
  const save = (step: number, recipe: Recipe) =>
    writeCheckpoint(checkpoints, {
      step,
      epoch: 1,
      recipe: formatRecipe(recipe),
      sampler: { content: 'bytes' },
      random: null,
      metadata,
      model: new Map(),
      optimizer: new Map(),
    });
  await save(2, FIRST);
  const state = await readCheckpointState((await save(4, applyOverrides(FIRST, second))).path);
  if (fault !== undefined) await FAULTS[fault](join(checkpoints, checkpointName(2)));
  const logged: string[] = [];
  const context = {
    recipe: applyOverrides(FIRST, { ...second, ...third }),
    data: { validation, content },
    isRunning,
    runFolder: sharedRunFolder(folder.path),
    log: (level: string, text: string) => void logged.push(`${level}: ${text}`),
    signal: new AbortController().signal,
  };
  return { ...(await resumedBest(context, state, decodeProgress(state.metadata['progress'], 4))), logged };
}

const KEPT = {
  best: { step: 2, score: 0.5, fingerprint: scoreFingerprint(FIRST, data) },
  validationsSinceBest: 1,
  sparedSteps: [],
  firstModel: null,
  logged: [],
};
const dropped = (...words: string[]) => ({ ...KEPT, best: null, validationsSinceBest: 0, logged: [naming(...words)] });

it.each<[Omit<Situation, 'hasFingerprint'>, object]>([
  [{}, KEPT],
  [{ third: { 'optimizer.kind': 'sgd', 'model.batchNorm': 'frozen', 'validation.metric': 'recallAt1' } }, KEPT],
  [{ third: { seed: 3 } }, dropped('validation images')],
  [{ content: 'other bytes' }, dropped('validation images')],
  [{ third: { 'validation.metric': 'mapAtR' } }, dropped('validation.metric')],
  [{ third: { 'data.normalization.mean': [100] } }, dropped('data.normalization.mean')],
  [{ third: { 'model.inputShape': [24, 24, 3] } }, dropped('model.inputShape')],
  [{ third: { 'ema.decay': 0.9 } }, dropped('movingAverage')],
  // An earlier release kept the score across this change.
  [{ second: { seed: 3 } }, dropped('validation images')],
  [{ second: { seed: 3 }, third: { seed: 1 } }, KEPT],
  // An earlier release let the test images choose.
  [{ validation: null }, { ...dropped('note', 'step 2'), sparedSteps: [2] }],
  [{ fault: 'deleted' }, { ...dropped('warn', 'step 2'), sparedSteps: [2] }],
  [{ fault: 'damaged' }, { ...dropped('warn', 'step 2'), sparedSteps: [2] }],
  [{ fault: 'retrained' }, { ...dropped('warn', 'step 2'), sparedSteps: [2] }],
  // A job that has trained does not read the weights of its best checkpoint again.
  [{ fault: 'damaged', isRunning: true }, KEPT],
  [{ fault: 'unreadable' }, { ...KEPT, logged: [naming('warn', 'step 2', 'ELOOP')] }],
  [{ fault: 'deleted', third: { 'validation.bestCheckpoint': false } }, KEPT],
])('treats a best score with or without a fingerprint alike after %j', async (situation, expected) => {
  expect(await resume({ ...situation, hasFingerprint: true })).toEqual(expected);
  expect(await resume({ ...situation, hasFingerprint: false })).toEqual(expected);
});

it('drops a score that has ignored the cameras', async () => {
  const validation = imagesOf({ part: 'query', sourceIndex: 0 });
  expect(await resume({ hasFingerprint: true, validation })).toEqual(dropped('validation images'));
});

it('keeps the score of a job that could not hash its images', async () => {
  expect(await resume({ hasFingerprint: true, wasHashed: false })).toMatchObject({ best: { step: 2 }, logged: [] });
});

it('does not take a checkpoint for the best one if its step was trained again and scored otherwise', async () => {
  await using folder = await temporaryFolder();
  const best = { step: 2, score: 0.5 };
  const state = { step: 2, epoch: 1, recipe: '', sampler: null, random: null, metadata: { progress: { best } } };
  await writeCheckpoint(checkpointFolder(folder.path), { ...state, model: new Map(), optimizer: new Map() });
  const open = (score: number) => openBestCheckpoint(sharedRunFolder(folder.path), { ...best, score }, {});
  await using same = await open(0.5);
  expect(same.path).toEqual(naming(checkpointName(2)));
  await expect(open(0.75)).rejects.toThrow(failure('CIRCLET_CHECKPOINT_DAMAGED', 'step 2'));
});

it.each([
  [true, [4, 2]],
  [false, [4]],
])('with validation.bestCheckpoint %s, a run that resumes elsewhere copies the steps %j', async (isKept, steps) => {
  const recipe = applyOverrides(FIRST, { 'validation.bestCheckpoint': isKept });
  const runFolder = { adoptCheckpoints: vi.fn(() => Promise.resolve()) };
  await adoptCheckpoints({ recipe, runFolder } as never, 4, { best: { step: 2, score: 0.5 } } as never);
  expect(runFolder.adoptCheckpoints).toHaveBeenCalledExactlyOnceWith(steps, undefined);
});
