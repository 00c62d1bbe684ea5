import { backOffMs, within } from '@circlet/common/internal/waiting';
import type { ControlBodies } from '@circlet/protocol';
import type { CheckpointReference } from '@circlet/training';
import type { Gathering } from '@circlet/training/internal';

/** A checkpoint that rank 0 has begun to write. */
export interface Write {
  readonly step: number;
  /** Whether this is the last checkpoint of the run. */
  readonly isLast: boolean;
  /** Resolves when the checkpoint is in the run folder, which may be before its upload to object storage ends. */
  readonly onDisk: Promise<void>;
  readonly uploaded: Promise<CheckpointReference>;
  cancel(): void;
}

interface RunningWrite extends Write {
  readonly beganMs: number;
  /** This resolves when the write and any upload have succeeded or failed, and that has been reported. */
  readonly ended: Promise<unknown>;
  stage: 'writing' | 'dropped' | 'reported';
  isOnDisk: boolean;
}

export interface BackgroundSavesDependencies {
  readonly nowMs: () => number;
  /** A checkpoint that may be skipped or dropped is awaited this long. */
  readonly patienceMs: number;
  /** Returns what the coordinator has said of the checkpoints that other workers have written as rank 0. */
  readonly folder: () => ControlBodies['folderState'];
  /** Is called while this rank waits for one of them, or for rows that keep arriving. Neither is a hang. */
  readonly onProgress: () => void;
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
/** A wait looks this often whether it must give way. */
const POLL_MS = 200;

/** Owns this rank's part in the checkpoint that is written while training continues. It outlives each generation. */
export class BackgroundSaves {
  /** This rank's copy of a sharded head for the latest checkpoint. */
  gathering: Gathering | null = null;
  readonly #dependencies: BackgroundSavesDependencies;
  #write: RunningWrite | null = null;
  /** The step of the last checkpoint that was saved here, or that failed through the disk's fault. */
  #settledStep: number | null = null;
  #failure: Error | null = null;
  #failuresInRow = 0;
  #notBeforeMs = -Infinity;
  #unsavedSinceMs: number;

  constructor(dependencies: BackgroundSavesDependencies) {
    this.#dependencies = dependencies;
    this.#unsavedSinceMs = dependencies.nowMs();
  }

  /** The time since the step of the latest checkpoint that has not failed. All ranks keep it, as any may become rank 0. */
  get ageMs(): number {
    return this.#dependencies.nowMs() - this.#unsavedSinceMs;
  }

  set ageMs(ms: number) {
    this.#unsavedSinceMs = this.#dependencies.nowMs() - ms;
  }

  /** Whether a checkpoint still needs the other ranks' rows. */
  get isFetching(): boolean {
    return this.gathering?.hasEnded === false;
  }

  /** The step of a checkpoint that needs only this worker to be finished, or 0. */
  get writingStep(): number {
    const write = this.#write;
    const isWhole = (this.gathering?.fraction ?? 1) === 1;
    return isWhole && write?.stage === 'writing' && !write.isOnDisk ? write.step : 0;
  }

  /** Whether a periodic checkpoint may begin, because none is being written and none has failed recently. */
  get isReady(): boolean {
    return this.#hasReached('idle') && this.#dependencies.nowMs() >= this.#notBeforeMs;
  }

  /** Tells on rank 0 whether the latest checkpoint, of this step, has given way or was lost with a worker or a connection. */
  isLost(step: number): boolean {
    return this.mayBeLost(step) && step !== this.#dependencies.folder().savedStep;
  }

  /** Tells the same without the coordinator's word, which may be about an older checkpoint of that step. */
  mayBeLost(step: number): boolean {
    const isWriting = this.#write?.step === step && this.#write.stage !== 'dropped';
    return !isWriting && !this.#dependencies.folder().isBusy && step !== this.#settledStep;
  }

