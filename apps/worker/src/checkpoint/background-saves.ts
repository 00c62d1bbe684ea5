import { setTimeout as sleep } from 'node:timers/promises';
import { backOffMs } from '@circlet/common/internal/waiting';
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
   */
  begin(step: number, uploaded: Promise<CheckpointReference>, isLast: boolean, onDisk: Promise<void>): void;
  /** Tells whether no checkpoint has been written for this long. The first call starts the clock if none has. */
  isOverdue(intervalMs: number): boolean;
  /** Waits until no write is running. Returns the error of the last write, or null if it succeeded. */
  settled(): Promise<Error | null>;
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

export function backgroundSaves(dependencies: BackgroundSavesDependencies): BackgroundSaves {
  const { nowMs, patienceMs, onSaved, onMissed } = dependencies;
  let current: {
    readonly step: number;
    readonly beganMs: number;
    readonly onDisk: Promise<void>;
    /** This resolves when the write and any upload have succeeded or failed, and that has been reported. */
    readonly ended: Promise<void>;
  } | null = null;
  let failuresInRow = 0;
  let notBeforeMs = -Infinity;
  let failure: Error | null = null;
  let idleSinceMs: number | undefined;

  const recordFailure = (step: number, isLast: boolean, error: unknown): void => {
    failure = error instanceof Error ? error : new Error(String(error));
    const retryMs = backOffMs(failuresInRow++, FIRST_RETRY_MS, LONGEST_RETRY_MS);
    notBeforeMs = nowMs() + retryMs;
    const next = `. Training continues, and the first checkpoint that is due after ${retryMs / 1000} s is attempted`;
    onMissed(step, /* hasFailed */ true, `${failure.message}${isLast ? '' : next}`);
  };
  return {
    async mayBegin(step, isRequired) {
      if (isRequired) await current?.ended;
      else if (current !== null) await waitAtMost(patienceMs, current.ended);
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
    begin(step, uploaded, isLast, onDisk) {
      const beganMs = nowMs();
      // Outcomes are reported in order, even when the previous checkpoint is still being uploaded.
      const inOrder = current === null ? uploaded : Promise.allSettled([current.ended, uploaded]).then(() => uploaded);
      const ended = inOrder.then(
        async (saved) => {
          failuresInRow = 0;
          notBeforeMs = -Infinity;
          failure = null;
          await onSaved(saved, (nowMs() - beganMs) / 1000);
        },
        (error: unknown) => recordFailure(step, isLast, error),
      );
      const clear = (): void => {
        // The run's last checkpoint may have replaced `current`. Each has its own `onDisk` promise, which serves as id.
        if (current?.onDisk === onDisk) current = null;
        idleSinceMs = nowMs();
      };
      current = { step, beganMs, onDisk, ended: ended.finally(clear) };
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

async function waitAtMost(patienceMs: number, ended: Promise<void>): Promise<void> {
  const waiting = new AbortController();
  const patience = sleep(patienceMs, undefined, { signal: waiting.signal }).catch(() => undefined);
  await Promise.race([ended, patience]);
  waiting.abort();
}
