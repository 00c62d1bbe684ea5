import type { ControlBodies } from '@circlet/protocol';
import { encodeRecord, NO_CHAIN, type StoredLedger } from './format.ts';
import type { LedgerStore } from './ledger-file.ts';
import { batchAt, positionOfBatch } from './plan.ts';
import {
  LEDGER_FORMAT,
  type LedgerRecord,
  notFiniteOf,
  type PositionPlan,
  type Range,
  type RecordOf,
} from './record.ts';
import { type GenerationHistory, type History, replay } from './replay.ts';
import { abandonedBy, appendSpan, mergeSpans, type BatchSpan, withoutPositions } from './batch-spans.ts';

/**
 * Writes the ledger, the log of a job's trained samples, from the workers' reports. Consecutive steps share a record. A
 * position is a sample's index in the sampler's stream, counted across epochs.
 */
export interface LedgerKeeper {
  /** Records that a generation starts to train. Later reports belong to it. Repeats are ignored. */
  begin(beginning: Beginning): void;
  /** Records an applied step, and ignores further reports of it. `batch` is the index of its batch in the stream. */
  trained(step: Pick<ControlBodies['progress'], 'step' | 'batch'>): void;
  /** Records a batch that was skipped because its loss or gradient was not finite. */
  refused(step: Pick<ControlBodies['batchRefused'], 'step' | 'batch' | 'loss' | 'gradientNorm'>): void;
  /** Records the first replacement of each corrupt image. If a rollback undoes that, the next one is recorded. */
  replaced(images: ControlBodies['imagesReplaced']['images']): void;
  /** Records the missing steps up to a worker's count of `batches`. Their reports were lost with a failed rank. */
  account(report: Pick<ControlBodies['available'], 'batches' | 'refused'>): void;
  /** Writes buffered steps that are older than ten minutes. Call it periodically. */
  tick(): void;
  /** Writes all buffered steps, and syncs the file to disk. */
  record(): void;
  /** Records the end of the run, unless no generation began. */
  end(how: RecordOf<'ended'>['how']): void;
}

export interface Beginning {
  readonly folder: string;
  readonly workers: number;
  readonly generation: number;
  readonly step: number;
  /** The number of batches that the job had drawn before this generation. `plan` describes the sampler's stream. */
  readonly batches: number;
  readonly plan: PositionPlan;
}

export interface LedgerKeeperDependencies {
  readonly store: LedgerStore;
  /** The ledger of the run that is resumed, or null. Its intact records are already in the store. */
  readonly previous: StoredLedger | null;
  /** Whether `previous` is from this same run, whose coordinator was killed. By default it is from an earlier one. */
  readonly isSameRun?: boolean;
  readonly nowMs: () => number;
  /** This progress callback gets the new position, and the number of steps that have just been rolled back. */
  readonly told?: (position: number, abandonedSteps: number) => void;
}

/**
 * Steps between checkpoints are buffered for at most this long. Correctness does not depend on it, because all steps
 * are written before each checkpoint, and later ones are lost with their workers.
 */
const MAX_BUFFER_MS = 600_000;
/** A decoder's error message is cut to this length. */
const REASON_CHARACTERS = 300;

interface ActiveGeneration {
  readonly generation: number;
  readonly plan: PositionPlan;
  step: number;
  position: number;
}

