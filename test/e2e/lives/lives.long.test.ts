// CIRCLET_TEST_CHAINS sets the number of generated chains, and CIRCLET_TEST_SEED draws other ones.
import { cpSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { applyOverrides, parseWrittenRecipe } from '@circlet/recipe';
import * as fc from 'fast-check';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { auditOf } from '../support/audit.ts';
import { writeImageFolder } from '../support/images.ts';
import { type Place, temporaryPlace } from '../support/place.ts';
import { type Chain, chains, RECIPE, STARTS } from './chains.ts';
import { begin, type Life, newLife, resume } from './life.ts';
import { expectRightCheckpoints, expectRightModel, type Report, reportIn } from './models.ts';

const NUM_CHAINS = Number(process.env['CIRCLET_TEST_CHAINS'] ?? 6);

// Each first run is trained once here, and copied for its chains.
const shared = temporaryPlace();
const WEIGHTS = join(shared.path, 'weights.safetensors');
const firstRuns = new Map<Chain['start'], Life>();
afterAll(() => shared[Symbol.dispose]());

async function firstRun(start: Chain['start']): Promise<Life> {
  if (!firstRuns.has(start)) {
    const life = newLife();
    await begin(shared, life, ['--recipe=tiny.yaml', '--data=photos', '--workers=1', ...STARTS[start]]);
    // No path that the run has stored may lead back here.
    renameSync(join(shared.path, life.run), join(shared.path, start));
    if (start === 'whitened') cpSync(join(shared.path, 'ema/checkpoints/step-000002/model.safetensors'), WEIGHTS);
    firstRuns.set(start, life);
  }
  return structuredClone(firstRuns.get(start) as Life);
}

beforeAll(async () => {
  writeImageFolder(join(shared.path, 'photos'), { classes: 16, imagesPerClass: 6 });
  writeFileSync(join(shared.path, 'tiny.yaml'), RECIPE);
  await firstRun('ema');
  cpSync(join(shared.path, 'ema/model.safetensors'), WEIGHTS);
});

/** The ledger has the samples and epochs that the report states, and the audit fails only after a warning. */
async function expectRightCounts(place: Place, life: Life, report: Report): Promise<void> {
  const audit = await auditOf(place, life.run);
  life.story.push(JSON.stringify(audit.findings));
  const numSamples = life.batches.reduce((sum, size) => sum + size, 0);
  expect([report.steps, audit.steps], 'the steps').toEqual([life.batches.length, life.batches.length]);
  expect(audit.trainedPositions, 'the samples').toBe(numSamples);
  // A step's share of an epoch is that of the last generation that began at or before it.
  const shares = life.batches.map(
    (_, step) => 1 / (audit.generations.findLast((each) => each.step <= step)?.plan.stepsPerEpoch ?? NaN),
  );
  const epochs = shares.reduce((sum, share) => sum + share, 0);
  // A resume with another length of the epoch rounds its position down to a whole batch.
  const lengths = audit.generations.map(({ plan }) => plan.stepsPerEpoch);
  const slack = lengths.slice(1).reduce((sum, length, at) => sum + (length === lengths[at] ? 0 : 1.5 / length), 1e-9);
  expect(Math.abs(report.epochs - epochs), 'the epochs').toBeLessThan(slack);
  if (!life.isAuditForetold)
    expect(
      audit.kinds.filter((kind) => life.ending === 'complete' || kind !== 'unfinished'),
      'audit fails only after a warning',
    ).toEqual([]);
}

async function live({ start, legs }: Chain): Promise<void> {
  using place = temporaryPlace();
  const life = await firstRun(start);
  cpSync(join(shared.path, start), join(place.path, life.run), { recursive: true });
  try {
    for (const leg of legs) {
      await resume(place, life, leg);
      await expectRightCheckpoints(place, life, leg);
      await expectRightModel(place, life);
    }
    const report = life.ending === 'complete' || life.ending === 'stopped' ? reportIn(place, life.run) : null;
    if (report !== null) await expectRightCounts(place, life, report);
  } catch (error) {
    console.error([JSON.stringify({ start, legs }), ...life.story].join('\n'));
    throw error;
  }
}

const FREEZE = ['optimizer.rateFactors', '[{ layer: layer1, factor: 0 }, { layer: layer2, factor: 0 }]'] as const;

it.each<[string, Chain]>([
  [
    'freezes layers that the best EMA covers, and is stopped before a step is applied',
    { start: 'ema', legs: [{ changes: [FREEZE], ending: 'stop while not finite' }, { spoils: true }] },
  ],
  [
    'is stopped before it beats its first model',
    { start: 'whitened', legs: [{ spoils: true, ending: 'stop' }, { steps: 0 }] },
  ],
  ['is given another normalization', { start: 'ema', legs: [{ changes: [['data.normalization.mean', '[100]']] }] }],
  [
    'is stopped after its best step, and outlives the folder of that step',
    {
      start: 'ema',
      legs: [
        { spoils: true, ending: 'stop' },
        { spoils: true, deletesEarlier: true },
      ],
    },
  ],
  [
    'draws another sample of the validation images',
    { start: 'sampled', legs: [{ changes: [['validation.sampleSeed', '3']], spoils: true }] },
  ],
  ['halves its batch with its workers', { start: 'classes', legs: [{ changes: [['batch.global', '4']] }] }],
  [
    'is given another split, and outlives the run that it then starts from',
    { start: 'whitened', legs: [{ changes: [['data.unseenEvery', '4']] }, { deletesEarlier: true }] },
  ],
  ['goes back in its own folder', { start: 'ema', legs: [{ from: 'oldest', isInPlace: true }] }],
])('a run that %s', (_what, chain) => live(chain));

function isValid(key: string, value: string): boolean {
  const recipe = parseWrittenRecipe(RECIPE);
  const variants = [{}, { losses: '[{ kind: normface }]', 'data.sampler': 'shuffled', 'ema.decay': 0.9 }];
  return variants.some((variant) => {
    try {
      return applyOverrides(recipe, { ...variant, [key]: value }) !== undefined;
    } catch {
      return false;
    }
  });
}

it.each((await fc.sample(chains(isValid), { numRuns: NUM_CHAINS })).map((chain) => [chain]))(
  'generated chain %#',
  live,
);
