import { memoryGroups } from '@circlet/collective';
import type { RetrievalScores } from '@circlet/evaluation';
import { describe, expect, it } from 'vitest';
import { initialProgress } from '../src/loop/progress.ts';
import { hasStalled, isBestAt, isWorseThan, periodicValidation, ValidationStopped } from '../src/loop/validation.ts';
import { withVerification } from '../src/loop/verification.ts';

describe('validation', () => {
  type Settings = Parameters<typeof periodicValidation>[0]['settings'];
  const settings: Settings = { everySteps: 0, everyEpochs: 1, bestCheckpoint: true, earlyStop: { patience: 2 } };
  const fingerprint = { 'validation.metric': '"map"' };

  /** Two ranks that validate these scores one after the other; only rank 0 knows them. */
  function validations(
    scores: readonly number[],
    changed: Partial<Settings> = {},
    startingScore?: number,
    promisingScore?: number,
  ) {
    return memoryGroups(2, { generation: 1 }).map((group) => {
      const progress = initialProgress();
      let index = 0;
      const validation = periodicValidation({
        settings: { ...settings, ...changed },
        stepsPerEpoch: 10,
        group,
        progress,
        step: () => index * 10,
        fingerprint,
        startingScore: group.rank === 0 ? startingScore : undefined,
        promisingScore: group.rank === 0 ? promisingScore : undefined,
        evaluate: () => {
          const recallAt1 = scores[index++];
          return Promise.resolve(group.rank === 0 ? ({ recallAt1 } as RetrievalScores) : null);
        },
      });
      const all = { ...settings, ...changed };
      return {
        group,
        progress,
        validation,
        isBestAt: (step: number) => isBestAt(all, progress, step),
        isStalled: () => hasStalled(all, progress),
      };
    });
  }

  async function runAll(of: ReturnType<typeof validations>, times: number): Promise<boolean[][]> {
    const isBest: boolean[][] = [];
    for (let i = 1; i <= times; i++) {
      await Promise.all(of.map(({ validation }) => validation.run()));
      isBest.push(of.map((rank) => rank.isBestAt(10 * i)));
    }
    return isBest;
  }

  it.each([
    [[0.45, 0.45], false],
    [[0.35, 0.4], true],
  ])('goes on below the starting score only while the scores %j are promising', async (scores, stalls) => {
    const ranks = validations(scores, {}, 0.5, 0.4);
    await runAll(ranks, 2);
    expect(ranks.map((rank) => rank.isStalled())).toEqual([stalls, stalls]);
    expect(ranks.map(({ progress }) => progress.best)).toEqual([null, null]);
  });

  it('tracks the best score of rank 0 on all ranks, and ignores a tie', async () => {
    const both = validations([0.25, 0.5, 0.5, 0.75]);
    expect(await runAll(both, 4)).toEqual([
      [true, true],
      [true, true],
      [false, false],
      [true, true],
    ]);
    expect(both.map(({ progress }) => progress.best)).toEqual([
      { step: 40, score: 0.75, fingerprint },
      { step: 40, score: 0.75, fingerprint },
    ]);
  });

  it('stops early after `patience` validations without improvement', async () => {
    const both = validations([0.5, 0.25, 0.25, 0.25]);
    await runAll(both, 2);
    expect(both.map((rank) => rank.isStalled())).toEqual([false, false]);
    await runAll(both, 1);
    expect(both.map((rank) => rank.isStalled())).toEqual([true, true]);
  });

  it('counts a validation that was skipped neither as the best nor towards an early stop', async () => {
    const both = validations([0.5, NaN, NaN]);
    await runAll(both, 3);
    expect(both.map(({ progress }) => [progress.best?.step, progress.validationsSinceBest])).toEqual(
      Array(2).fill([10, 0]),
    );
  });

  it('counts promising scores towards an early stop once the starting score is beaten', async () => {
    const both = validations([0.75, 0.45, 0.45], {}, 0.5, 0.4);
    await runAll(both, 3);
    expect(both.map((rank) => rank.isStalled())).toEqual([true, true]);
  });

  it.each([
    ['a hand-over, which repeats it', true, null],
    ['a stop, which only drops them', false, { step: 10, score: 0.5, fingerprint }],
  ])('counts a validation once if its verification sets meet %s', async (_what, isHandOver, best) => {
    const interrupted = { hasSets: true, score: () => Promise.resolve(null), scored: new Map() };
    const context = {
      trainer: { step: 10 },
      data: { sampler: { stepsPerEpoch: 10 } },
      recipe: { validation: settings },
    };
    const ranks = validations([0.5]).map(async ({ validation, progress, group }) => {
      const link = { stopRequested: !isHandOver && group.rank === 1 };
      const both = withVerification(validation, interrupted, { ...context, group, link } as never, progress);
      const error = await both.run().catch((thrown: unknown) => thrown);
      return [error instanceof ValidationStopped, progress.best];
    });
    expect(await Promise.all(ranks)).toEqual(Array(2).fill([isHandOver, best]));
  });

  it('is patient anew after each improvement', async () => {
    const both = validations([0.5, 0.25, 0.75, 0.25]);
    await runAll(both, 4);
    expect(both.map((rank) => rank.isStalled())).toEqual([false, false]);
  });

  it('stops early if training does not beat the model that it started from', async () => {
    const both = validations([0.25, 0.5], {}, 0.75);
    expect((await runAll(both, 2)).flat()).not.toContain(true);
    expect(both.map((rank) => rank.isStalled())).toEqual([true, true]);
  });

  it('never stops early or keeps the best checkpoint unless the recipe asks', async () => {
    const both = validations([0.5, 0.25, 0.25, 0.25], { earlyStop: null, bestCheckpoint: false });
    expect((await runAll(both, 4)).flat()).not.toContain(true);
    expect(both[0]?.isStalled()).toBe(false);
  });

  it.each([
    [{ everyEpochs: 1 }, [10, 20]],
    [{ everyEpochs: 0.5 }, [5, 10, 15, 20]],
    [{ everyEpochs: 0, everySteps: 8 }, [8, 16]],
    [{ everyEpochs: 0, everySteps: 0 }, []],
  ])('is due as %o says, with 10 steps an epoch', (changed, expected) => {
    const [first] = validations([], changed);
    const due = Array.from({ length: 21 }, (_, step) => step).filter(
      (step) => step > 0 && first?.validation.isDue(step),
    );
    expect(due).toEqual(expected);
  });

  it.each([
    [{ everyEpochs: 1 }, [7, 17]],
    [{ everySteps: 8 }, [8, 16]],
  ])('is due as %o says after another batch size has moved the ends of the epochs', (changed, expected) => {
    const { progress, validation } = validations([], changed)[0]!;
    Object.assign(progress, { clock: { stepOffset: 3 } });
    expect(Array.from({ length: 20 }, (_, at) => at + 1).filter((step) => validation.isDue(step))).toEqual(expected);
  });
});

it.each([
  ['its metric falls', 0.49, 0.8, 1_000, true],
  ['nothing changes', 0.5, 0.8, 1_000, false],
  ['Recall@1 falls by two points', 0.6, 0.78, 1_000, true],
  ['Recall@1 falls by half a point', 0.6, 0.795, 1_000, false],
  ['Recall@1 falls by one query of ten', 0.6, 0.7, 10, false],
  ['Recall@1 falls by two queries of ten', 0.6, 0.6, 10, true],
])('tells whether training has made a model worse if %s', (_what, map, recallAt1, numQueries, isWorse) => {
  const [trained, pretrained] = [
    { map, recallAt1, numQueries },
    { map: 0.5, recallAt1: 0.8 },
  ] as RetrievalScores[];
  expect(isWorseThan(trained!, pretrained!, { metric: 'map' } as never)).toBe(isWorse);
});