export function keepLedger(dependencies: LedgerKeeperDependencies): LedgerKeeper {
  const { store, previous, isSameRun = false, nowMs, told: onProgress = () => undefined } = dependencies;
  const history = replay(previous?.records ?? []);
  // These are the batches that no rollback has undone. A job has a new `run` number after each resume.
  const surviving = [...history.surviving];
  const last = history.generations.at(-1);
  const run = (last?.run ?? 0) + (isSameRun ? 0 : 1);
  // Each record's checksum includes the previous record's, which `chain` holds.
  let chain = previous?.chain ?? NO_CHAIN;
  let current: ActiveGeneration | null = isSameRun && last !== undefined ? resumeGeneration(last) : null;
  const replacedAt = firstReplacements(history);
  let buffered: { readonly span: BatchSpan; readonly sinceMs: number } | null = null;
  let numReplaced = history.replaced.filter((replaced) => replaced.run === run).length;

  const write = (record: LedgerRecord): void => {
    const encoded = encodeRecord(chain, record);
    chain = encoded.chain;
    store.append(encoded.line);
  };
  const flushSteps = (): void => {
    if (buffered === null) return;
    const { generation, steps, positions } = buffered.span;
    write({ kind: 'trained', run, generation, steps, positions });
    buffered = null;
  };

  const keeper: LedgerKeeper = {
    begin({ folder, workers, generation, step, batches, plan }) {
      if (current?.generation === generation) return;
      flushSteps();
      const position = positionOfBatch(plan, batches);
      if (chain === NO_CHAIN) write({ kind: 'ledger', format: LEDGER_FORMAT });
      write({ kind: 'began', run, generation, folder, workers, step, position, plan });
      // A generation that resumes from older weights rolls back all batches from its position on.
      const abandoned = abandonedBy(surviving, { run, generation, step, position });
      if (abandoned !== null) {
        write(abandoned);
        surviving.splice(0, surviving.length, ...withoutPositions(surviving, abandoned.positions).remaining);
      }
      forgetFrom(replacedAt, position);
      current = { generation, plan, step, position };
      const [firstLostStep, endOfLostSteps] = abandoned?.steps ?? [0, 0];
      onProgress(position, endOfLostSteps - firstLostStep);
    },
    trained({ step, batch }) {
      if (current === null) return;
      const begin = positionOfBatch(current.plan, batch);
      // Only rank 0 reports steps. One that it reports again is recorded once.
      if (begin < current.position) return;
      const steps: Range = [step, step + 1];
      const positions: Range = [begin, begin + current.plan.globalBatch];
      const next: BatchSpan = { kind: 'trained', run, generation: current.generation, steps, positions };
      // A step that directly follows the buffered ones extends their span. Any other starts a new record.
      const merged = buffered === null ? null : mergeSpans(buffered.span, next);
      if (merged === null) flushSteps();
      buffered = { span: merged ?? next, sinceMs: buffered?.sinceMs ?? nowMs() };
      appendSpan(surviving, next);
      [current.step, current.position] = [steps[1], positions[1]];
      onProgress(current.position, 0);
    },
    refused(refused) {
      const { step, batch } = refused;
      if (current === null || positionOfBatch(current.plan, batch) < current.position) return;
      flushSteps();
      const { generation, plan } = current;
      const positions: Range = [positionOfBatch(plan, batch), positionOfBatch(plan, batch + 1)];
      write({ kind: 'refused', run, generation, step, positions, notFinite: notFiniteOf(refused) });
      // A skipped batch uses up positions but no step, so its range of steps is empty.
      appendSpan(surviving, { kind: 'refused', run, generation, steps: [step, step], positions });
      current.position = positions[1];
      onProgress(current.position, 0);
    },
    replaced(images) {
      if (current === null) return;
      for (const { position: inPlan, image, replacement, reason } of images) {
        const position = positionOfBatch(current.plan, 0) + inPlan;
        if (replacedAt.has(image)) continue;
        replacedAt.set(image, position);
        const fields = { run, generation: current.generation, position, image, replacement };
        write({ kind: 'replaced', ...fields, reason: reason.slice(0, REASON_CHARACTERS) });
        numReplaced++;
      }
    },
    account({ batches, refused }) {
      if (current === null) return;
      for (let batch = batchAt(current.plan, current.position); batch < batches; batch++) {
        const { step } = current;
        const skippedBatch = refused.find((other) => other.batch === batch);
        if (skippedBatch !== undefined) keeper.refused({ ...skippedBatch, step });
        else keeper.trained({ step, batch });
      }
    },
    tick() {
      if (buffered !== null && nowMs() - buffered.sinceMs >= MAX_BUFFER_MS) flushSteps();
    },
    record() {
      flushSteps();
      store.sync();
    },
    end(how) {
      if (current === null) return;
      flushSteps();
      const { generation, step, position } = current;
      write({ kind: 'ended', run, generation, how, step, position, replaced: numReplaced });
      store.sync();
      current = null;
    },
  };
  return keeper;
}

/** Restores the active generation of a run whose coordinator was killed. Returns null if the run had ended. */
function resumeGeneration({
  ended,
  generation,
  plan,
  endStep,
  endPosition,
}: GenerationHistory): ActiveGeneration | null {
  return ended === null ? { generation, plan, step: endStep, position: endPosition } : null;
}

/** Returns the position of each image's first recorded replacement that no rollback has undone. */
function firstReplacements({ generations, replaced }: History): Map<string, number> {
  const replacedAt = new Map<string, number>();
  let next = 0;
  for (const { run, generation, position } of generations) {
    forgetFrom(replacedAt, position);
    for (
      let record = replaced[next];
      record?.run === run && record.generation === generation;
      record = replaced[++next]
    ) {
      if (!replacedAt.has(record.image)) replacedAt.set(record.image, record.position);
    }
  }
  return replacedAt;
}

function forgetFrom(replacedAt: Map<string, number>, firstPosition: number): void {
  for (const [image, position] of replacedAt) if (position >= firstPosition) replacedAt.delete(image);
}
