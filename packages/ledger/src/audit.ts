import { isDeepStrictEqual } from 'node:util';
import { readable } from '@circlet/protocol';
import type { Recipe } from '@circlet/recipe';
import { coverageOf } from './coverage.ts';
import { describePositions, type Finding } from './finding.ts';
import type { StoredLedger } from './format.ts';
import { planOf } from './plan.ts';
import type { PositionPlan, Range, RecordOf } from './record.ts';
import { type GenerationHistory, type History, replay } from './replay.ts';
import type { BatchSpan } from './batch-spans.ts';

/**
 * The result of an audit, which checks that each planned sample was trained exactly once. It reads the ledger, a job's
 * log of trained samples. A position is a sample's index in the sampler's stream, counted across epochs. A run is one
 * start or resume of the job. A generation is one set of workers within a run, like a rendezvous round of torchelastic.
 */
export interface Audit {
  /** Whether each planned position, apart from skipped batches, was trained exactly once. It implies no findings. */
  readonly isProven: boolean;
  readonly findings: readonly Finding[];
  /** This is null if no generation began. */
  readonly plan: PositionPlan | null;
  readonly generations: readonly GenerationHistory[];
  /** The number of steps whose updates are in the weights. */
  readonly steps: number;
  readonly trainedPositions: number;
  /** The number of samples in steps that were discarded in progress, as when a worker was lost. */
  readonly abandonedPositions: number;
  /** The batches that were skipped for a non-finite loss or gradient. Each extends the plan by one batch. */
  readonly refused: readonly RecordOf<'refused'>[];
  /** The corrupt images in steps that were not rolled back, each with the image that was trained instead. */
  readonly replaced: readonly RecordOf<'replaced'>[];
  /** The size of an incomplete last record, whose writer was killed. The audit ignores it. */
  readonly tornBytes: number;
}

/** The position up to which the plan must be covered, and a finding if training stopped short of the plan. */
interface ExpectedCoverage {
  readonly end: number;
  readonly findings: readonly Finding[];
}

/**
 * Checks a ledger against its plan. The recipe and the ledger's description of the data give the planned positions.
 * Each must be in exactly one surviving step, which is one that was not rolled back, or in a skipped batch. The
 * function does no I/O.
 */
export function auditLedger(recipe: Recipe, { records, damage, tornBytes }: StoredLedger): Audit {
  const history = replay(records);
  // Each surviving span is a stretch of consecutive batches, whose `steps` and `positions` are ranges [begin, end).
  const { generations, surviving } = history;
  const damageFindings: Finding[] =
    damage === null ? [] : [{ kind: 'damaged', text: `record ${damage.record}: ${damage.problem}` }];
  const [first] = generations;
  const plan = first === undefined ? null : planOf(recipe, first.plan);
  const findings =
    plan === null
      ? [...damageFindings, { kind: 'unfinished' as const, text: 'no generation has begun to train' }]
      : [
          ...damageFindings,
          ...planFindings(plan, generations, damage === null),
          ...history.findings,
          ...coverageFindings(recipe, plan, history),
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
    refused: history.refused.filter((batch) => isStillSkipped(surviving, batch)),
    replaced: history.replaced.filter((image) => survivingSpanOf(surviving, image) !== undefined),
    tornBytes,
  };
}

/**
 * Checks that all runs used the same order of the same data. The number of steps may change from run to run.
 *
 * @param isIntact - Whether the file is undamaged. Only then does the list surely end with the job's last generation.
 */
function planFindings(plan: PositionPlan, generations: readonly GenerationHistory[], isIntact: boolean): Finding[] {
  const findings = generations.flatMap(({ run, generation, plan: entry }, index): Finding[] => {
    const isLast = isIntact && index === generations.length - 1;
    return Object.entries(plan).flatMap(([name, expected]): Finding[] => {
      const got = entry[name as keyof PositionPlan];
      if (isDeepStrictEqual(got, expected) || (name === 'totalSteps' && !isLast)) return [];
      const text = `generation ${generation} of run ${run} trained with ${name} ${JSON.stringify(got)}, the recipe and its first run say ${JSON.stringify(expected)}`;
      return [{ kind: 'plan', text }];
    });
  });
  const { numImages, globalBatch, stepsPerEpoch } = plan;
  const fullBatches = Math.max(1, Math.floor(numImages / globalBatch));
  if (stepsPerEpoch === fullBatches) return findings;
  const text = `expected ${fullBatches} steps an epoch, ${numImages} images in whole batches of ${globalBatch}, got ${stepsPerEpoch}`;
  return [...findings, { kind: 'plan', text }];
}

