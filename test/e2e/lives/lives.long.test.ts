// CIRCLET_TEST_CHAINS sets the number of generated chains, and CIRCLET_TEST_SEED draws other ones.
import { cpSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { applyOverrides, parseWrittenRecipe } from '@circlet/recipe';
import fc from 'fast-check';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { auditOf } from '../support/audit.ts';
import { writeImageFolder } from '../support/images.ts';
import { type Place, temporaryPlace } from '../support/place.ts';
import { lastJson, run } from '../support/runs.ts';
import { type Chain, chains, RECIPE, STARTS } from './chains.ts';
import { begin, type Life, modelBits, newLife, recipeOf, resume } from './life.ts';

const NUM_CHAINS = Number(process.env['CIRCLET_TEST_CHAINS'] ?? 6);

// Each first run is trained once here, and copied for its chains.
const shared = temporaryPlace();
const firstRuns = new Map<Chain['start'], Life>();
afterAll(() => shared[Symbol.dispose]());

async function firstRun(start: Chain['start']): Promise<Life> {
  if (!firstRuns.has(start)) {
    const life = newLife();
    await begin(shared, life, ['--recipe=tiny.yaml', '--data=photos', '--workers=1', ...STARTS[start]]);
    // No path that the run has stored may lead back here.
    renameSync(join(shared.path, life.run), join(shared.path, start));
    firstRuns.set(start, life);
  }
  return structuredClone(firstRuns.get(start) as Life);
}

beforeAll(async () => {
  writeImageFolder(join(shared.path, 'photos'), { classes: 16, imagesPerClass: 6 });
  writeFileSync(join(shared.path, 'tiny.yaml'), RECIPE);
  await firstRun('ema');
  cpSync(join(shared.path, 'ema'), join(shared.path, 'weights'), { recursive: true });
});

interface Report {
  readonly steps: number;
  readonly epochs: number;
  readonly modelStep: number;
  readonly scores: Readonly<Record<string, number>> | null;
  readonly candidates?: unknown;
}

/** The saved model has the stated score, and is the best one that was validated, to the bit. */
async function expectRightModel(place: Place, life: Life, report: Report): Promise<void> {
  const { validation } = recipeOf(place, life.run);
  const { metric = 'recallAt1' } = validation;
  const stated = report.scores?.[metric];
  if (stated === undefined) return;
  // `evaluate` scores all images, and no sample of them.
  if (validation.maxImages?.test === undefined) {
    const evaluated = lastJson<Record<string, number>>(await run(place, ['evaluate', `--model=${life.run}`, '--json']));
    expect(evaluated[metric], 'evaluate gives the stated score').toBeCloseTo(stated, 4);
  }
  if (report.candidates !== undefined || !validation.bestCheckpoint) return;
  const chosen = life.validations.get(report.modelStep);
  const score = validation.classEvery === undefined ? stated : chosen?.scores[metric];
  if (report.modelStep < report.steps || chosen?.competes === true) {
    expect(score, 'the best model still has the score of its validation').toBeCloseTo(chosen?.scores[metric] ?? NaN, 4);
  }
  if (report.modelStep < report.steps) {
    const bits = modelBits(join(place.path, life.run, 'model.safetensors'));
    expect(bits, 'the best model has the bits that were validated').toBe(chosen?.bits);
  }
  const rivals = [...life.validations.values()].filter(({ competes }) => competes);
  const best = Math.max(...rivals.map(({ scores }) => scores[metric] ?? NaN));
  expect(score ?? Infinity, 'no comparable validation was better').toBeGreaterThan(best - 1e-4);
}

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
  if (!life.isAuditForetold) expect(audit.findings, 'audit fails only after a warning').toEqual([]);
}

async function live({ start, legs }: Chain): Promise<void> {
  using place = temporaryPlace();
  const life = await firstRun(start);
  cpSync(join(shared.path, start), join(place.path, life.run), { recursive: true });
  try {
    for (const leg of legs) await resume(place, life, leg === legs.at(-1) ? { ...leg, signal: null } : leg);
    const report = JSON.parse(readFileSync(join(place.path, life.run, 'report.json'), 'utf8')) as Report;
    await expectRightModel(place, life, report);
    await expectRightCounts(place, life, report);
  } catch (error) {
    console.error([JSON.stringify({ start, legs }), ...life.story].join('\n'));
    throw error;
  }
}

const FREEZE = ['optimizer.rateFactors', '[{ layer: layer1, factor: 0 }, { layer: layer2, factor: 0 }]'] as const;

it.each<[string, Chain]>([
  ['freezes layers that the best EMA covers', { start: 'ema', legs: [{ changes: [FREEZE], spoils: true }] }],
  [
    'outlives the folder of its best step',
    { start: 'ema', legs: [{ spoils: true }, { spoils: true, deletesEarlier: true }] },
  ],
  [
    'draws another sample of the validation images',
    { start: 'sampled', legs: [{ changes: [['seed', '3']], spoils: true }] },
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

it.each(fc.sample(chains(isValid), NUM_CHAINS).map((chain) => [chain]))('generated chain %#', live);
