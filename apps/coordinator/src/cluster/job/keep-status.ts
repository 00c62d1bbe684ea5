import { randomUUID } from 'node:crypto';
import { statSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { MODEL_WAIT_PHASE } from '@circlet/checkpoint/internal';
import { replaceFileSync, writeWhole } from '@circlet/common';
import { lacksRoom, writeFileSync } from '@circlet/common/internal/files';
import { numLeftOut } from '@circlet/protocol';
import { type PrefixLock, runBucket } from '@circlet/storage';
import { rateNow } from '../output/rate-meter.ts';
import { ifMeasured } from '../run-folder/step-time.ts';
import { STATUS_FILE, STOP_FILE } from '../run-folder/file-names.ts';
import { type JobStatus, parseStopRequest, readStatus, thisProcess } from '../run-folder/status-file.ts';
import { isInContact } from '../status/run-facts.ts';
import { countByHost } from '../telemetry/host-metrics.ts';
import { isWorking } from '../telemetry/run-state.ts';
import type { Job } from './job.ts';

const DISK_INTERVAL_MS = 1_000;
const BUCKET_INTERVAL_MS = 5_000;
/** An outage of S3 delays the coordinator's exit by at most this time. */
const LAST_UPLOAD_MS = 5_000;

/** Maps the evaluations that a status shows to their names there. The others are baselines. */
const SHOWN_SCORES: Readonly<Record<string, string>> = {
  validation: 'validation',
  verification: 'verification',
  unseen: 'held-out',
};

/** Writes a job's status file and watches its stop file. Disposing ends both, and leaves the last status in place. */
export interface StatusKeeper extends Disposable {
  /** Writes the first status, also to the run's bucket. @throws UsageError, StorageError */
  open(): Promise<void>;
  /** Writes how the job has ended. With `atOnce`, the file is written before this returns. */
  close(failure?: string, atOnce?: boolean): Promise<void>;
}

/**
 * @param lock - The lock of the run's bucket, which is confirmed before each upload.
 * @param onStop - It is called once, when a stop file names this job.
 */
export function statusKeeper(job: Job, lock: PrefixLock | undefined, onStop: (reason: string) => void): StatusKeeper {
  const { directory, mirror } = job;
  const overSsh = job.options.scheduled?.overSsh ?? null;
  // The Slurm script and the Kubernetes Job give all attempts of one submission the same id.
  const id = overSsh?.job ?? (process.env['CIRCLET_JOB_ID'] || randomUUID());
  const currentStatus = statusReader(job, id);
  const disposed = new AbortController();
  const bucket = mirror === null ? null : runBucket(mirror.url, disposed.signal, lock);
  let status = currentStatus();
  let [isOpen, isClosed, isStopped] = [false, false, false];
  let writing: Promise<unknown> = Promise.resolve();
  let uploading: Promise<unknown> = Promise.resolve();

  const text = (): string => `${JSON.stringify(status, null, 2)}\n`;
  const obey = (request: { readonly reason: string } | null): void => {
    if (request === null || isStopped || isClosed) return;
    isStopped = true;
    onStop(request.reason);
  };
  const tryWriting = (): void => writeEvenIfFull(join(directory.path, STATUS_FILE), text());
  const upload = async (): Promise<void> => await bucket?.write(STATUS_FILE, text());
  const onDisk = async (): Promise<void> => {
    obey(parseStopRequest(await readFile(join(directory.path, STOP_FILE), 'utf8').catch(() => null), id));
    if (isClosed) return;
    status = currentStatus();
    await writeWhole(join(directory.path, STATUS_FILE), text()).catch((error) => lacksRoom(error) && tryWriting());
    // A host that shuts down loses its connection to the launcher, which says nothing about the launcher.
    const { stopping, ended } = job.membership.state;
    if (overSsh !== null && !stopping && ended === null) job.metrics.run.hasLauncher(status.hasLauncher !== false);
  };
  const inBucket = async (): Promise<void> => {
    if (bucket === null) return;
    const hasStopFile = (await bucket.list(STOP_FILE)).some(({ name }) => name === STOP_FILE);
    if (hasStopFile) obey(parseStopRequest((await bucket.read(STOP_FILE)).toString('utf8'), id));
    await upload();
  };
  const repeat = async (intervalMs: number, action: () => Promise<unknown>): Promise<void> => {
    for (;;) {
      await sleep(intervalMs, undefined, { ref: false });
      if (isClosed) return;
      await action();
    }
  };
  return {
    async open() {
      directory.write(STATUS_FILE, text());
      isOpen = true;
      void repeat(DISK_INTERVAL_MS, () => (writing = onDisk()));
      if (bucket === null) return;
      // After a failover the workers must hear from their coordinator at once, and the lock may take a while.
      if (job.predecessor === null) await upload();
      void repeat(BUCKET_INTERVAL_MS, () => (uploading = inBucket().catch(() => undefined)));
    },
    async close(failure, atOnce = false) {
      if (!isOpen || isClosed) return;
      isClosed = true;
      // A status that is still on its way would replace the last one.
      if (!atOnce) await writing;
      status = currentStatus({ failure });
      tryWriting();
      if (bucket === null) return;
      const uploaded = uploading.then(upload).catch(() => undefined);
      await Promise.race([uploaded, sleep(LAST_UPLOAD_MS, undefined, { ref: false })]);
    },
    [Symbol.dispose]() {
      isClosed = true;
      disposed.abort();
    },
  };
}

/** Replaces a file, or else writes into its existing blocks, which is not atomic but works on a full disk. It never throws. */
function writeEvenIfFull(file: string, json: string): void {
  try {
    replaceFileSync(file, (partial) => writeFileSync(partial, json));
  } catch {
    try {
      writeFileSync(file, json.padEnd(statSync(file).size), { flag: 'r+' });
    } catch {
      // The disk is gone, or needs new blocks for every write. `circlet status` then finds the run's lock, and says so.
    }
  }
}

/** Returns a function that describes the job as it is now. `end` is passed once the job has written all its files. */
function statusReader(job: Job, id: string): (end?: { readonly failure: string | undefined }) => JobStatus {
  const { options, observer, membership, metrics, directory } = job;
  const coordinator = thisProcess();
  const launcher = options.scheduled?.overSsh?.launcher ?? null;
  const startedAt = new Date().toISOString();
  // Until this job has figures of its own, those of the job that it continues are the latest.
  const earlier = readStatus(job.predecessor === null ? (options.resumedRun ?? directory.path) : directory.path);
  const scores = new Map(earlier?.scores.map((score) => [score.on, score]));
  const hostNames = new Set(membership.state.settings.absentWorkers);
  return (end) => {
    const { members, ended, stopping, cause, hasTrained, step, settings } = membership.state;
    const { shape, last, evaluations } = observer.observed;
    for (const evaluation of Object.values(evaluations)) {
      const on = SHOWN_SCORES[evaluation.what];
      const values = Object.fromEntries(evaluation.scores.map(({ name, value }) => [name, value]));
      const leftOutQueries = numLeftOut(evaluation.conventions);
      if (on !== undefined) scores.set(on, { on, step: evaluation.step, values, leftOutQueries });
    }
    for (const member of members) hostNames.add(member.join.host);
    const numWorkers = countByHost(membership.state, (member) => isWorking(membership.state, member));
    const rate = observer.rate && rateNow(observer.rate, options.recipe.batch.global, job.stepTime.openSeconds);
    const phase = end?.failure === undefined ? metrics.run.state() : 'failed';
    const stopReason = ended?.outcome.kind === 'cancelled' ? ended.reason : stopping ? cause : null;
    const isModelWaiting = job.live.workers().some((worker) => worker.phase === MODEL_WAIT_PHASE);
    return {
      job: id,
      phase: ended !== null && end === undefined ? 'finishing' : phase,
      reason: end?.failure ?? stopReason,
      mayBeRequeued: launcher === null && options.scheduled?.stop.signal.aborted === true && !job.stop.isAsked,
      isAskedToStop: job.stop.isAsked,
      coordinator,
      launcher,
      hasLauncher: launcher && isInContact(launcher),
      startedAt,
      updatedAt: new Date().toISOString(),
      step: hasTrained ? step : null,
      totalSteps: shape?.totalSteps ?? earlier?.totalSteps ?? null,
      loss: last?.loss ?? null,
      imagesPerSecond: rate?.imagesPerSecond ?? null,
      secondsLeft: rate?.remainingSeconds ?? null,
      recentImagesPerSecond: rate?.recentImagesPerSecond ?? null,
      recentSecondsLeft: rate?.recentSecondsLeft ?? null,
      stepTime: ended === null ? job.stepTime.recent : ifMeasured(job.history.work.stepTime),
      stepTimeSpan: ended === null ? 'recent' : 'all jobs',
      scores: [...scores.values()],
      hosts: [...hostNames].sort().map((name) => ({ name, workers: numWorkers.get(name) ?? 0 })),
      workers: metrics.run.workers(),
      saveFailure: isModelWaiting ? 'the model cannot be written, and the log says why' : observer.saveFailure,
      dashboard: `${job.origin}/`,
      folder: directory.path,
      url: settings.runUrl ?? null,
      resumeCommand: settings.resumeCommand ?? null,
    };
  };
}