function coverageFindings(recipe: Recipe, plan: PositionPlan, history: History): Finding[] {
  const { surviving, generations } = history;
  const skipped = surviving.filter(({ kind }) => kind === 'refused').map(({ positions }) => positions);
  const expected = expectedCoverage(recipe, plan, generations.at(-1) as GenerationHistory, sizeOf(skipped));
  const covered = surviving.map(({ positions }) => positions);
  const { gaps, duplicates, beyond } = coverageOf(covered, expected.end);
  const findingsOf = (kind: Finding['kind'], ranges: readonly Range[], what: string): Finding[] =>
    ranges.map((positions) => ({ kind, positions, text: `${describePositions(plan, positions)} ${what}` }));
  return [
    ...findingsOf('gap', gaps, 'were trained by no surviving step'),
    ...findingsOf('duplicate', duplicates, 'were trained more than once'),
    ...findingsOf('foreign', beyond, 'are not in the plan'),
    ...stepFindings(surviving),
    ...replacementFindings(plan, history),
    ...expected.findings,
  ];
}

/** Each skipped batch extends the plan by one batch. An early stop ends the plan at the position that it reached. */
function expectedCoverage(
  recipe: Recipe,
  plan: PositionPlan,
  last: GenerationHistory,
  numSkippedPositions: number,
): ExpectedCoverage {
  const end = plan.totalSteps * plan.globalBatch + numSkippedPositions;
  const { ended, endStep, endPosition } = last;
  if (ended === 'complete' && endStep >= plan.totalSteps) return { end, findings: [] };
  if (ended === 'complete' && recipe.validation.earlyStop !== null) return { end: endPosition, findings: [] };
  const text = `${describeEarlyEnd(ended)}: ${endStep} of ${plan.totalSteps} steps were trained`;
  const rest: Range = [endPosition, end];
  const hasRest = rest[0] < rest[1];
  return {
    end: Math.min(end, endPosition),
    findings: [hasRest ? { kind: 'unfinished', text, positions: rest } : { kind: 'unfinished', text }],
  };
}

function describeEarlyEnd(ended: GenerationHistory['ended']): string {
  if (ended === null) return 'the last run has not ended, or it crashed before recording its end';
  if (ended === 'complete') return 'the last run says that it is complete, but the recipe has no early stop';
  return `the last run ${ended === 'stopped' ? 'was stopped' : 'failed'}`;
}

/** Checks that steps are consecutive in the order of their positions. The batch after a skipped one takes its step. */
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
    const began = generations.find((entry) => entry.run === run && entry.generation === generation);
    // A replacement in a batch that was rolled back cannot be checked against a surviving step.
    const wasTrainedThere = survivingSpanOf(surviving, image) !== undefined || wasRolledBack(image, began, generations);
    if (wasTrainedThere && !isTwice) return [];
    const text = `${describePositions(plan, [position, position + 1])}: ${image.image} was replaced there ${isTwice ? 'twice' : 'by a generation that did not train it'}`;
    return [{ kind: isTwice ? 'duplicate' : 'foreign', text, positions: [position, position + 1] }];
  });
}

/** Whether a skipped batch still counts, which it does unless a later generation tried it again. */
function isStillSkipped(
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

/** Whether this position's work was lost: a later generation resumed before it, or the last run did not complete. */
function wasRolledBack(
  { position }: RecordOf<'replaced'>,
  entry: GenerationHistory | undefined,
  generations: readonly GenerationHistory[],
): boolean {
  if (entry === undefined || position < entry.position) return false;
  const later = generations.slice(generations.indexOf(entry) + 1);
  return later.some((next) => next.position <= position) || (later.length === 0 && entry.ended !== 'complete');
}

function sizeOf(ranges: readonly Range[]): number {
  return ranges.reduce((sum, [begin, end]) => sum + end - begin, 0);
}
