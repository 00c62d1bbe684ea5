import type { Recipe } from '@circlet/recipe';
import { GLOBAL_BATCH, Job, planned, rechained, recipeOf, stored } from '@circlet/testing/ledger';
import { naming } from '@circlet/testing/matchers';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { type Audit, auditLedger } from '../src/audit.ts';
import { describePositions } from '../src/finding.ts';
import { planOf } from '../src/plan.ts';
import type { LedgerRecord, PositionPlan, Range } from '../src/record.ts';
import { live, recipe, scripts, TOTAL, withRefusals } from './support/jobs.ts';
import { first, HEADER, plan, recordsOf, resumed, second } from './support/records.ts';

const audit = (text: string, own = recipe): Audit => auditLedger(own, stored(text));
const auditOf = (records: readonly LedgerRecord[], own = recipe): Audit => audit(rechained([HEADER, ...records]), own);
const kinds = ({ findings }: Audit): string[] => [...new Set(findings.map(({ kind }) => kind))].toSorted();
/** Returns the findings about the job as a whole. Those about single records are the subject of replay.test.ts. */
const jobFindings = ({ findings }: Audit) => findings.filter(({ text }) => !text.startsWith('record '));

describe('auditLedger', () => {
  it('proves every finished job, however often it was killed and resumed', async () => {
    await fc.assert(
      fc.property(scripts, (runs) => {
        const { text, counts } = live(runs, true);
        const result = audit(text);
        expect(result.findings).toEqual([]);
        expect(result).toMatchObject({ isProven: true, steps: TOTAL, trainedPositions: TOTAL * GLOBAL_BATCH });
        expect([...counts.values()].every((count) => count === 1)).toBe(true);
        expect(counts.size).toBe(TOTAL * GLOBAL_BATCH);
        // One image of each batch was broken; those of batches that were abandoned are not of the history.
        expect(result.replaced.map(({ position }) => position).toSorted((a, b) => a - b)).toEqual(
          Array.from({ length: TOTAL }, (_, batch) => batch * GLOBAL_BATCH + 1),
        );
      }),
    );
  });

  it('reports only the progress of an unfinished job', async () => {
    await fc.assert(
      fc.property(scripts, (runs) => {
        const { text, counts } = live(runs, false);
        const result = audit(text);
        expect([result.isProven, kinds(result)]).toEqual([false, ['unfinished']]);
        // What was held back when the last coordinator was killed is not known; at most that is missing.
        expect(result.trainedPositions).toBeLessThanOrEqual(counts.size);
      }),
    );
  });

  it('lists skipped batches, and proves the others', async () => {
    await fc.assert(
      fc.property(withRefusals, (runs) => {
        const { text, counts, numRefused } = live(runs, true);
        const result = audit(text);
        expect([result.isProven, result.findings]).toEqual([true, []]);
        expect(result.refused.length).toBe(numRefused);
        expect(result.refused.every(({ notFinite }) => notFinite.join() === 'loss')).toBe(true);
        // A refused position is trained by nobody, every other one once: those that make up for it included.
        const trained = new Set(counts.keys());
        const isTrained = ({ positions: [begin, end] }: { readonly positions: Range }): boolean =>
          [...trained].some((position) => begin <= position && position < end);
        expect(result.refused.some(isTrained)).toBe(false);
        expect([...counts.values()].every((count) => count === 1)).toBe(true);
        expect(counts.size).toBe(TOTAL * GLOBAL_BATCH);
        expect(result.trainedPositions).toBe(counts.size);
      }),
    );
  });

  it('ends the plan where an early stop came, if the recipe has one', () => {
    const job = new Job(recipe);
    const keeper = job.begin(0, 0);
    for (let step = 0; step < 7; step++) keeper.trained({ step, batch: step });
    keeper.end('complete');
    const text = job.close();
    expect(kinds(audit(text))).toEqual(['unfinished']);
    const early = recipeOf(TOTAL, 'validation: { everySteps: 1, earlyStop: { patience: 2 } }');
    expect(audit(text, early)).toMatchObject({ isProven: true, steps: 7 });
  });

  it('allows several generations in a run, each resuming from the surviving workers', () => {
    const job = new Job(recipe);
    const keeper = job.begin(0, 0, { workers: 3 });
    for (let step = 0; step < 6; step++) keeper.trained({ step, batch: step });
    // Rank 0 had applied step 5; it died, and none of the survivors had.
    const plan = planned(recipe);
    keeper.begin({ folder: 'run', workers: 2, generation: 2, step: 5, batches: 5, plan });
    for (let step = 5; step < TOTAL; step++) keeper.trained({ step, batch: step });
    keeper.end('complete');
    const result = audit(job.close());
    expect(result.findings).toEqual([]);
    expect(result.generations.map(({ generation, abandoned }) => [generation, abandoned])).toEqual([
      [1, null],
      [2, [20, 24]],
    ]);
  });

  it('allows generations that could not form between those that trained', () => {
    const job = new Job(recipe);
    const keeper = job.begin(0, 0);
    for (let step = 0; step < 5; step++) keeper.trained({ step, batch: step });
    keeper.begin({ folder: 'run', workers: 1, generation: 4, step: 5, batches: 5, plan: planned(recipe) });
    for (let step = 5; step < TOTAL; step++) keeper.trained({ step, batch: step });
    keeper.end('complete');
    expect(audit(job.close()).findings).toEqual([]);
  });

  it('finds that nothing has begun in an empty ledger', () => {
    expect(audit('')).toMatchObject({ isProven: false, plan: null, generations: [] });
  });
});

