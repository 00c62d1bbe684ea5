import { isDeepEqual } from '@circlet/common/internal/realms';
import { readable } from '@circlet/protocol';
import type { Recipe } from '@circlet/recipe';
import { coverageOf } from './coverage.ts';
import { describePositions, type Finding } from './finding.ts';
import type { StoredLedger } from './format.ts';
import { planOf } from './plan.ts';
import type { PositionPlan, Range, RecordOf } from './record.ts';
import { type GenerationHistory, type History, replay } from './replay.ts';
import type { BatchSpan } from './batch-spans.ts';

// An audit checks that each planned sample was trained exactly once. It reads the ledger, a job's log of training.
//
// - A position is a sample's index in the sampler's stream, counted across epochs.
// - A run is one start or resume of the job. A generation is one set of workers within a run.
// - A batch is refused if its loss or gradient is not finite. It uses up positions, but no step.
// - A batch is abandoned if a later generation resumes from older weights. All other batches survive.
//
// For example, generation 1 trains the positions [0, 96). Generation 2 resumes at 64, and trains [64, 128). Then the
// first [64, 96) is abandoned, and the surviving spans [0, 64) and [64, 128) cover a plan of 128 positions once.

export interface Audit {
  /** Whether each planned position, apart from refused batches, was trained exactly once. It implies no findings. */
  readonly isProven: boolean;
  readonly findings: readonly Finding[];
  /** This is null if no generation began. */
  readonly plan: PositionPlan | null;
  readonly generations: readonly GenerationHistory[];
  /** The number of steps whose updates are in the weights. */
  readonly steps: number;
  readonly trainedPositions: number;
  /** The number of samples in abandoned batches. */
  readonly abandonedPositions: number;
  /** The refused batches that survive. Each extends the plan by one batch. */
  readonly refused: readonly RecordOf<'refused'>[];
  /** The corrupt images in surviving batches, each with the image that was first trained instead. */
  readonly replaced: readonly RecordOf<'replaced'>[];
  /** The size of an incomplete last record, whose writer was killed. The audit ignores it. */
  readonly tornBytes: number;
}

/** The position up to which the plan must be covered, and a finding if training stopped short of the plan. */
interface ExpectedCoverage {
  readonly end: number;
  readonly findings: readonly Finding[];
}

/** Checks a ledger against the plan that follows from the recipe and the last generation's data. It does no I/O. */
export function auditLedger(recipe: Recipe, { records, damage, tornBytes }: StoredLedger): Audit {
  const history = replay(records);
  // Each surviving span is a stretch of consecutive batches, whose `steps` and `positions` are ranges [begin, end).
  const { generations, surviving } = history;
  const damageFindings: Finding[] =
    damage === null ? [] : [{ kind: 'damaged', text: `record ${damage.record}: ${damage.problem}` }];
  const last = generations.at(-1);
  const plan = last === undefined ? null : planOf(recipe, last.plan);
  const findings =
    plan === null
      ? [...damageFindings, { kind: 'unfinished' as const, text: 'no generation has begun to train' }]
      : [
          ...damageFindings,
          ...planFindings(plan, generations, damage === null),
          ...(canDeriveEpochLength(recipe) ? epochLengthFindings(plan) : []),
          ...history.findings,
          ...coverageFindings(recipe, plan, history, damage === null),
        ];
  return {
    isProven: findings.length === 0,
    // The texts quote names from the file, so they are escaped and truncated.
    findings: findings.map((finding) => ({ ...finding, text: readable(finding.text, 800) })),
    plan,
    generations,
    steps: surviving.reduce((sum, { steps }) => sum + steps[1] - steps[0], 0),
    trainedPositions: sizeOf(surviving.filter(({ kind }) => kind === 'trained').map(({ positions }) => positions)),
    abandonedPositions: sizeOf(generations.flatMap(({ abandoned }) => (abandoned === null ? [] : [abandoned]))),
    refused: history.refused.filter((batch) => isStillRefused(surviving, batch)),
    replaced: history.replaced.filter((image) => survivingSpanOf(surviving, image) !== undefined),
    tornBytes,
  };
}

/** A resume may change these without changing the order. It trains on the same images, whatever the split is called. */
const FREE_ON_RESUME: readonly string[] = ['totalSteps', 'offsets', 'unseenEvery', 'unseenBy'];

