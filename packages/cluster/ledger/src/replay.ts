import type { Finding } from './finding.ts';
import type { LedgerRecord, PositionPlan, Range, RecordOf } from './record.ts';
import { appendSpan, type BatchSpan, withoutPositions } from './batch-spans.ts';

/**
 * What the ledger, the log of trained samples, records about one generation. A generation is one set of workers, like a
 * rendezvous round of torchelastic. A position is a sample's index in the sampler's stream, counted across epochs.
 */
export interface GenerationHistory {
  /** This counts the job's starts from 1. Each resume begins a new run. */
  readonly run: number;
  readonly generation: number;
  /** The name of the run's folder. */
  readonly folder: string;
  readonly workers: number;
  /** The step and the position in the sample order at which the generation began. */
  readonly step: number;
  readonly position: number;
  /** The seed, sampler and batch size that determine the sample order. */
  readonly plan: PositionPlan;
  /** The step and position that follow its last batch. */
  endStep: number;
  endPosition: number;
  /** The positions that were rolled back when it began. */
  abandoned: Range | null;
  /** How the run ended. This is null if the coordinator crashed, or if another generation followed. */
  ended: RecordOf<'ended'>['how'] | null;
}

export interface History {
  readonly generations: readonly GenerationHistory[];
  /** The batches whose updates are in the weights, and the refused ones that were not retried, in ledger order. */
  readonly surviving: readonly BatchSpan[];
  /** The corrupt images in whose place another image was trained. */
  readonly replaced: readonly RecordOf<'replaced'>[];
  /** All batches refused for a non-finite loss or gradient, including those that were rolled back. */
  readonly refused: readonly RecordOf<'refused'>[];
  /** The records that are inconsistent with those before them. */
  readonly findings: readonly Finding[];
}

type MutableHistory = { -readonly [K in keyof History]: History[K] extends readonly (infer E)[] ? E[] : never };

/** Replays a ledger's records, and returns the batches that no resume from an older checkpoint has rolled back. */
export function replay(records: readonly LedgerRecord[]): History {
  const history: MutableHistory = { generations: [], surviving: [], replaced: [], refused: [], findings: [] };
  records.forEach((record, index) => {
    // Once a generation has begun and any rollback is applied, its start position can be checked.
    const previousKind = records[index - 1]?.kind;
    const isStartComplete = (previousKind === 'began' || previousKind === 'abandoned') && record.kind !== 'abandoned';
    const resumeProblem = isStartComplete ? checkResumePosition(history) : null;
    for (const problem of [resumeProblem, applyRecord(history, record)]) {
      if (problem === null) continue;
      const finding = { kind: problem.kind, text: `record ${index + 1} (${record.kind}): ${problem.text}` } as const;
      history.findings.push('positions' in record ? { ...finding, positions: record.positions } : finding);
    }
  });
  return history;
}

/** A record is out of `order`, or `foreign` if its samples do not belong to the generation that it names. */
type Problem = Pick<Finding, 'kind' | 'text'> | null;

/** Adds a record to `history`, and returns how it contradicts the earlier ones. So do the other `apply…` functions. */
function applyRecord(history: MutableHistory, record: LedgerRecord): Problem {
  if (record.kind === 'ledger') return null;
  const current = history.generations.at(-1);
  if (record.kind === 'began') return applyBegan(history, record);
  if (current === undefined) return orderProblem('expected a generation to begin first');
  if (record.run !== current.run || record.generation !== current.generation) {
    return { kind: 'foreign', text: `expected ${nameOf(current)}, got ${nameOf(record)}` };
  }
  if (current.ended !== null) return orderProblem(`${nameOf(current)} had ended`);
  switch (record.kind) {
    case 'refused':
      history.refused.push(record);
      return applyBatches(history, current, record);
    case 'trained':
      return applyBatches(history, current, record);
    case 'abandoned':
      return applyAbandoned(history, current, record);
    case 'replaced':
      history.replaced.push(record);
      return null;
    case 'ended':
      return applyEnded(history, current, record);
  }
}

/** Returns a problem if the latest generation does not start where the surviving batches end. */
function checkResumePosition({ generations, surviving }: MutableHistory): Problem {
  const latest = generations.at(-1);
  if (latest === undefined) return null;
  const end = surviving.reduce((last, { positions }) => Math.max(last, positions[1]), 0);
  if (end === latest.position) return null;
  return orderProblem(`${nameOf(latest)} resumed from position ${latest.position}, where the ledger reaches ${end}`);
}

