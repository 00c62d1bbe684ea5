import { backOffMs, within } from '@circlet/common/internal/waiting';
import type { CheckpointReference } from '@circlet/training';

/** Tracks the checkpoints that rank 0 writes while training continues: one at a time, with backoff after a failure. */
export interface BackgroundSaves {
  /**
   * Returns whether a checkpoint may start now. A required one waits for the previous write. A periodic one waits only
   * briefly, and is skipped if that write is still running or failed recently.
   */
  mayBegin(step: number, isRequired: boolean): Promise<boolean>;
  /**
   * Waits until the previous checkpoint is on the local disk, but not for its upload to object storage. The run's last
   * checkpoint waits only for this, because an upload can take longer than the grace period of a preemption.
   */
  untilOnDisk(): Promise<void>;
  /**
   * Registers a checkpoint whose write has started.
   *
   * @param isLast - Whether this is the last checkpoint of the run.
   * @param onDisk - Resolves when the checkpoint is in the run folder, which may be before its upload ends.
   * @param sharded - This is set if the head is sharded, because the write then depends on the process group.
   */
  begin(
    step: number,
    uploaded: Promise<CheckpointReference>,
    isLast: boolean,
    onDisk: Promise<void>,
    sharded?: ShardedWrite,
  ): void;
  /** Tells whether no checkpoint has been written for this long. The first call starts the clock if none has. */
  isOverdue(intervalMs: number): boolean;
  /** Waits until no write is running. Returns the error of the last write, or null if it succeeded. */
  settled(): Promise<Error | null>;
  /** The step of the checkpoint that is still fetching rows from the ranks, or null. */
  readonly fetchingStep: number | null;
  /**
   * Drops the running write if it still needs the process group, or this worker, after a short wait. The checkpoint is then
   * owed. One that must be kept goes on, and so does one that has more than `maxFraction` of its rows.
   */
  drop(needed: 'group' | 'worker', maxFraction?: number): Promise<void>;
  /** Waits until no write needs the process group. */
  untilFetched(): Promise<void>;
  /** Makes the next step save a checkpoint. */
  owe(): void;
  /** Tells whether a checkpoint is owed, and may begin now. */
  isOwed(): boolean;
  /** Another worker may become the writer, and adopts this, so that no change of workers puts off the next checkpoint. */
  backlog: Backlog;
  /** Whether training waits for a write, which may be that of an earlier generation. Only then is its progress the worker's. */
  isAwaited: boolean;
}

/** The write of a checkpoint with a sharded head. */
export interface ShardedWrite {
  /** `ended` resolves when the rows have arrived, or cannot arrive because of `failure`. */
  readonly rows: { readonly ended: Promise<void>; readonly failure: Error | null; readonly fraction: number };
  /** Whether no later checkpoint can replace this one, because it is the best or is kept for good. */
  readonly isIrreplaceable: boolean;
  cancel(): void;
}

interface Backlog {
  /** The time since the last write ended. */
  readonly idleMs: number;
  readonly isOwed: boolean;
  /** The number of checkpoints that were dropped since one was saved. */
  readonly numDropped: number;
}

export interface BackgroundSavesDependencies {
  readonly nowMs: () => number;
  /** A periodic checkpoint waits this long for the previous one. */
  readonly patienceMs: number;
  /** Is called when a checkpoint is verified. The next one waits for it, so it can delete old checkpoints. */
  readonly onSaved: (saved: CheckpointReference, seconds: number) => Promise<void>;
  /** Is called when a checkpoint was skipped, or, with `hasFailed`, could not be written. */
  readonly onMissed: (step: number, hasFailed: boolean, reason: string) => void;
}

/** The usual `patienceMs`. A small network finishes its write in this time, and a large one loses little by waiting. */
export const PATIENCE_MS = 1_000;
/** After a failure, periodic checkpoints pause this long. The pause doubles with each failure in a row. */
const FIRST_RETRY_MS = 5_000;
const LONGEST_RETRY_MS = 320_000;
/** After this many dropped checkpoints in a row, a leaver waits for the next one. Frequent leavers would otherwise prevent all. */
const MAX_DROPPED = 2;

interface Write {
  readonly step: number;
  readonly beganMs: number;
  readonly onDisk: Promise<void>;
  /** This resolves when the write and any upload have succeeded or failed, and that has been reported. */
  readonly ended: Promise<void>;
  readonly sharded: ShardedWrite | undefined;
  isFetching: boolean;
  isDropped: boolean;
}