/** Checks that each generation kept the order and the data of the one before it, and that the last followed the recipe. */
function planFindings(plan: PositionPlan, generations: readonly GenerationHistory[], isFileIntact: boolean): Finding[] {
  const differences = (from: PositionPlan, to: PositionPlan): { name: string; old: string; next: string }[] =>
    (Object.keys(to) as (keyof PositionPlan)[])
      .filter((name) => !isDeepEqual(from[name], to[name]))
      .map((name) => ({ name, old: JSON.stringify(from[name]), next: JSON.stringify(to[name]) }));
  const changes = generations.slice(1).flatMap(({ run, generation, step, plan: used }, index) => {
    const { plan: before } = generations[index] as GenerationHistory;
    const expected = before.globalBatch === used.globalBatch ? before : withBatchOf(used, before);
    return differences(expected, used)
      .filter(({ name }) => !FREE_ON_RESUME.includes(name))
      .map(
        ({ name, old, next }) =>
          `${name} changed from ${old} to ${next} when generation ${generation} of run ${run} resumed at step ${step}`,
      );
  });
  const { run, generation, plan: last } = generations.at(-1) as GenerationHistory;
  // A damaged file may lack the final generation, whose length alone must match the recipe.
  const edits = differences(last, plan)
    .filter(({ name }) => isFileIntact || !FREE_ON_RESUME.includes(name))
    .map(
      ({ name, old, next }) =>
        `generation ${generation} of run ${run} trained with ${name} ${old}, but the recipe says ${next}`,
    );
  return [...changes, ...edits].map((text) => ({ kind: 'plan', text }));
}

/** Returns `plan` with the batch size of a later run, which has converted its position. */
function withBatchOf({ globalBatch, stepsPerEpoch }: PositionPlan, plan: PositionPlan): PositionPlan {
  const sampler =
    typeof plan.sampler === 'string' ? plan.sampler : { ...plan.sampler, P: globalBatch / plan.sampler.K };
  return { ...plan, globalBatch, stepsPerEpoch, sampler };
}

/** With weights or `everyImage`, the length depends on the sizes of the classes, which a ledger does not record. */
function canDeriveEpochLength({ data }: Recipe): boolean {
  const isWeighted = [data, ...(data.more ?? [])].some(({ weight = 1 }) => weight > 1);
  const visitsEveryImage = typeof data.sampler === 'object' && data.sampler.everyImage === true;
  return !isWeighted && !visitsEveryImage;
}

function epochLengthFindings({ numImages, globalBatch, stepsPerEpoch }: PositionPlan): Finding[] {
  const fullBatches = Math.max(1, Math.floor(numImages / globalBatch));
  if (stepsPerEpoch === fullBatches) return [];
  const text = `expected ${fullBatches} steps an epoch, ${numImages} images in whole batches of ${globalBatch}, got ${stepsPerEpoch}`;
  return [{ kind: 'plan', text }];
}

function coverageFindings(recipe: Recipe, plan: PositionPlan, history: History, isFileIntact: boolean): Finding[] {
  const { surviving, generations } = history;
  const refused = surviving.filter(({ kind }) => kind === 'refused').map(({ positions }) => positions);
  const expected = expectedCoverage(recipe, plan, generations.at(-1) as GenerationHistory, refused, isFileIntact);
  const covered = surviving.map(({ positions }) => positions);
  const { gaps, duplicates, beyond } = coverageOf(covered, expected.end);
  const findingsOf = (kind: Finding['kind'], ranges: readonly Range[], what: string): Finding[] =>
    ranges.map((positions) => ({ kind, positions, text: `${describePositions(plan, positions)} ${what}` }));
  return [
    ...gaps.flatMap((gap) =>
      findingsOf(
        'gap',
        [gap],
        `were trained by no surviving step that has a record${unproven(stepsOf(gap, plan, history))}`,
      ),
    ),
    ...findingsOf('duplicate', duplicates, 'were trained more than once'),
    // A `foreign` finding is about positions that do not belong to the plan, or to the generation that reports them.
    ...findingsOf('foreign', beyond, 'are not in the plan'),
    ...stepFindings(surviving),
    ...replacementFindings(plan, history),
    ...expected.findings,
  ];
}

/** Each refused batch extends the plan by one batch. An early stop ends the plan at the position that it reached. */
function expectedCoverage(
  recipe: Recipe,
  plan: PositionPlan,
  last: GenerationHistory,
  refused: readonly Range[],
  isFileIntact: boolean,
): ExpectedCoverage {
  // Batches of several sizes are counted from the last generation on. Those before it must cover all up to there.
  const from = plan.offsets === undefined ? { step: 0, position: 0 } : last;
  const numRefused = sizeOf(refused.filter(([begin]) => begin >= from.position));
  const end = from.position + (plan.totalSteps - from.step) * plan.globalBatch + numRefused;
  const { ended, endStep, endPosition } = last;
  if (ended === 'complete' && endStep >= plan.totalSteps) return { end, findings: [] };
  if (ended === 'complete' && recipe.validation.earlyStop !== null) return { end: endPosition, findings: [] };
  const why = isFileIntact ? describeEarlyEnd(ended) : 'the records after the damage cannot be trusted';
  const hasRecordedEnd = isFileIntact && ended !== null;
  const text = `${why}: ${endStep} of ${plan.totalSteps} steps were trained${hasRecordedEnd ? '' : ` by the ledger's account${unproven([endStep, plan.totalSteps])}`}`;
  const rest: Range = [endPosition, end];
  const hasRest = rest[0] < rest[1];
  return {
    end: Math.min(end, endPosition),
    findings: [hasRest ? { kind: 'unfinished', text, positions: rest } : { kind: 'unfinished', text }],
  };
}

