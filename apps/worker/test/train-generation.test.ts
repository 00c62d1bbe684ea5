import { cpSync, existsSync, readFileSync, renameSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { DataOptionsError, keyedRandom } from '@circlet/data';
import { readsOf } from '@circlet/data/internal';
import { openVerificationSets } from '@circlet/inference';
import { openTrainingData } from '@circlet/training/loader';
import { failure, naming } from '@circlet/testing/matchers';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { ShareUnsupported } from '../src/errors.ts';
import * as testWeights from '../src/probe/test-weights.ts';
import { totalsOf } from '../src/telemetry/send-totals.ts';
import { imageFolder, type Rank, twoWorkers, useWorkers } from './support/generation.ts';

useWorkers();

const bodies = ({ sent }: Rank, wanted: string) => sent.filter(({ kind }) => kind === wanted).map(({ body }) => body);

it('trains every step once across a change of workers, and leaves the last weights as the model', async () => {
  const run = twoWorkers({ 'checkpoints.everySteps': 4 });
  const [first, second] = run.ranks;
  first.requests = () => ({ regroup: first.trainer.step === 1 });
  expect(await run.train()).toEqual([null, null]);
  expect(existsSync(join(run.runDirectory, 'model.safetensors'))).toBe(false);

  expect(await run.train()).toMatchObject(Array(2).fill({ step: 6, complete: true, model: { step: 6 } }));
  // A rank that left earlier would end the group while rank 0 scores the model.
  expect(run.messagesAtExit).toEqual(Array(2).fill(expect.arrayContaining(['evaluation'])));
  expect(bodies(first, 'progress').map(({ step, batch }) => [step, batch])).toEqual(
    [0, 1, 2, 3, 4, 5].map((step) => [step, step]),
  );
  expect(bodies(second, 'progress')).toEqual([]);
  expect(second.weights).toEqual(first.weights);
  expect(await run.model()).toEqual(first.weights.get(6));
  expect(run.checkpoints()).toEqual([
    [4, 4],
    [6, 6],
  ]);
  for (const rank of run.ranks) {
    expect(bodies(rank, 'settled').map(({ batches }) => batches)).toEqual([4, 6]);
    expect(bodies(rank, 'totals')).toHaveLength(1);
  }
  expect(bodies(first, 'evaluation')).toMatchObject([
    { what: 'unseen', step: 6, numImages: 15 },
    { what: 'raw-pixels', numImages: 15 },
  ]);
  expect(existsSync(join(run.runDirectory, 'trained-on.json'))).toBe(true);
});

it("trains each image once in an epoch, and counts a rank's share in its metrics and the whole batch in the progress", async () => {
  const run = twoWorkers();
  const items: number[] = [];
  for (const { trainer } of run.ranks) {
    const gradients = trainer.gradients.bind(trainer);
    trainer.gradients = (batches, ...rest) => {
      // A warm-up has black images.
      if (batches[0]!.images.some((value) => value > 0)) items.push(...batches.flatMap((batch) => [...batch.items]));
      return gradients(batches, ...rest);
    };
  }
  for (const { data } of run.ranks)
    Object.defineProperty(data, 'skipped', { value: [{ id: 'a.png', reason: 'empty' }] });
  expect(await run.train()).toMatchObject(Array(2).fill({ skippedImages: ['a.png: empty'] }));
  expect(items.sort((a, b) => a - b)).toEqual([...Array(48).keys()]);
  expect(bodies(run.ranks[0], 'progress')).toMatchObject(
    [1, 2, 3, 4, 5, 6].map((steps) => ({ images: 8, epoch: steps / 6, learningRate: 0.05 })),
  );
  for (const { metrics, stepTiming, trainer } of run.ranks) {
    const totals = Object.fromEntries((await totalsOf(metrics)).map(({ metric, value }) => [metric, value]));
    expect(totals).toMatchObject({
      circlet_workers_broken_images: 1,
      circlet_workers_flops_total: 6 * trainer.flopsPerStep!,
    });
    expect(await metrics.registry.metrics()).toMatch(/^circlet_worker_images_total\S* 24$/m);
    expect(await metrics.registry.metrics()).toMatch(/^circlet_worker_steps_total\S* 6$/m);
    expect(stepTiming.step.mock.lastCall?.[3]).toMatchObject({ images: 4 });
  }
});

it("reports all of a rank's replaced images, although they need several messages", async () => {
  const run = twoWorkers();
  const replaced = Array.from({ length: 1_025 }, (_, position) => ({
    position,
    image: 'a',
    replacement: 'b',
    reason: '',
  }));
  run.ranks[1].data.takeReplaced = vi.fn().mockReturnValueOnce(replaced).mockReturnValue([]);
  await run.train();
  expect(bodies(run.ranks[1], 'imagesReplaced').flatMap(({ images }) => images)).toEqual(replaced);
});

it('leaves the folder alone while the former rank 0 finishes a checkpoint', async () => {
  const run = twoWorkers();
  run.ranks[0]!.link.folderState = { isBusy: true, savedStep: 0 };
  await run.train();
  expect(existsSync(join(run.runDirectory, 'trained-on.json'))).toBe(false);
});

it("loads the micro-batches of its generation's shares, and not those that the run began with", async () => {
  const run = twoWorkers({ 'batch.global': 11 });
  // The shared trainers have another batch size, so the generation ends here.
  const deals = run.ranks.map(({ data }) => (data.deal = vi.fn(() => expect.fail('dealt'))));
  await run.train({ globalBatch: 11, plannedWorkers: 3, tooLarge: 6 });
  expect(deals[1]).toHaveBeenCalledWith({ first: 2, count: 2 }, [
    { first: 6, count: 3 },
    { first: 9, count: 2 },
  ]);
});

it.each([
  [{}, 60_000, [5]],
  [{}, 120_000, [4, 5]],
  [{ 'checkpoints.everyMinutes': 2.5 }, 60_000, [4, 5]],
  [{ 'checkpoints.everyMinutes': 0 }, 600_000, [5]],
])("with %j and steps of %i ms, saves %j by rank 0's clock alone", async (keys, stepMs, saved) => {
  const run = twoWorkers(keys);
  for (const { rank, clock, trainer } of run.ranks)
    Object.defineProperty(clock, 'nowMs', { get: () => trainer.step * (rank === 0 ? stepMs : 600_000) });
  run.ranks[1].requests = () => ({ stop: run.ranks[1].trainer.step === 4 });
  expect(await run.train()).toMatchObject(Array(2).fill({ step: 5, complete: false }));
  expect(run.checkpoints().map(([step]) => step)).toEqual(saved);
});

it.each([
  ['a large model passes over short epochs', 24e6, 0, 1_000, false],
  ['a large model saves after long epochs', 24e6, 0, 61_000, true],
  ['a small model saves after short epochs', 1e5, 0, 1_000, true],
  ["a large model keeps the user's interval", 24e6, 1, 1_000, true],
])('%s', async (_name, numParameters, everySteps, stepMs, savesEarly) => {
  const run = twoWorkers({ 'checkpoints.everySteps': everySteps, 'checkpoints.everyMinutes': 0 });
  for (const { clock, trainer, data } of run.ranks) {
    Object.assign(trainer, { numParameters });
    Object.defineProperty(data, 'sampler', { value: { ...data.sampler, stepsPerEpoch: 2 } });
    Object.defineProperty(clock, 'nowMs', { get: () => trainer.step * stepMs });
  }
  await run.train();
  expect(run.checkpoints().length > 1).toBe(savesEarly);
  expect(bodies(run.ranks[0], 'checkpointMissed')).toEqual([]);
});

it.each([
  ['saves no checkpoint', true],
  ['names no file of skipped batches', false],
])('%s before the coordinator has confirmed its ledger', async (_what, finite) => {
  const run = twoWorkers({ 'checkpoints.everySteps': 2 });
  const unconfirmed = new Error('the coordinator has not confirmed its ledger');
  for (const { link, trainer } of run.ranks) {
    const gradients = trainer.gradients.bind(trainer);
    trainer.gradients = async (...args) => Object.assign(await gradients(...args), { finite });
    link.expect = () => Promise.reject(unconfirmed);
  }
  expect(await run.train()).toContain(unconfirmed);
  expect(run.checkpoints()).toEqual([]);
});

it('remembers the batches that it has skipped, and fails at the limit once the ledger has them', async () => {
  const run = twoWorkers({ 'optimizer.maxRefused': 2 });
  for (const { trainer, rankState } of run.ranks) {
    const gradients = trainer.gradients.bind(trainer);
    trainer.gradients = async (...args) =>
      Object.assign(await gradients(...args), { finite: [0, 2].includes(rankState.progress.position) });
  }
  expect(await run.train()).toEqual(Array(2).fill(failure('CIRCLET_WORKER_NOT_FINITE', run.runDirectory)));
  for (const rank of run.ranks) {
    const skipped = [1, 3, 4].map((batch) => ({ batch }));
    expect([rank.rankState.refused, bodies(rank, 'batchRefused')]).toMatchObject([skipped, skipped]);
    expect(bodies(rank, 'batchRefused')[0]).toMatchObject({ step: 1, rank: rank.rank, images: { length: 4 } });
    expect(bodies(rank, 'settled')).toMatchObject([{ batches: 5 }]);
  }
  // A skipped batch is neither a step nor a part of the trained images.
  expect(bodies(run.ranks[0], 'progress')).toMatchObject([
    { step: 0, batch: 0 },
    { step: 1, batch: 2 },
  ]);
  expect(await run.ranks[1].metrics.registry.metrics()).toMatch(/^circlet_worker_images_total\S* 8$/m);
});

it('trains on no stand-in for a batch that one rank cannot read, and saves the steps before it', async () => {
  const run = twoWorkers();
  const { data } = run.ranks[1];
  const outage = Object.assign(new Error('/data does not answer'), { isOutage: true });
  const batches = data.batches.bind(data);
  // The first batch has no earlier one that could stand in for it.
  for (const unreadable of [0, 3]) {
    data.batches = (index) => (index === unreadable ? Promise.reject(outage) : batches(index));
    expect(await run.train()).toMatchObject([{ fault: null }, { fault: outage }]);
    expect(run.ranks.map(({ trainer }) => trainer.step)).toEqual([unreadable, unreadable]);
    expect(run.checkpoints()).toEqual(unreadable === 0 ? [] : [[3, 3]]);
  }
});

it('ends only the generation if the model fails on a share other than the planned one', async () => {
  const run = twoWorkers();
  for (const { trainer } of run.ranks)
    trainer.gradients = () => Promise.reject(Object.assign(new Error('Incompatible shapes'), { status: 3 }));
  expect(await run.train({ globalBatch: 8, plannedWorkers: 4, tooLarge: 0 })).toContainEqual(
    expect.any(ShareUnsupported),
  );
});

it("sketches the first step of each rank in doctor's runs, and estimates a step's memory", async () => {
  const run = twoWorkers();
  vi.stubEnv('CIRCLET_DOCTOR_RUN', run.runDirectory);
  onTestFinished(() => void vi.unstubAllEnvs().restoreAllMocks());
  // These change the weights of the recipe's network, which the linear one lacks.
  const changes = (['varyConstants', 'shiftBatchNorms', 'jitterWeights'] as const).map((name) =>
    vi.spyOn(testWeights, name).mockResolvedValue(undefined),
  );
  run.ranks[0].requests = () => ({ stop: true });
  expect(await run.train()).toMatchObject([{ step: 1 }, { step: 1 }]);
  for (const change of changes) expect(change).toHaveBeenCalledTimes(2);
  for (const { rank, trainer } of run.ranks) {
    expect(JSON.parse(readFileSync(join(run.runDirectory, `sketch-${rank}.json`), 'utf8'))).toMatchObject({
      tensors: expect.arrayContaining(
        ['gradients', 'update'].map((part): unknown => expect.objectContaining({ part })),
      ) as unknown,
      microBatchSizes: [2, 2],
    });
    expect(trainer.estimateBytes?.()).toBeGreaterThan(0);
  }
});

describe('an evaluation', () => {
  const evaluated = (rank: Rank, wanted: string) => bodies(rank, 'evaluation').filter(({ what }) => what === wanted);

  it('is skipped by all ranks if one cannot embed its share, and training goes on', async () => {
    const run = twoWorkers({ validation: { everySteps: 2, earlyStop: { patience: 1 } } });
    const [first, { trainer }] = run.ranks;
    const features = trainer.features.bind(trainer);
    trainer.features = (...args) =>
      trainer.step < 6 ? Promise.reject(new DataOptionsError(['no image is readable'])) : features(...args);
    expect(await run.train()).toMatchObject(Array(2).fill({ step: 6, complete: true }));
    expect(new Set(evaluated(first, 'unseen').map(({ step }) => step))).toEqual(new Set([6]));
    expect(bodies(run.ranks[1], 'note')).toEqual(
      [2, 4].map((step) => ({ level: 'warn', text: naming(`step ${step}`, 'no image is readable') })),
    );
  });

  it('covers every image in a deterministic run, which divides them in whole blocks', async () => {
    const run = twoWorkers({ deterministic: true, threads: 2, 'batch.microBatchSize': 4 });
    await run.train();
    expect(evaluated(run.ranks[0], 'unseen')).toMatchObject([{ numImages: 15 }]);
  });

  it('does not use what an abandoned generation has computed for the same step', async () => {
    const run = twoWorkers();
    run.ranks[0].memory.features.set('step 6', { test: null });
    await run.train();
    expect(evaluated(run.ranks[0], 'unseen')).toMatchObject([{ step: 6, numImages: 15 }]);
  });

  it.each([
    { everySteps: 0, validated: [], verified: [6] },
    { everySteps: 4, validated: [4], verified: [4, 6] },
  ])('scores the verification sets at $verified, and validates only at $validated', async (expected) => {
    const run = twoWorkers({ validation: { everySteps: expected.everySteps, everyEpochs: 0, bestCheckpoint: false } });
    for (const { verificationSets } of run.ranks) {
      verificationSets.push({
        name: 'pairs',
        dataset: {},
        items: Int32Array.of(0, 1, 2),
        embed: (_trainer: unknown, items_N: Int32Array) =>
          Promise.resolve({ items_N, embeddings_ND: new Float32Array(8 * items_N.length) }),
        score: () => Promise.resolve({ accuracy: 0.75, accuracyStandardError: 0.5 }),
      });
    }
    const scored = { numImages: 3, scores: [{ name: 'pairs', value: 0.75, margin: 0.98 }] };
    expect(await run.train()).toMatchObject([{ model: { verification: { ...scored, step: 6 } } }, { complete: true }]);
    expect(evaluated(run.ranks[0], 'verification')).toMatchObject(
      expected.verified.map((step) => ({ ...scored, step })),
    );
    // The last scores are those of the finished model.
    expect(evaluated(run.ranks[0], 'unseen').map(({ step }) => step)).toEqual([...expected.validated, 6]);
  });
});

it('keeps no passing fault of the disk in its scores, its threshold or its training record', async () => {
  vi.stubEnv('CIRCLET_DISK_RETRY_SECONDS', '0');
  onTestFinished(() => void vi.unstubAllEnvs());
  const run = twoWorkers({ validation: { everySteps: 6, bestCheckpoint: true } });
  const [source, pairs] = [join(run.runDirectory, 'images'), join(run.runDirectory, 'pairs.txt')];
  cpSync(imageFolder(), source, { recursive: true });
  const recipe = { ...run.recipe, validation: { ...run.recipe.validation, verification: [{ source, pairs }] } };
  for (const rank of run.ranks) {
    const data = await openTrainingData(recipe, source, 4);
    onTestFinished(() => data[Symbol.asyncDispose]());
    Object.setPrototypeOf(rank.data, data);
  }
  const { train, unseen } = run.ranks[0].data.split;
  const [a, b, c] = [0, 1, 14].map((item) => unseen!.items.at(item)!.id);
  writeFileSync(pairs, `${a} ${b} 1\n${a} ${c} 0\n`.repeat(10));
  for (const { verificationSets } of run.ranks) verificationSets.push(...(await openVerificationSets(recipe, 1)));

  // Even root cannot open a link to itself.
  const withhold = (path: string) => {
    renameSync(path, `${path}.away`);
    return symlinkSync(path, path);
  };
  const mend = (path: string) => renameSync(`${path}.away`, path);
  const [trained, heldOut] = [train.locate(0).path, unseen!.locate(14).path];
  for (const path of [trained, heldOut]) withhold(path);
  run.ranks[0].requests = () => {
    if (existsSync(`${trained}.away`)) mend(trained);
    return {};
  };
  // The held-out image, which rank 1 embeds, can be read only during a full wait.
  let numWaiting = 0;
  const prototype = Object.getPrototypeOf(readsOf(train)) as ReturnType<typeof readsOf>;
  using _raise = vi.spyOn(prototype, 'raisePatience').mockImplementation((seconds) => {
    if (seconds === Infinity && numWaiting++ === 0) mend(heldOut);
    return { [Symbol.dispose]: () => void (seconds === Infinity && --numWaiting === 0 && withhold(heldOut)) };
  });

  const [result] = await run.train();
  expect(bodies(run.ranks[0], 'evaluation')).toMatchObject([
    { what: 'unseen', numImages: 14 },
    { what: 'unseen', numImages: 15, threshold: {} },
    { what: 'raw-pixels', numImages: 15 },
  ]);
  expect(result).toMatchObject({
    complete: true,
    model: { verification: { numImages: 3, fingerprints: [naming(/^\w{16}$/)] } },
  });
  const record = JSON.parse(readFileSync(join(run.runDirectory, 'trained-on.json'), 'utf8')) as unknown;
  expect(record).toMatchObject({ runs: [{ hasAllImages: true }] });
});

describe("the run's model", () => {
  /** Makes each test image's embedding name its class at these steps, and makes it noise at all others. */
  function scoreWellAt(goodSteps: readonly number[], { trainer, data, rank }: Rank) {
    const test = data.test!;
    let labels: ArrayLike<number> = [];
    const load = async (items: Int32Array) => {
      const batch = await test.load(items);
      labels = batch.labels;
      return batch;
    };
    Object.defineProperty(data, 'test', { value: { ...test, load } });
    trainer.features = (_images, count) => {
      const random = keyedRandom(rank);
      const valueAt = (_: unknown, at: number) =>
        goodSteps.includes(trainer.step) ? Number(labels[Math.floor(at / 8)]! % 8 === at % 8) : random.between(-1, 1);
      return Promise.resolve(Float32Array.from({ length: 8 * count }, valueAt));
    };
  }

  it.each([
    { what: 'the best validation', good: [4], end: { step: 6, model: { step: 4, bestStep: 4 } } },
    { what: 'the last step, if that beats it', good: [6], end: { step: 6, model: { step: 6, bestStep: 4 } } },
    { what: 'the best validation after a stop', good: [4], stopsAt: 4, end: { step: 5, model: { step: 4 } } },
    { what: 'the best validation after an early stop', good: [2], every: 2, end: { step: 4, model: { step: 2 } } },
  ])('has the weights of $what', async ({ good, stopsAt, every = 4, end }) => {
    const validation = { everySteps: every, bestCheckpoint: true, earlyStop: { patience: 1 } };
    const run = twoWorkers({ validation });
    for (const rank of run.ranks) {
      scoreWellAt(good, rank);
      Object.defineProperty(rank.data, 'validation', { value: { ...rank.data.test, name: 'validation' } });
      rank.requests = () => ({ stop: rank.trainer.step === stopsAt });
    }
    const [result] = await run.train();
    expect(result).toMatchObject({ ...end, complete: stopsAt === undefined });
    expect(await run.model()).toEqual(run.ranks[0].weights.get(end.model.step));
    expect(run.checkpoints().map(([step]) => step)).toEqual([every, end.step]);
    // Training cannot go on from the weights of an earlier step.
    expect(run.ranks.map(({ rankState }) => rankState.hasState)).toEqual(Array(2).fill(end.model.step === end.step));
    // A stop leaves no time for the test images.
    if (stopsAt !== undefined) return;
    // The reported scores are those of the model, and not of the noise.
    const { evaluation } = (result as { model: { evaluation: { step: number; scores: { value: number }[] } } }).model;
    expect(evaluation.step).toBe(end.model.step);
    expect(evaluation.scores[0]?.value).toBe(1);
  });

  it('is neither chosen nor stopped by the test images, which the run watches', async () => {
    const run = twoWorkers({ validation: { everySteps: 2, bestCheckpoint: true, earlyStop: { patience: 1 } } });
    for (const rank of run.ranks) scoreWellAt([2], rank);
    const [result] = await run.train();
    expect(result).toMatchObject({ step: 6, model: { step: 6, bestStep: 0, evaluation: { step: 6 } } });
    expect(await run.model()).toEqual(run.ranks[0].weights.get(6));
    const watched = bodies(run.ranks[0], 'evaluation').filter(({ what }) => what === 'unseen');
    expect(watched.map(({ step }) => step)).toEqual([2, 4, 6, 6]);
    expect(watched[0]).toMatchObject({ cmc: Array(15).fill(1) });
  });
});