describe('the audit of the positions', () => {
  const gap = (positions: Range, text: string) => ({ kind: 'gap', positions, text });
  const order = (...values: string[]) => ({ kind: 'order', text: naming(...values) });
  const END = first.ended(TOTAL);

  it.each<[string, LedgerRecord[], object[]]>([
    [
      'a gap in the middle',
      [
        first.trained(0, 2),
        first.refused(2),
        first.trained(2, 5, 1),
        first.trained(7, 9, 1),
        first.refused(9, 1),
        first.trained(9, TOTAL, 2),
        END,
      ],
      [gap([24, 32], naming('positions 24 to 31', 'steps 5 to 6 cannot')), order('step 5 at position 32', 'step 7')],
    ],
    [
      'a gap at the start',
      [first.trained(1, TOTAL), END],
      [gap([0, 4], naming('step 0 cannot')), order('step 0', 'step 1')],
    ],
    [
      'a gap at the end',
      [first.trained(0, 17), END],
      [{ kind: 'unfinished', positions: [68, 80], text: naming('17 of 20', 'no early stop') }],
    ],
    [
      'a gap before a generation that has not trained',
      [first.trained(0, 5), second.began(5), resumed.began(8), resumed.ended(8, 'stopped')],
      [
        gap([20, 32], naming('steps 5 to 7 cannot')),
        { kind: 'unfinished', positions: [32, 80], text: naming('8 of 20') },
      ],
    ],
    [
      'a gap that no step is missing for',
      [first.trained(0, 5), first.trained(5, TOTAL, 1), END],
      [
        gap([20, 24], expect.not.stringMatching(/proven/) as string),
        { kind: 'foreign', positions: [80, 84], text: naming(80, 83) },
      ],
    ],
    [
      'positions that were trained twice or more, as one range',
      [first.trained(0, 6), first.trained(5, 6), first.trained(4, TOTAL), END],
      [
        { kind: 'duplicate', positions: [16, 24], text: naming(16, 23) },
        order('step 6 at position 16'),
        order('step 20 at position 20'),
      ],
    ],
    [
      'positions beyond the plan',
      [first.trained(0, TOTAL), first.trained(21, 22), END],
      [{ kind: 'foreign', positions: [84, 88], text: naming(84, 87) }, order('step 20', 'step 21')],
    ],
    [
      'nothing in records that are only out of order',
      [first.trained(9, TOTAL), first.trained(0, 9), first.trained(TOTAL, 21), END],
      [{ kind: 'foreign', positions: [80, 84], text: naming(80, 83) }],
    ],
  ])('finds %s', (_what, records, findings) => {
    expect(jobFindings(auditOf([first.began(0), ...records]))).toEqual(findings);
  });

  it.each([
    ['stopped', /was stopped: 7 of 20 steps were trained$/],
    ['failed', /failed: 7 of 20 steps were trained$/],
    [null, /has not ended.*7 of 20 steps.*steps 7 to 19 cannot be proven$/],
  ] as const)('says how far a run came whose end is %s, also if it might have stopped early', (how, text) => {
    const records = [first.began(0), first.trained(0, 7), ...(how === null ? [] : [first.ended(7, how)])];
    for (const own of [recipe, recipeOf(TOTAL, 'validation: { everySteps: 1, earlyStop: { patience: 2 } }')])
      expect(auditOf(records, own).findings).toEqual([{ kind: 'unfinished', positions: [28, 80], text: naming(text) }]);
  });

  it('proves no run that was stopped after its last step, and misses no position in it', () => {
    const { findings } = auditOf([first.began(0), first.trained(0, TOTAL), first.ended(TOTAL, 'stopped')]);
    expect(findings).toEqual([{ kind: 'unfinished', text: naming('20 of 20') }]);
  });

  it('counts the positions that were trained again, and not a skipped batch that was tried again', () => {
    const result = auditOf([
      ...[first.began(0), first.trained(0, 2), first.refused(2), first.refused(2, 1), first.trained(2, 4, 2)],
      ...[second.began(2, 1), second.abandoned([2, 4], [12, 24]), second.refused(2, 1), second.trained(2, 3, 2)],
      ...[resumed.began(2, 1), resumed.abandoned([2, 3], [12, 20]), resumed.refused(2, 1)],
      ...[resumed.trained(2, TOTAL, 2), resumed.ended(TOTAL, 'complete', { shift: 2 })],
    ]);
    expect(result).toMatchObject({ findings: [], steps: TOTAL, trainedPositions: 80, abandonedPositions: 20 });
    expect(result.refused).toEqual([first.refused(2), resumed.refused(2, 1)]);
  });

  it.each<[Range, string]>([
    [[5, 6], 'position 5 (epoch 0, batch 1)'],
    [[12, 16], 'positions 12 to 15 (epoch 1, batch 0)'],
    [[20, 28], 'positions 20 to 27 (epoch 1, batch 2 to epoch 2, batch 0)'],
  ])('names %j as %s', (positions, text) => {
    expect(describePositions(plan, positions)).toBe(text);
  });

  it('counts batches from where a resume with another batch size has put them', () => {
    const shifted = { ...plan, offsets: { steps: 0, samples: 6 } };
    expect(describePositions(shifted, [10, 14])).toBe('positions 10 to 13 (epoch 0, batch 1)');
  });
});