  /** Registers a checkpoint that has begun. Only rank 0 has a `write`, and only a sharded head a `gathering`. */
  begin(gathering: Gathering | null, write: Write | null): void {
    const formerSinceMs = this.#unsavedSinceMs;
    void this.gathering?.end();
    this.gathering = gathering;
    this.#settledStep = null;
    this.ageMs = 0;
    if (write === null) return;
    const { nowMs, onSaved } = this.#dependencies;
    // Outcomes are reported in order, even when the previous checkpoint is still being uploaded.
    const inOrder = Promise.allSettled([this.#write?.ended, write.uploaded]).then(() => write.uploaded);
    const reported = inOrder.then(
      (saved) => {
        running.stage = 'reported';
        this.#settledStep = write.step;
        this.#failure = null;
        this.#failuresInRow = 0;
        this.#notBeforeMs = -Infinity;
        return onSaved(saved, (nowMs() - running.beganMs) / 1000).catch((error: Error) => (this.#failure = error));
      },
      (error: unknown) => {
        this.#unsavedSinceMs = formerSinceMs;
        if (running.stage === 'dropped') return;
        running.stage = 'reported';
        this.#reportFailure(write, gathering?.failure ?? null, error);
      },
    );
    // The run's last checkpoint may have replaced this one.
    const ended = reported.finally(() => this.#write === running && (this.#write = null));
    const running: RunningWrite = { ...write, beganMs: nowMs(), ended, stage: 'writing', isOnDisk: false };
    void write.onDisk.then(() => (running.isOnDisk = true));
    this.#write = running;
  }

  /** Waits a moment for the previous write, and returns whether a periodic checkpoint may begin. */
  async mayBegin(step: number): Promise<boolean> {
    if (await this.waitBriefly('idle')) return this.isReady;
    const { nowMs, onMissed } = this.#dependencies;
    const write = this.#write;
    const cause =
      write === null
        ? 'the former rank 0 is still writing one'
        : `that of step ${write.step} is still being written after ${((nowMs() - write.beganMs) / 1000).toFixed(1)} s`;
    const advice = 'Save less often (checkpoints.everySteps) or to a faster disk.';
    onMissed(step, /* hasFailed */ false, `the checkpoint of step ${step} was skipped, because ${cause}. ${advice}`);
    return false;
  }

  /** Waits until the latest checkpoint has come so far. Returns false if `mustGiveWay` has ended the wait. */
  async waitUntil(goal: Goal, mustGiveWay: () => boolean, pollMs: number = POLL_MS): Promise<boolean> {
    while (!this.#hasReached(goal)) {
      if (mustGiveWay()) return false;
      const [write, fraction] = [this.#write, this.gathering?.fraction];
      const events = goal === 'fetched' ? [this.gathering?.ended] : [write?.ended];
      if (goal === 'on disk' && write?.isOnDisk === false) events.push(write.onDisk);
      await within(Promise.race(events.filter((event) => event !== undefined)), pollMs, undefined);
      if (this.#dependencies.folder().isBusy || this.gathering?.fraction !== fraction) this.#dependencies.onProgress();
    }
    return true;
  }

  /** Waits for `patienceMs` at most, and returns whether the latest checkpoint has come so far. */
  waitBriefly(goal: Goal): Promise<boolean> {
    let numWaits = 0;
    return this.waitUntil(goal, () => numWaits++ > 0, this.#dependencies.patienceMs);
  }

  /** Gives up a checkpoint that lacks some of its rows, and frees this rank's copy. */
  drop(): void {
    if (!this.isFetching) return;
    void this.gathering?.end();
    const write = this.#write;
    if (write?.stage !== 'writing') return;
    write.stage = 'dropped';
    write.cancel();
    const reason = `the checkpoint of step ${write.step} gives way to a later one, because the workers change or stop`;
    this.#dependencies.onMissed(write.step, /* hasFailed */ false, reason);
  }

  /** Waits until this worker writes no checkpoint. Returns the error of the last write, or null if it succeeded. */
  async settled(): Promise<Error | null> {
    await this.#write?.ended;
    return this.#failure;
  }

  /** Waits until this worker's checkpoint no longer needs it. The coordinator makes the copy in S3. */
  async delivered(): Promise<void> {
    await Promise.race([this.#write?.ended, this.#write?.onDisk]);
  }

  #hasReached(goal: Goal): boolean {
    if (goal === 'fetched') return !this.isFetching;
    const isDone = this.#write === null || (goal === 'on disk' && this.#write.isOnDisk);
    return isDone && !this.#dependencies.folder().isBusy;
  }

  /** @param lackOfRows - Why the rows did not arrive. The disk is then not at fault, and the checkpoint counts as lost. */
  #reportFailure({ step, isLast }: Write, lackOfRows: Error | null, error: unknown): void {
    const { nowMs, onMissed } = this.#dependencies;
    const retryMs = backOffMs(this.#failuresInRow++, FIRST_RETRY_MS, LONGEST_RETRY_MS);
    this.#notBeforeMs = nowMs() + retryMs;
    this.#failure = lackOfRows ?? (error instanceof Error ? error : new Error(String(error)));
    let reason = this.#failure.message;
    let next = `Training continues, and the first checkpoint that is due after ${retryMs / 1000} s is attempted`;
    if (lackOfRows === null) {
      this.#settledStep = step;
    } else {
      reason = `the checkpoint of step ${step} did not get all class weights: ${reason}`;
      next = `The next workers save their own step, ${retryMs / 1000} s from now at the earliest`;
    }
    onMissed(step, /* hasFailed */ true, isLast ? reason : `${reason}. ${next}`);
  }
}

/** A checkpoint has `fetched` its rows, is then `on disk`, and the folder is `idle` once any upload has ended too. */
type Goal = 'fetched' | 'on disk' | 'idle';