/** Returns the steps that belong between the records on both sides of a gap. */
function stepsOf([begin, end]: Range, { totalSteps }: PositionPlan, { surviving, generations }: History): Range {
  const before = surviving.find(({ positions }) => positions[1] === begin);
  const after = surviving.find(({ positions }) => positions[0] === end);
  const resumed = generations.findLast(({ position }) => position === end);
  return [before?.steps[1] ?? 0, after?.steps[0] ?? resumed?.step ?? totalSteps];
}

function unproven([first, end]: Range): string {
  if (end <= first) return '';
  return `, so ${end === first + 1 ? `step ${first}` : `steps ${first} to ${end - 1}`} cannot be proven`;
}

function describeEarlyEnd(ended: GenerationHistory['ended']): string {
  if (ended === null)
    return 'the last run has not ended, or it crashed before recording its end (`circlet status` tells which)';
  if (ended === 'complete') return 'the last run says that it is complete, but the recipe has no early stop';
  return `the last run ${ended === 'stopped' ? 'was stopped' : 'failed'}`;
}

/** Checks that steps are consecutive in the order of their positions. The batch after a refused one takes its step. */
function stepFindings(surviving: readonly BatchSpan[]): Finding[] {
  const inOrder = surviving.toSorted((a, b) => a.positions[0] - b.positions[0]);
  return inOrder.flatMap(({ steps, positions }, index): Finding[] => {
    const expected = inOrder[index - 1]?.steps[1] ?? 0;
    if (steps[0] === expected) return [];
    return [{ kind: 'order', text: `expected step ${expected} at position ${positions[0]}, got step ${steps[0]}` }];
  });
}

/** Checks that each replacement of a corrupt image was recorded once, by a generation that trained its position. */
function replacementFindings(plan: PositionPlan, { replaced, generations, surviving }: History): Finding[] {
  const seen = new Set<string>();
  return replaced.flatMap((image): Finding[] => {
    const { run, generation, position } = image;
    const key = `${run} ${generation} ${position}`;
    const isTwice = seen.has(key);
    seen.add(key);
    const wasTrainedThere = survivingSpanOf(surviving, image) !== undefined || wasBatchLost(image, generations);
    if (wasTrainedThere && !isTwice) return [];
    const text = `${describePositions(plan, [position, position + 1])}: ${image.image} was replaced there ${isTwice ? 'twice' : 'by a generation that did not train it'}`;
    return [{ kind: isTwice ? 'duplicate' : 'foreign', text, positions: [position, position + 1] }];
  });
}

/** Whether a refused batch still counts, which it does unless a later generation tried it again. */
function isStillRefused(
  surviving: readonly BatchSpan[],
  { run, generation, positions: [begin, end] }: RecordOf<'refused'>,
): boolean {
  return surviving.some(
    (span) =>
      span.kind === 'refused' &&
      span.run === run &&
      span.generation === generation &&
      span.positions[0] <= begin &&
      end <= span.positions[1],
  );
}

/** Returns the surviving span that contains a replaced image. */
function survivingSpanOf(surviving: readonly BatchSpan[], image: RecordOf<'replaced'>): BatchSpan | undefined {
  const { run, generation, position } = image;
  return surviving.find(
    (span) =>
      span.run === run &&
      span.generation === generation &&
      span.positions[0] <= position &&
      position < span.positions[1],
  );
}

/** Whether an image's batch was lost: a later generation resumed before it, or the last run did not complete. */
function wasBatchLost(image: RecordOf<'replaced'>, generations: readonly GenerationHistory[]): boolean {
  const beganAtOrBeforeImage = ({ position: start }: GenerationHistory): boolean => start <= image.position;
  const own = generations.find(({ run, generation }) => run === image.run && generation === image.generation);
  if (own === undefined || !beganAtOrBeforeImage(own)) return false;
  const later = generations.slice(generations.indexOf(own) + 1);
  if (later.length === 0) return own.ended !== 'complete';
  return later.some(beganAtOrBeforeImage);
}

function sizeOf(ranges: readonly Range[]): number {
  return ranges.reduce((sum, [begin, end]) => sum + end - begin, 0);
}