describe('the audit of a replaced image', () => {
  const complete = (by: typeof first, replaced: number) => by.ended(TOTAL, 'complete', { replaced });
  const foreign = (position: number) => ({
    kind: 'foreign',
    positions: [position, position + 1],
    text: naming(`position ${position}`, 'did not train'),
  });
  const REST = second.trained(5, TOTAL);

  it.each<[string, LedgerRecord[], number[], object[]]>([
    [
      'at either end of what its generation trained',
      [first.replaced(0), first.replaced(19), second.began(5), second.replaced(20), REST, complete(second, 3)],
      [0, 19, 20],
      [],
    ],
    [
      'in a batch that was lost with its generation',
      [first.replaced(20), second.began(5), second.replaced(20), REST, complete(second, 2)],
      [20],
      [],
    ],
    [
      'in a batch that a later generation lost',
      [
        first.replaced(20),
        second.began(5),
        second.trained(5, 6),
        resumed.began(6),
        resumed.trained(6, TOTAL),
        complete(resumed, 0),
      ],
      [],
      [],
    ],
    [
      'in the batch that a stopped run had loaded',
      [second.began(5), second.replaced(20), second.ended(5, 'stopped', { replaced: 1 })],
      [],
      [{ kind: 'unfinished' }],
    ],
    [
      'recorded twice',
      [first.replaced(3), first.replaced(3), first.trained(5, TOTAL), complete(first, 2)],
      [3, 3],
      [{ kind: 'duplicate', positions: [3, 4], text: naming('position 3', 'twice') }],
    ],
    [
      'after the end of a complete run',
      [first.trained(5, TOTAL), first.replaced(80), complete(first, 1)],
      [],
      [foreign(80)],
    ],
    [
      'before its generation began',
      [second.began(5), second.replaced(19), second.ended(5, 'stopped', { replaced: 1 })],
      [],
      [foreign(19), { kind: 'unfinished' }],
    ],
    [
      'before its run began',
      [resumed.began(5), resumed.replaced(19), resumed.ended(5, 'stopped', { replaced: 1 })],
      [],
      [foreign(19), { kind: 'unfinished' }],
    ],
    [
      'in a gap after its generation',
      [first.replaced(20), second.began(6), second.trained(6, TOTAL), complete(second, 1)],
      [],
      [{ kind: 'gap' }, { kind: 'order' }, foreign(20)],
    ],
  ])('%s', (_where, records, listed, findings) => {
    const result = auditOf([first.began(0), first.trained(0, 5), ...records]);
    expect(jobFindings(result)).toMatchObject(findings);
    expect(result.replaced.map(({ position }) => position)).toEqual(listed);
  });

  it('is held to the start of its own generation, and not of an earlier one with the same number', () => {
    const records = [
      first.began(0),
      first.trained(0, 5),
      resumed.began(5),
      resumed.replaced(19),
      resumed.trained(5, 6),
    ];
    const third = recordsOf(3, 1);
    const result = auditOf([
      ...records,
      third.began(4),
      third.abandoned([4, 6], [16, 24]),
      third.trained(4, TOTAL),
      complete(third, 0),
    ]);
    expect(result.findings).toEqual([foreign(19)]);
  });

  it('quotes its name without the control characters that would reach a terminal', () => {
    const image = { ...first.replaced(80), image: '\u001b[2J' };
    const { findings } = auditOf([first.began(0), first.trained(0, TOTAL), image, complete(first, 1)]);
    expect(findings).toMatchObject([{ text: naming('\\u001b[2J') }]);
  });
});