export function backgroundSaves(dependencies: BackgroundSavesDependencies): BackgroundSaves {
  const { nowMs, patienceMs, onSaved, onMissed } = dependencies;
  let current: Write | null = null;
  let [isOwed, numDropped] = [false, 0];
  let failuresInRow = 0;
  let notBeforeMs = -Infinity;
  let failure: Error | null = null;
  let idleSinceMs: number | undefined;

  const recordFailure = ({ step, sharded }: Write, isLast: boolean, error: unknown): void => {
    failure = error instanceof Error ? error : new Error(String(error));
    const retryMs = backOffMs(failuresInRow++, FIRST_RETRY_MS, LONGEST_RETRY_MS);
    notBeforeMs = nowMs() + retryMs;
    let reason = failure.message;
    let next = `Training continues, and the first checkpoint that is due after ${retryMs / 1000} s is attempted`;
    // The disk is not at fault if the group has failed, so the next group saves without waiting until that is due.
    if (sharded?.rows.failure != null) {
      isOwed = true;
      const kind = sharded.isIrreplaceable ? ', which was to be kept,' : '';
      reason = `the checkpoint of step ${step}${kind} did not get all class weights: ${sharded.rows.failure.message}`;
      next = `The next workers save their own step, ${retryMs / 1000} s from now at the earliest`;
    }
    onMissed(step, /* hasFailed */ true, isLast ? reason : `${reason}. ${next}`);
  };
  return {
    isAwaited: false,
    async mayBegin(step, isRequired) {
      if (isRequired) await current?.ended;
      else if (current !== null) await within(current.ended, patienceMs, undefined);
      if (current !== null) {
        const seconds = ((nowMs() - current.beganMs) / 1000).toFixed(1);
        const reason =
          `the checkpoint of step ${step} was skipped, ` +
          `because that of step ${current.step} is still being written after ${seconds} s. ` +
          'Save less often (checkpoints.everySteps) or to a faster disk.';
        onMissed(step, /* hasFailed */ false, reason);
        return false;
      }
      return isRequired || nowMs() >= notBeforeMs;
    },
    async untilOnDisk() {
      if (current !== null) await Promise.race([current.onDisk, current.ended]);
    },
    begin(step, uploaded, isLast, onDisk, sharded) {
      const beganMs = nowMs();
      // Outcomes are reported in order, even when the previous checkpoint is still being uploaded.
      const inOrder = current === null ? uploaded : Promise.allSettled([current.ended, uploaded]).then(() => uploaded);
      const reported = inOrder.then(
        async (saved) => {
          [failuresInRow, numDropped] = [0, 0];
          notBeforeMs = -Infinity;
          failure = null;
          await onSaved(saved, (nowMs() - beganMs) / 1000);
        },
        (error: unknown) => {
          if (!write.isDropped) recordFailure(write, isLast, error);
        },
      );
      const ended = reported.finally(() => {
        // The run's last checkpoint may have replaced `current`.
        if (current === write) current = null;
        idleSinceMs = nowMs();
      });
      const write: Write = {
        step,
        beganMs,
        onDisk,
        ended,
        sharded,
        isFetching: sharded !== undefined,
        isDropped: false,
      };
      void sharded?.rows.ended.then(() => (write.isFetching = false));
      [current, isOwed] = [write, false];
    },
    get fetchingStep() {
      return current?.isFetching === true ? current.step : null;
    },
    untilFetched: async () => void (current?.isDropped === false && (await current.sharded?.rows.ended)),
    async drop(needed, maxFraction = 1) {
      const write = current;
      if (write?.sharded === undefined || write.isDropped) return;
      const { rows, isIrreplaceable, cancel } = write.sharded;
      if (isIrreplaceable || numDropped >= MAX_DROPPED) return;
      if ((await within(needed === 'group' ? rows.ended : write.ended, patienceMs, 'late')) !== 'late') return;
      if (rows.fraction > maxFraction) return;
      [write.isDropped, isOwed] = [true, true];
      numDropped++;
      cancel();
      const reason = `the checkpoint of step ${write.step} gives way to a later one, because the workers change or stop`;
      onMissed(write.step, /* hasFailed */ false, reason);
    },
    owe: () => void (isOwed = true),
    isOwed: () => isOwed && current === null && nowMs() >= notBeforeMs,
    get backlog() {
      return { idleMs: current === null ? nowMs() - (idleSinceMs ?? nowMs()) : 0, isOwed, numDropped };
    },
    set backlog(backlog) {
      idleSinceMs = nowMs() - backlog.idleMs;
      ({ isOwed, numDropped } = backlog);
    },
    isOverdue(intervalMs) {
      idleSinceMs ??= nowMs();
      return current === null && nowMs() >= Math.max(idleSinceMs + intervalMs, notBeforeMs);
    },
    async settled() {
      await current?.ended;
      return failure;
    },
  };
}
