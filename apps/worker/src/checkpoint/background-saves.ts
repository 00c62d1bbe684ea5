import { backOffMs, within } from '@circlet/common/internal/waiting';
import type { ControlBodies } from '@circlet/protocol';
import type { CheckpointReference } from '@circlet/training';
import type { Gathering } from '@circlet/training/internal';
import type { WriterFacts } from '../loop/decide-saving.ts';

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
  /** This resolves when the write and any upload have succeeded or failed, and old checkpoints are removed. */
  readonly ended: Promise<unknown>;
  stage: 'writing' | 'uploading' | 'idle';
  /** Whether the coordinator has been told of its outcome. */
  isReported?: boolean;
  isLost: boolean;
  failure?: Error;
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
/** The coordinator's messages wake no wait, so a wait looks for them this often. */
const POLL_MS = 200;

/** Owns this rank's part in the checkpoint that is written while training continues. It outlives each generation. */
export class BackgroundSaves {
  /** This rank's copy of a sharded head for the latest checkpoint. */
  gathering: Gathering | null = null;
  readonly #dependencies: BackgroundSavesDependencies;
  /** The latest checkpoint, if this worker has begun it as rank 0. */
  #write: RunningWrite | null = null;
  /** The coordinator's word of a former rank 0 whose checkpoint a stop has given up. */
  #droppedFolder: ControlBodies['folderState'] | null = null;
  #wake = (): void => undefined;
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

  get stage(): WriterFacts['stage'] {
    if (this.gathering?.hasEnded === false) return 'fetching';
    const folder = this.#dependencies.folder();
    return folder.isBusy && folder !== this.#droppedFolder ? 'former' : (this.#write?.stage ?? 'idle');
  }

  /** The step of a checkpoint that needs only this worker to be finished, or 0. */
  get writingStep(): number {
    const write = this.#write;
    const isWhole = (this.gathering?.fraction ?? 1) === 1;
    return isWhole && write?.stage === 'writing' && !write.isReported ? write.step : 0;
  }

  /** Tells on rank 0 how the latest checkpoint is doing. `step` is undefined if there is none. */
  factsOf(step: number | undefined, waitedMs: number = 0): WriterFacts {
    const { nowMs, folder, patienceMs } = this.#dependencies;
    const { stage } = this;
    const usualMs = 1000 * (folder().saveSeconds ?? 0);
    const own = this.#write?.step === step ? this.#write : null;
    return {
      stage,
      mayBePastHalf: stage === 'former' ? waitedMs < usualMs / 2 : (this.gathering?.fraction ?? 1) > 0.5,
      hasWaited: waitedMs >= patienceMs,
      // Of another worker's checkpoint, only the coordinator can tell.
      isLost: own?.isLost ?? (step !== undefined && stage !== 'former' && step !== folder().savedStep),
      failure: own?.failure,
      isBackingOff: nowMs() < this.#notBeforeMs,
    };
  }

  /** Registers a checkpoint that has begun. Only rank 0 has a `write`, and only a sharded head a `gathering`. */
  begin(gathering: Gathering | null, write: Write | null): void {
    const formerSinceMs = this.#unsavedSinceMs;
    const previous = this.#write;
    void this.gathering?.end();
    this.gathering = gathering;
    this.#write = null;
    this.ageMs = 0;
    void gathering?.ended.then(() => this.#wake());
    if (write === null) return;
    const { nowMs, onSaved } = this.#dependencies;
    // Outcomes are reported in order, even when the previous checkpoint is still being uploaded.
    const inOrder = Promise.allSettled([previous?.ended, write.uploaded]).then(() => write.uploaded);
    const ended = inOrder
      .then((saved) => {
        running.isReported = true;
        this.#failuresInRow = 0;
        this.#notBeforeMs = -Infinity;
        return onSaved(saved, (nowMs() - running.beganMs) / 1000);
      })
      .catch((error: Error) => {
        this.#unsavedSinceMs = formerSinceMs;
        if (!running.isLost) this.#reportFailure(running, gathering?.failure ?? null, error);
      })
      .finally(() => enter('idle'));
    const running: RunningWrite = { ...write, beganMs: nowMs(), ended, stage: 'writing', isLost: false };
    const enter = (stage: RunningWrite['stage']): void => {
      running.stage = stage;
      this.#wake();
    };
    void write.onDisk.then(() => enter('uploading'));
    this.#write = running;
  }

  /** Waits until the latest checkpoint has reached its next stage, but only for a moment. */
  async nextChange(): Promise<void> {
    const fraction = this.gathering?.fraction;
    await within(new Promise<void>((resolve) => (this.#wake = resolve)), POLL_MS, undefined);
    if (this.stage === 'former' || this.gathering?.fraction !== fraction) this.#dependencies.onProgress();
  }

  /** Reports that the checkpoint of this step is left out, because the previous one takes too long. */
  skip(step: number): void {
    const { nowMs, onMissed } = this.#dependencies;
    const write = this.#write as RunningWrite;
    const cause =
      this.stage === 'former'
        ? 'the former rank 0 is still writing one'
        : `that of step ${write.step} is still being written after ${((nowMs() - write.beganMs) / 1000).toFixed(1)} s`;
    const advice = 'Save less often (checkpoints.everySteps) or to a faster disk.';
    onMissed(step, /* hasFailed */ false, `the checkpoint of step ${step} was skipped, because ${cause}. ${advice}`);
  }

  /** Gives up a checkpoint that lacks some of its rows, and frees this rank's copy. */
  drop(): void {
    if (this.stage !== 'fetching') return;
    void this.gathering?.end();
    const write = this.#write;
    if (write?.stage !== 'writing') return;
    write.isLost = true;
    write.cancel();
    const reason = `the checkpoint of step ${write.step} gives way to a later one, because the workers change or stop`;
    this.#dependencies.onMissed(write.step, /* hasFailed */ false, reason);
  }

  /** Also gives up the checkpoint of a former rank 0, which loses its permit to write when the next one begins. */
  dropForStop(): void {
    this.drop();
    this.#droppedFolder = this.#dependencies.folder();
  }

  /** Waits until this worker's checkpoint no longer needs it. The coordinator makes the copy in S3. */
  async delivered(): Promise<void> {
    await Promise.race([this.#write?.ended, this.#write?.onDisk]);
  }

  /** @param lackOfRows - Why the rows did not arrive. The disk is then not at fault, and the checkpoint counts as lost. */
  #reportFailure(write: RunningWrite, lackOfRows: Error | null, error: Error): void {
    const { step, isLast } = write;
    const { nowMs, onMissed } = this.#dependencies;
    const retryMs = backOffMs(this.#failuresInRow++, FIRST_RETRY_MS, LONGEST_RETRY_MS);
    this.#notBeforeMs = nowMs() + retryMs;
    write.isLost = lackOfRows !== null;
    write.failure = lackOfRows ?? error;
    let reason = write.failure.message;
    let next = `Training continues, and the first checkpoint that is due after ${retryMs / 1000} s is attempted`;
    if (write.isLost) {
      reason = `the checkpoint of step ${step} did not get all class weights: ${reason}`;
      next = `The next workers save their own step, ${retryMs / 1000} s from now at the earliest`;
    }
    onMissed(step, /* hasFailed */ true, isLast ? reason : `${reason}. ${next}`);
  }
}