describe('the audit of the plan', () => {
  const whole = (used: PositionPlan) => [first.began(0, 0, used), first.trained(0, TOTAL), first.ended(TOTAL)];
  const withData = (data: object): Recipe => ({ ...recipe, data: { ...recipe.data, ...data } });
  const planTexts = ({ findings }: Audit) => findings.filter(({ kind }) => kind === 'plan').map(({ text }) => text);

  it.each([
    ['another seed', { ...recipe, seed: 7 }, naming('seed', 1, 7)],
    ['another sampler', withData({ sampler: 'shuffled' }), naming('sampler', '{"P":2,"K":2}')],
    ['another length', { ...recipe, maxSteps: TOTAL + 1 }, naming('totalSteps', 20, 21)],
  ])('finds a recipe with %s', (_what, own, text) => {
    expect(planTexts(auditOf(whole(plan), own))).toEqual([text]);
  });

  it.each([
    ['a P×K sampler', {}, true],
    ['a shuffled order', { sampler: 'shuffled' }, true],
    ['a second source', { more: [{ weight: 1 }] }, true],
    ['a source that is visited twice', { weight: 2 }, false],
    ['a second source that is visited twice', { more: [{}, { weight: 2 }] }, false],
    ['a sampler that visits every image', { sampler: { P: 2, K: 2, everyImage: true } }, false],
  ])('checks the length of an epoch only if it follows from the number of images: %s', (_what, data, isChecked) => {
    const own = withData(data);
    const { findings } = auditOf(whole({ ...planned(own), stepsPerEpoch: 5 }), own);
    expect(findings).toEqual(isChecked ? [{ kind: 'plan', text: naming('3 steps', 13, 'got 5') }] : []);
  });

  it.each<[string, Partial<PositionPlan>, string[]]>([
    ['the length', { totalSteps: 10 }, []],
    ['the name of the split', { unseenEvery: 9, unseenBy: 'folder' }, []],
    ['the seed', { seed: 7 }, [naming('seed', 'from 7 to 1', 'run 2', 'step 5')]],
    ['the data', { dataFingerprint: 'g' }, [naming('dataFingerprint', '"g"', '"f"')]],
    ['P at the same batch size', { sampler: { P: 1, K: 2 } }, [naming('sampler')]],
  ])('allows a resume only the changes that keep the order: %s', (_what, earlier, texts) => {
    const records = [first.began(0, 0, { ...plan, ...earlier }), first.trained(0, 5), resumed.began(5)];
    const { findings } = auditOf([...records, resumed.trained(5, TOTAL), resumed.ended(TOTAL)]);
    expect(findings).toEqual(texts.map((text) => ({ kind: 'plan', text })));
  });

  it.each([
    [
      { P: 2, K: 2 },
      { P: 3, K: 2 },
    ],
    ['shuffled', 'shuffled'],
    ['class-balanced', 'class-balanced'],
  ])('proves a job that is resumed with a larger batch, with skipped batches before and after: %j', (before, after) => {
    const job = new Job(withData({ sampler: before }));
    const small = job.begin(0, 0);
    small.account({ batches: 5, refused: [{ step: 4, batch: 4, loss: Number.NaN, gradientNorm: 1 }] });
    small.end('stopped');
    job.close();
    // Five batches of four end at position 20, where five batches of six would end at 30.
    const own = { ...withData({ sampler: after }), batch: { ...recipe.batch, global: 6 }, epochs: 4 };
    const larger = planOf(own, { ...plan, stepsPerEpoch: 2, offsets: { steps: -1, samples: -10 } });
    const large = job.begin(4, 5, { plan: larger });
    large.replaced([{ position: 37, image: 'a', replacement: 'b', reason: 'torn' }]);
    large.account({ batches: 11, refused: [{ step: 4, batch: 5, loss: 1, gradientNorm: Infinity }] });
    large.end('complete');
    expect(audit(job.close(), own)).toMatchObject({
      findings: [],
      steps: 9,
      trainedPositions: 4 * 4 + 5 * 6,
      refused: [{ positions: [16, 20] }, { positions: [20, 26], notFinite: ['gradient'] }],
      replaced: [{ position: 27 }],
    });
  });
});

describe('the audit of a damaged file', () => {
  const damaged = (records: readonly LedgerRecord[], own = recipe) =>
    audit(`${rechained([HEADER, ...records])}?\n`, own).findings;
  const STOPPED = [first.began(0), first.trained(0, 5), first.ended(5, 'stopped')];

  it('names the record, and does not take the last intact end for that of the job', () => {
    expect(damaged(STOPPED)).toMatchObject([
      { kind: 'damaged', text: naming('record 5', 'checksum') },
      { kind: 'unfinished', text: naming('damage', 'steps 5 to 19 cannot be proven') },
    ]);
  });

  it('holds the recipe to the order, but not to a length that a lost resume may have changed', () => {
    const findings = damaged(STOPPED, { ...recipe, seed: 7, maxSteps: 30 });
    expect(findings.filter(({ kind }) => kind === 'plan')).toMatchObject([{ text: naming('seed') }]);
  });

  it('says that no generation has begun if the damage comes first', () => {
    expect(damaged([])).toMatchObject([{ kind: 'damaged' }, { kind: 'unfinished' }]);
  });
});
