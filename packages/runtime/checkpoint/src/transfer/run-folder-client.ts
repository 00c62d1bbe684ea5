import { mkdir, rmdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { guardFolder, systemErrorName } from '@circlet/common/internal/files';
import {
  checkpointFolder,
  checkpointName,
  type CheckpointReference,
  pruneCheckpoints,
  type RetentionOptions,
} from '../checkpoint-folder.ts';
import { type CheckpointState, decodeState } from '../checkpoint-state.ts';
import {
  CheckpointDamagedError,
  CheckpointError,
  CheckpointUnreadableError,
  CheckpointWriteError,
  RemoteCheckpointError,
} from '../errors.ts';
import { readCheckpointState } from '../read-checkpoint.ts';
import {
  abortable,
  downloadFile,
  type DownloadOptions,
  inPlace,
  intoStaging,
  type LocalCheckpoint,
  localCopy,
  randomId,
  readWhole,
  type RequestFields,
  type RequestFunction,
  sha256Of,
  stagingFolder,
  uploadFile,
} from './file-transfer.ts';
import {
  CHECKPOINT_FILES,
  type FileAnswer,
  type FileRequest,
  FIRST_MODEL_FILE,
  MODEL_FILE,
  PRETRAINED_FILE,
  probeName,
} from './messages.ts';
import { openTeacherFile } from './teacher-file.ts';
import { confirmPermit, permitPath } from './permit.ts';

/**
 * A worker's access to the run's output folder, which is on the host of the coordinator (the process that leads the
 * run). On a shared disk the worker reads and writes in place. Otherwise it writes into a temporary folder and uploads
 * from there, and it downloads the checkpoints that it reads.
 */
export interface RunFolder {
  /** The folder's path on the coordinator's host. */
  readonly path: string;
  /**
   * Makes this worker the folder's only writer. Until the result is disposed of, its writes there fail if it has been
   * replaced, and have old checkpoints removed if they lack room. The methods below claim the folder themselves.
   */
  claim(): Promise<Disposable>;
  /** Starts a checkpoint. From then on, another worker's `checkpointToResume` cancels it. */
  beginCheckpoint(step: number): Promise<CheckpointUpload>;
  /**
   * Stores one file of the run folder that is not part of a checkpoint.
   *
   * @param write - Writes the file at the path that it is given. It is always called.
   * @param signal - Cancels the upload.
   * @returns The file's path on the coordinator's host, or its URL if the run is kept in object storage.
   * @throws CheckpointWriteError if the upload fails; whatever `write` throws
   */
  saveFile(name: string, write: (path: string) => Promise<void>, signal?: AbortSignal): Promise<string>;
  /** Returns the file of the run's face detector. */
  readDetector(): Promise<Uint8Array>;
  /** Returns the distillation teacher's recipe and weights, which are downloaded unless this host has the same file. */
  openTeacher(sha256: string | undefined): Promise<LocalCheckpoint & { readonly recipe: string }>;
  /** Returns the run's copy of its pretrained weights, which may be missing. It is downloaded unless the disk is shared. */
  openPretrained(signal?: AbortSignal): Promise<LocalCheckpoint>;
  /** Keeps a copy of the run's present model as its first model, and returns the file's SHA-256. */
  copyFirstModel(log: Logger, signal?: AbortSignal): Promise<string>;
  /** Makes the first model the run's model again, without a download. Returns what `saveFile` does. @throws CheckpointError */
  restoreFirstModel(sha256: string, signal?: AbortSignal): Promise<string>;
  /** Lists the steps that have a checkpoint in the run folder, or in its copy in object storage. */
  checkpointSteps(): Promise<readonly number[]>;
  /** Removes old checkpoints. It follows this worker's checkpoint, and may fail once another worker writes. */
  prune(retention: RetentionOptions): Promise<void>;
  /**
   * Opens the newest intact checkpoint of the run, or else of the run that it resumed. Checkpoints that are still being written are
   * cancelled, because they hold steps that the run now abandons.
   *
   * @returns Null if training starts from the beginning.
   */
  checkpointToResume(log: Logger, options?: ResumeOptions): Promise<LocalCheckpoint | null>;
  /** Reads only state.json of a step's checkpoint. With `verifies`, the coordinator first hashes its files. @throws CheckpointError */
  checkpointState(step: number, verifies: boolean, signal?: AbortSignal): Promise<CheckpointState>;
  /** Opens the checkpoint of a step, from this run or one that it resumed. @throws CheckpointError */
  openCheckpoint(step: number, options?: DownloadOptions): Promise<LocalCheckpoint>;
  /**
   * Copies checkpoints of the resumed run into the run folder, unless it has them. The first step must be the newest, so
   * that a failure never leaves a folder that would resume from an older one.
   * @throws CheckpointError
   */
  adoptCheckpoints(steps: readonly number[], signal?: AbortSignal): Promise<void>;
}

interface ResumeOptions extends DownloadOptions {
  /** Skips the latest checkpoint's checksums. A caller who finds it damaged asks again without this option. */
  readonly trustsLatest?: boolean;
}

export interface CheckpointUpload {
  /** The folder of checkpoints that the worker writes into. */
  readonly directory: string;
  /**
   * Waits for the write, then moves the checkpoint into the run folder.
   *
   * @param onDisk - Is called before the upload to object storage, if the run is kept there.
   * @param signal - Cancels the upload.
   * @throws CheckpointWriteError
   */
  finish(
    written: Promise<CheckpointReference>,
    onDisk?: () => void,
    signal?: AbortSignal,
  ): Promise<CheckpointReference>;
  discard(): Promise<void>;
}

type Logger = (level: 'note' | 'warn', text: string) => void;

/**
 * Creates a worker's client for the run folder, where the coordinator keeps files.
 * @param path - The run folder's path on the coordinator's host.
 * @param send - Delivers a request to the coordinator's `RunFolderServer`, and returns its answer.
 */
export function runFolderClient(path: string, send: (request: FileRequest) => Promise<FileAnswer>): RunFolder {
  const checkpoints = checkpointFolder(path);
  const request: RequestFunction = async (operation, fields = {}) => {
    const answer = await send({ operation, ...fields });
    const { error = '', errorCode = '' } = answer;
    if (error === '') return answer;
    if (errorCode.startsWith('CIRCLET_CHECKPOINT_')) throw new RemoteCheckpointError(path, errorCode, error);
    const where = errorCode.startsWith('CIRCLET_') ? '' : "on the coordinator's host: ";
    throw Object.assign(new Error(`${where}${error}`), { code: errorCode });
  };
  // `isShared` means that this host sees the coordinator's disk. `url` is empty unless the run is in object storage.
  let detected: ReturnType<typeof detectStorage> | undefined;
  const storage = (): ReturnType<typeof detectStorage> => (detected ??= detectStorage(path, request));
  /** Has the coordinator copy a saved file to object storage, if the run is kept there. Returns the path or URL to show to the user. */
  const mirror = async (relativePath: string, fields: RequestFields, signal?: AbortSignal): Promise<string> => {
    const { url } = await storage();
    if (url === '') return join(path, relativePath);
    await abortable(request, signal)('mirror', fields).catch((error: unknown) => {
      signal?.throwIfAborted();
      throw new CheckpointWriteError(join(path, relativePath), error, 'mirror');
    });
    return `${url}/${relativePath}`;
  };
  const makeRoom = (): Promise<boolean> =>
    request('makeRoom').then(
      () => true,
      () => false,
    );
  let permit: Promise<string> = Promise.resolve('');
  const claim = async (isCheckpoint = false): Promise<Disposable> => {
    const { isShared } = await storage();
    // Claims take turns, because a second permit would revoke the one with which a checkpoint is being written.
    const claimed = (permit = permit
      .then((held) => confirmPermit(held).then(() => held))
      .catch(async () => {
        const upload = randomId();
        await request('claim', { upload, isCheckpoint });
        return permitPath(path, upload);
      }));
    // A claim that has failed fails each write.
    await claimed.catch(() => undefined);
    const confirmMayWrite = (): Promise<void> => claimed.then(confirmPermit);
    return guardFolder(path, isShared ? { confirmMayWrite, makeRoom } : {});
  };
  const throwUnreadable = (error: unknown): never => {
    // Only errors of a file system, such as ENOSPC, lack an explanation.
    throw systemErrorName(error) !== undefined ? new CheckpointUnreadableError(checkpoints, error) : error;
  };

  return {
    path,
    claim,
    async beginCheckpoint(step) {
      const name = checkpointName(step);
      const mirrorCheckpoint = async (onDisk?: () => void, signal?: AbortSignal): Promise<CheckpointReference> => {
        if ((await storage()).url !== '') onDisk?.();
        return { name, step, path: await mirror(`checkpoints/${name}`, { isCheckpoint: true, step }, signal) };
      };
      const guard = await claim(/* isCheckpoint */ true);
      const release = (): void => guard[Symbol.dispose]();
      if ((await storage()).isShared) {
        return {
          directory: checkpoints,
          async finish(written, onDisk, signal) {
            const { readBack } = await written.finally(release);
            if (readBack === undefined) return await mirrorCheckpoint(onDisk, signal);
            const readBackAsWriter = async (): Promise<void> => {
              using _guard = await claim();
              await readBack();
            };
            if ((await storage()).url === '') return { ...(await mirrorCheckpoint()), readBack: readBackAsWriter };
            // The copy in object storage is made from the same files, and may replace a good one.
            await readBackAsWriter();
            return await mirrorCheckpoint(onDisk, signal);
          },
          discard: () => Promise.resolve(release()),
        };
      }
      release();
      const target = { upload: randomId(), isCheckpoint: true, step };
      const staging = await stagingFolder();
      const begun = request('begin', target);
      begun.catch(() => undefined); // `finish` awaits it and reports its error.
      const discard = async (): Promise<void> => {
        request('discard', target).catch(() => undefined);
        await staging[Symbol.asyncDispose]();
      };
      return {
        directory: staging.path,
        discard,
        async finish(written, onDisk, signal) {
          const unlessCancelled = abortable(request, signal);
          try {
            // The coordinator reads its own copy back, so this one needs no `readBack`.
            const local = await written;
            await begun;
            for (const file of CHECKPOINT_FILES)
              await uploadFile(join(local.path, file), { ...target, name: file }, unlessCancelled);
            // state.json holds the other files' checksums, so its hash identifies the whole checkpoint.
            const sha256 = await sha256Of(join(local.path, 'state.json'));
            await unlessCancelled('commit', { ...target, sha256 });
          } catch (error) {
            await discard();
            const isLocalCheckpointError =
              error instanceof CheckpointError && !(error instanceof RemoteCheckpointError);
            throw isLocalCheckpointError ? error : new CheckpointWriteError(join(checkpoints, name), error);
          }
          await staging[Symbol.asyncDispose]();
          return await mirrorCheckpoint(onDisk, signal);
        },
      };
    },
    async saveFile(name, write, signal) {
      const saved = join(path, name);
      using _guard = await claim();
      // A model that may not be stored is still written to the staging folder, because other ranks send rows for it.
      const permitted = name === MODEL_FILE ? request('replaceModel') : Promise.resolve({});
      if ((await permitted.catch(() => null)) !== null && (await storage()).isShared) {
        await write(saved);
        return await mirror(name, { name }, signal);
      }
      await using staging = await stagingFolder();
      const local = join(staging.path, name);
      await write(local);
      const target = { upload: randomId(), name };
      try {
        await permitted;
        await uploadFile(local, target, abortable(request, signal));
        await abortable(request, signal)('commit', { ...target, sha256: await sha256Of(local) });
      } catch (error) {
        request('discard', target).catch(() => undefined);
        signal?.throwIfAborted();
        throw new CheckpointWriteError(saved, error);
      }
      return await mirror(name, { name }, signal);
    },
    readDetector: () => readWhole((offset) => request('detector', { offset })),
    openTeacher: (sha256) => openTeacher(request, sha256),
    async openPretrained(signal) {
      if ((await storage()).isShared) return inPlace(join(path, PRETRAINED_FILE));
      const read = (offset: number): Promise<FileAnswer> => abortable(request, signal)('pretrained', { offset });
      const { sizes: [size = 0] = [] } = await read(0);
      return await intoStaging(async (folder) => {
        await downloadFile(join(folder, MODEL_FILE), size, read);
        return join(folder, MODEL_FILE);
      });
    },
    async copyFirstModel(log, signal) {
      const { sha256 = '', notes = [] } = await abortable(request, signal)('copyFirstModel');
      notes.forEach(({ text }) => log('warn', text));
      // If this upload fails, the next checkpoint's upload repeats it.
      await mirror(FIRST_MODEL_FILE, { name: FIRST_MODEL_FILE }, signal).catch(() => signal?.throwIfAborted());
      return sha256;
    },
    async restoreFirstModel(sha256, signal) {
      using _guard = await claim();
      await request('replaceModel');
      await abortable(request, signal)('restoreFirstModel', { sha256 });
      return await mirror(MODEL_FILE, { name: MODEL_FILE }, signal);
    },
    async checkpointSteps() {
      return (await request('list')).steps ?? [];
    },
    async prune(retention) {
      const { isShared, url } = await storage();
      if (isShared && url === '') {
        // A new permit would revoke that of the next rank 0, which may have begun a checkpoint.
        using _guard = guardFolder(path, { confirmMayWrite: () => permit.then(confirmPermit), makeRoom });
        return void (await pruneCheckpoints(checkpoints, retention));
      }
      const { steps = [] } = await request('list');
      const keptSteps = steps.filter((step) => retention.isKept?.(step));
      await request('prune', { keepLast: retention.keepLast, steps: keptSteps });
    },
    async checkpointToResume(log, options = {}) {
      (await claim())[Symbol.dispose]();
      const found = await abortable(
        request,
        options.signal,
      )(options.trustsLatest === true ? 'latest' : 'resume').catch(throwUnreadable);
      found.notes?.forEach(({ level, text }) => log(level === 'warn' ? 'warn' : 'note', text));
      return (found.path ?? '') === '' ? null : await localCopy(found, request, options).catch(throwUnreadable);
    },
    async checkpointState(step, verifies, signal) {
      const ask = abortable(request, signal);
      if (verifies) await ask('find', { step }).catch(throwUnreadable);
      const text = await readWhole((offset) => ask('read', { step, name: 'state.json', offset })).catch(
        throwUnreadable,
      );
      return decodeState(join(checkpoints, checkpointName(step), 'state.json'), text.toString()).state;
    },
    adoptCheckpoints: async (steps, signal) => void (await abortable(request, signal)('adopt', { steps })),
    openCheckpoint: (step, options = {}) =>
      abortable(request, options.signal)('find', { step })
        .then((found) => localCopy(found, request, options))
        .catch(throwUnreadable),
  };
}

async function openTeacher(request: RequestFunction, sha256: string | undefined): ReturnType<RunFolder['openTeacher']> {
  const read = (offset: number): Promise<FileAnswer> => request('teacher', { name: 'weights', offset });
  const { path = '', sizes = [] } = await read(0);
  const hasTeacherHash = async (file: string): Promise<boolean> => (await sha256Of(file).catch(() => null)) === sha256;
  const changed = new CheckpointDamagedError(path, 'the teacher has changed since the run began');
  if (sizes.length < CHECKPOINT_FILES.length) {
    const recipe = (await readWhole((offset) => request('teacher', { name: 'recipe', offset }))).toString();
    return { ...(await openTeacherFile(path, sizes[0] ?? 0, sha256, read)), recipe };
  }
  const isRaw = path.endsWith(MODEL_FILE);
  const found = { path: isRaw ? dirname(path) : path, sha256: sha256 ?? '', sizes };
  const local = await localCopy(found, (_read, fields) => request('teacher', fields), {});
  try {
    if (!(await hasTeacherHash(join(local.path, 'state.json')))) throw changed;
    const { recipe } = await readCheckpointState(local.path);
    return { ...local, path: isRaw ? join(local.path, MODEL_FILE) : local.path, recipe };
  } catch (error) {
    await local[Symbol.asyncDispose]();
    throw error;
  }
}

/** Tests for a shared disk by making a folder that the coordinator looks for. `url` is the run's S3 URL, or empty. */
async function detectStorage(
  runDirectory: string,
  request: RequestFunction,
): Promise<{ isShared: boolean; url: string }> {
  const id = randomId();
  const folder = join(runDirectory, probeName(id));
  await mkdir(folder).catch(() => undefined);
  try {
    const { isShared = false, path: url = '' } = await request('probe', { upload: id });
    return { isShared, url };
  } finally {
    await rmdir(folder).catch(() => undefined);
  }
}