function applyBegan(history: MutableHistory, record: RecordOf<'began'>): Problem {
  const current = history.generations.at(-1);
  const { kind: _, ...began } = record;
  const { step: endStep, position: endPosition } = record;
  history.generations.push({ ...began, endStep, endPosition, abandoned: null, ended: null });
  // Generations that failed to form leave no record, so numbers may be skipped.
  const isNextRun = record.run === (current?.run ?? 0) + 1;
  const isNextGeneration = record.run === current?.run && record.generation > current.generation;
  return isNextRun || (isNextGeneration && current.ended === null)
    ? null
    : orderProblem(`${nameOf(record)} cannot follow ${current === undefined ? 'nothing' : nameOf(current)}`);
}

function applyBatches(
  history: MutableHistory,
  current: GenerationHistory,
  record: RecordOf<'trained'> | RecordOf<'refused'>,
): Problem {
  const { kind, run, generation, positions } = record;
  // A refused batch uses up its positions, but does not advance the step, so its range [begin, end) is empty.
  const steps: Range = record.kind === 'trained' ? record.steps : [record.step, record.step];
  const { endStep, endPosition } = current;
  appendSpan(history.surviving, { kind, run, generation, positions, steps });
  [current.endStep, current.endPosition] = [steps[1], positions[1]];
  if (steps[0] !== endStep || positions[0] !== endPosition) {
    return orderProblem(
      `expected step ${endStep} at position ${endPosition}, got step ${steps[0]} at position ${positions[0]}`,
    );
  }
  const numBatches = kind === 'trained' ? steps[1] - steps[0] : 1;
  const numPositions = numBatches * current.plan.globalBatch;
  if (positions[1] - positions[0] === numPositions) return null;
  const text = `expected ${numPositions} positions, ${current.plan.globalBatch} a batch, got ${positions[1] - positions[0]}`;
  return { kind: 'foreign', text };
}

/** Applies a rollback. It must precede its generation's first batch, and name the steps that its positions had. */
function applyAbandoned(history: MutableHistory, current: GenerationHistory, record: RecordOf<'abandoned'>): Problem {
  const { positions, steps } = record;
  const { remaining, removed } = withoutPositions(history.surviving, positions);
  const hasJustBegun = current.abandoned === null && current.endPosition === current.position;
  history.surviving = remaining;
  current.abandoned = positions;
  const numRemoved = removed.reduce((sum, span) => sum + (span.positions[1] - span.positions[0]), 0);
  if (numRemoved < positions[1] - positions[0]) {
    return { kind: 'foreign', text: 'some of these positions had not been trained' };
  }
  if (!hasJustBegun || positions[0] !== current.position) {
    return orderProblem(`expected right after its generation began, from position ${current.position} on`);
  }
  // A spread would overflow the stack for a file with very many spans.
  const firstStep = removed.reduce((first, span) => Math.min(first, span.steps[0]), Infinity);
  const endStep = removed.reduce((last, span) => Math.max(last, span.steps[1]), 0);
  return steps[0] === firstStep && steps[1] === endStep
    ? null
    : orderProblem(`expected steps ${firstStep} to ${endStep} at these positions, got ${steps[0]} to ${steps[1]}`);
}

function applyEnded({ replaced }: MutableHistory, current: GenerationHistory, record: RecordOf<'ended'>): Problem {
  current.ended = record.how;
  const numReplaced = replaced.filter(({ run }) => run === record.run).length;
  if (record.step !== current.endStep || record.position !== current.endPosition) {
    const expectedEnd = `step ${current.endStep} at position ${current.endPosition}`;
    return orderProblem(
      `expected to end before ${expectedEnd}, got step ${record.step} at position ${record.position}`,
    );
  }
  return record.replaced === numReplaced
    ? null
    : orderProblem(`expected ${record.replaced} replaced images in run ${record.run}, got ${numReplaced}`);
}

function nameOf({ run, generation }: { readonly run: number; readonly generation: number }): string {
  return `generation ${generation} of run ${run}`;
}

function orderProblem(text: string): Problem {
  return { kind: 'order', text };
}
