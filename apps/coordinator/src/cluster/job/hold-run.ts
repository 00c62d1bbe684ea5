import { MODEL_WAIT_PHASE } from '@circlet/checkpoint/internal';
import { writesDone } from '@circlet/common/internal';
import { isS3Url, lockPrefix, type PrefixLock } from '@circlet/storage';
import { NodeFaultError, SupersededError } from '../../errors.ts';
import { makeRoomIn } from '../run-folder/make-room.ts';
import { seizeLock } from '../run-folder/run-lock.ts';
import { assembleJob } from './assemble-job.ts';
import type { Job, JobContext, JobEndpoints } from './job.ts';
import { removeWorkingCopy } from '../storage/working-copy.ts';
import { rememberEarlierFiles } from './run-files.ts';

/** A finished run keeps its model in memory while its folder is gone, until that has lasted this long. */
const MAX_GONE_MINUTES = 15;

/** A job's hold on its run. */
export interface RunHold {
  /** Undefined unless the run is kept in S3. */
  readonly prefixLock: PrefixLock | undefined;
  /** Returns the error with which another job has taken the run, or null. */
  readonly lostError: () => Error | null;
  /** Ends the job if it has nothing left to do but wait for a folder that does not return. */
  readonly tick: () => void;
  /** Puts back the files that this job has replaced in the folder of a run that it resumes. */
  readonly restoreEarlierFiles: ReturnType<typeof rememberEarlierFiles>;
}

/** Assembles the job, and locks its folder and its S3 prefix against other jobs until `run` has returned. */
export async function holdRun<Result>(
  context: JobContext,
  endpoints: JobEndpoints,
  run: (job: Job, hold: RunHold) => Promise<Result>,
): Promise<Result> {
  const { options, reporter, predecessor } = context;
  // After a failover only the uploads wait for the prefix's lock, because the workers need their coordinator at once.
  const url = options.runUrl ?? predecessor?.state.membership.settings.runUrl;
  const mount = url === undefined || isS3Url(url) ? null : url;
  await using inheritedLock =
    predecessor === null || url === undefined || mount !== null
      ? undefined
      : lockPrefix(url, (line) => reporter.note(line));
  const prefixLock = options.prefixLock ?? inheritedLock;
  // A job that was suspended since it took the lock would otherwise refuse the folder for its successor's files.
  const lostEarly = options.folderLock?.lostError();
  if (lostEarly != null) throw lostEarly;
  const roomIn = (folder: string): Disposable => makeRoomIn(folder, context.warn, options.recipe);
  using roomInPlace = options.runs.path === undefined ? null : roomIn(options.runs.path);
  const restoreEarlierFiles = rememberEarlierFiles(options, context.warn);
  await using job = assembleJob(context, endpoints, prefixLock);
  using _room = roomInPlace === null ? roomIn(job.directory.path) : null;
  using ownLock = options.folderLock == null || mount !== null ? seizeLock(job.directory.path) : null;
  using inheritedMountLock = predecessor !== null && mount !== null ? seizeLock(mount) : null;
  const folderLock = options.folderLock ?? inheritedMountLock ?? ownLock;
  void folderLock?.whenFailed.then(job.warn);
  // A job that takes the run has workers of its own.
  const loseRun = (error: Error): void => {
    job.workers?.kill();
    job.superseded(error);
  };
  folderLock?.whenLost.catch(loseRun);
  prefixLock?.whenLost.catch(() => loseRun(new SupersededError(`the job that locks ${job.mirror?.url}`)));
  let superseded: Error | null = null;
  job.whenSuperseded.catch((error: Error) => (superseded = error));
  const lostError = (): Error | null => superseded ?? folderLock?.lostError() ?? null;
  const tick = (): void => {
    if ((folderLock?.goneMs() ?? 0) < 60_000 * MAX_GONE_MINUTES) return;
    if (!job.live.workers().some(({ phase }) => phase === MODEL_WAIT_PHASE)) return;
    const text = `The model was not saved, because ${job.mirror?.url ?? job.directory.path} has been gone for ${MAX_GONE_MINUTES} minutes. Mount its disk, and resume the run.`;
    loseRun(new NodeFaultError(text));
  };
  const folder = job.directory.path;
  const result = await run(job, { prefixLock, lostError, tick, restoreEarlierFiles }).finally(() => writesDone(folder));
  if (mount !== null && job.mirror !== null) await removeWorkingCopy(folder, job.mirror);
  return result;
}
