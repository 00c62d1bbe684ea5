import { constants, existsSync } from 'node:fs';
import { open, rmdir, stat } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { messageOf, readable, replaceFile } from '@circlet/common';
import { isPassingFault, partialOf } from '@circlet/common/internal';
import { lacksRoom, mkdir, openToWrite, rm, withRoom, writeFileSync } from '@circlet/common/internal/files';
import { flushPath, rename } from '@circlet/common/system';
import { adoptCheckpoint, linkOrCopy } from '../adopt-checkpoint.ts';
import {
  checkpointFolder,
  checkpointName,
  listCheckpoints,
  pointLatestAt,
  prepareForDraft,
  pruneCheckpoints,
  type RetentionOptions,
} from '../checkpoint-folder.ts';
import { CheckpointDamagedError } from '../errors.ts';
import { verifyCheckpoint } from '../verify-checkpoint.ts';
import { publishDraft } from '../write-checkpoint.ts';
import { chooseCheckpoint, locateCheckpoint } from './choose-checkpoint.ts';
import { sha256Of } from './file-transfer.ts';
import {
  CHECKPOINT_FILES,
  CHUNK_BYTES,
  DETECTOR_FILE,
  type FileAnswer,
  type FileOperation,
  type FileRequest,
  FIRST_MODEL_FILE,
  MODEL_FILE,
  PRETRAINED_FILE,
  probeName,
} from './messages.ts';
import { permitPath, revokePermits } from './permit.ts';

/**
 * Stores what workers upload in a run's output folder, and serves checkpoints to them, so that they need no shared
 * disk. It runs in the coordinator, the process that leads the run.
 */
export interface RunFolderServer {
  /** Handles requests for the disk one at a time, in order of arrival. A failure is part of the answer, so this never rejects. */
  readonly answer: (request: FileRequest) => Promise<FileAnswer>;
}

export interface RunFolderServerOptions {
  readonly runDirectory: string;
  /** This is the checkpoint, or folder of checkpoints, that the run was resumed from. It is empty for a new run. */
  readonly resumePath: string;
  /** With a mirror in object storage, a checkpoint or file counts as saved only when it is there too. */
  readonly mirror?: CheckpointMirror | null;
  /** Finds the files of the run's teacher, if it has one. */
  readonly teacher?: (() => TeacherFiles | Promise<TeacherFiles>) | undefined;
  /** Is called before the run's model is replaced. If it throws, the model stays. */
  readonly onReplaceModel?: () => void | Promise<void>;
  /** Sees to room for a worker whose write has lacked it, and returns whether another attempt may succeed. */
  readonly makeRoom?: () => boolean | Promise<boolean>;
}

interface TeacherFiles {
  readonly weights: string;
  readonly recipe: string;
  /** A teacher that is a checkpoint has its recipe there. `weights` is then this folder, or the raw weights in it. */
  readonly checkpoint?: string | null;
}

/** A copy of the run folder in object storage. */
export interface CheckpointMirror {
  readonly url: string;
  saveCheckpoint(step: number): Promise<void>;
  saveFile(name: string): Promise<void>;
  /** Lists the steps of its checkpoints. The run folder may have only some of them. */
  steps(): Promise<number[]>;
  prune(retention: RetentionOptions): Promise<void>;
}

/** The only files that a worker may store in a run folder, outside its checkpoints. */
const RUN_FILE =
  /^(?:(?:pretrained\/(?:first-)?)?model\.safetensors|profile\.json|trained-on\.json|doubtful-faces\.json|replicas-step-\d{6,10}\.json)$/;

/**
 * These operations bypass the queue. `probe`, the test for a shared disk, and `makeRoom` do so that a worker never waits
 * for a verification. The others use object storage, whose outage must not delay a checkpoint on the local disk.
 */
const UNQUEUED_OPERATIONS: readonly string[] = ['probe', 'makeRoom', 'mirror', 'list', 'prune'];

/** These operations store a checkpoint or the model, and are repeated when they lack room that old checkpoints can make. */
const REPEATED_FOR_ROOM: readonly string[] = ['claim', 'begin', 'write', 'replaceModel', 'restoreFirstModel'];

export function runFolderServer(options: RunFolderServerOptions): RunFolderServer {
  const { runDirectory, resumePath, mirror = null, teacher, onReplaceModel, makeRoom } = options;
  const checkpoints = checkpointFolder(runDirectory);
  /** The checkpoint that was last offered for download. */
  let offered: { readonly step: number; readonly path: string } | null = null;

  let queue: Promise<unknown> = Promise.resolve();
  const enqueue = <T>(task: () => Promise<T>): Promise<T> => {
    const result = queue.then(task);
    queue = result.catch(() => undefined);
    return result;
  };

  /** Returns the temporary path of the upload numbered `upload`, until `commit` renames it. */
  const draftOf = ({ upload = 0, isCheckpoint = false, step = 0, name = '' }: FileRequest): string =>
    isCheckpoint
      ? join(checkpoints, `.${checkpointName(step)}.partial-${upload}`)
      : partialOf(join(runDirectory, allowedName(name, 'run folder')), upload);

  /** Makes a checkpoint the one that `read` serves, and returns its file sizes and checksum. */
  async function offer(path: string, step: number): Promise<FileAnswer> {
    const sizes: number[] = [];
    for (const name of CHECKPOINT_FILES) sizes.push(await sizeOf(join(path, name)));
    offered = { step, path };
    return { path, step, sizes, sha256: await sha256Of(join(path, 'state.json')) };
  }

  async function resume(trustsLatest: boolean): Promise<FileAnswer> {
    const { checkpoint, notes } = await chooseCheckpoint(checkpoints, resumePath, trustsLatest);
    return checkpoint === null ? { notes } : { ...(await offer(checkpoint.path, checkpoint.step)), notes };
  }

  const locate = (step: number): Promise<string> => locateCheckpoint(checkpoints, resumePath, step);

  const digestOf = (name: string): Promise<string> => sha256Of(join(runDirectory, name));

  /** Copies a file within the run folder, unless the target has the same content. */
  async function copy(from: string, to: string, sha256: string): Promise<void> {
    if ((await digestOf(to).catch(() => null)) === sha256) return;
    const [source, target] = [join(runDirectory, from), join(runDirectory, to)];
    if ((await digestOf(from)) !== sha256)
      throw new CheckpointDamagedError(source, 'it is not the file that was saved');
    await mkdir(dirname(target), { recursive: true });
    await replaceFile(target, (partial) => linkOrCopy(source, partial));
  }

  // An upload is `begin` (for checkpoints only), a `write` for each chunk, and then `commit` or `discard`.
  // A download is `resume`, `latest` or `find`, and then a `read` for each chunk.
  const operations: Readonly<Record<FileOperation, (request: FileRequest) => Promise<FileAnswer | void>>> = {
    // The worker has just created this folder. If it can be removed here, both see the same disk.
    async probe({ upload = 0 }) {
      const isShared = await rmdir(join(runDirectory, probeName(upload))).then(
        () => true,
        () => false,
      );
      return mirror === null ? { isShared } : { isShared, path: mirror.url };
    },
    async claim({ upload = 0, isCheckpoint = false }) {
      if (isCheckpoint) await mkdir(checkpoints, { recursive: true });
      revokePermits(runDirectory);
      writeFileSync(permitPath(runDirectory, upload), '');
    },
    resume: () => resume(/* trustsLatest */ false),
    latest: () => resume(/* trustsLatest */ true),
    async find({ step = 0 }) {
      const path = await locate(step);
      await verifyCheckpoint(path, step);
      return await offer(path, step);
    },
    async adopt({ steps = [] }) {
      const local = await listCheckpoints(checkpoints);
      for (const step of new Set(steps)) {
        if (local.some((own) => own.step === step)) continue;
        await adoptCheckpoint(checkpoints, await locate(step), step);
      }
    },
    async read({ step = 0, name = '', offset = 0 }) {
      // A coordinator that replaces a failed one during a download has not located this checkpoint yet.
      if (offered?.step !== step) offered = { step, path: await locate(step) };
      return await readChunk(join(offered.path, allowedName(name, 'checkpoint')), offset);
    },
    // This serves the ONNX file of the run's face detector.
    detector: ({ offset = 0 }) => readChunk(join(runDirectory, DETECTOR_FILE), offset),
    async teacher({ name = '', offset = 0 }) {
      if (teacher === undefined) throw new Error('this run has no teacher');
      const { weights, recipe, checkpoint = null } = await teacher();
      if (checkpoint === null) {
        const path = name === 'recipe' ? recipe : weights;
        return { ...(await readChunk(path, offset)), path, sizes: [await sizeOf(path)] };
      }
      if (name !== 'weights') return await readChunk(join(checkpoint, allowedName(name, 'checkpoint')), offset);
      // A checkpoint without an EMA is a model even if its optimizer's file was deleted.
      const sizes = CHECKPOINT_FILES.map((file) => sizeOf(join(checkpoint, file)).catch(() => 0));
      return { path: weights, sizes: await Promise.all(sizes) };
    },
    async pretrained({ offset = 0 }) {
      const path = join(runDirectory, PRETRAINED_FILE);
      return { ...(await readChunk(path, offset)), sizes: [await sizeOf(path)] };
    },
    replaceModel: () => Promise.resolve(onReplaceModel?.()),
    async copyFirstModel() {
      const sha256 = await digestOf(MODEL_FILE);
      // Without the copy, the model itself stays in place until it is beaten.
      const notes = await copy(MODEL_FILE, FIRST_MODEL_FILE, sha256).then(
        () => [],
        (error: unknown) => [{ level: 'warn', text: `${FIRST_MODEL_FILE} could not be written: ${messageOf(error)}` }],
      );
      return { sha256, notes };
    },
    restoreFirstModel: ({ sha256 = '' }) => copy(FIRST_MODEL_FILE, MODEL_FILE, sha256),
    async begin(request) {
      await prepareForDraft(checkpoints);
      await mkdir(draftOf({ ...request, isCheckpoint: true }));
    },
    async write(request) {
      const { isCheckpoint = false, name = '', offset = 0, data = new Uint8Array(0) } = request;
      const path = isCheckpoint ? join(draftOf(request), allowedName(name, 'checkpoint')) : draftOf(request);
      if (name === PRETRAINED_FILE) await mkdir(dirname(path), { recursive: true });
      await using file = await openToWrite(path, constants.O_WRONLY | constants.O_CREAT);
      for (let done = 0; done < data.length;) {
        done += (await file.write(data, done, data.length - done, offset + done)).bytesWritten;
      }
    },
    async commit(request) {
      const { isCheckpoint = false, step = 0, name = '', sha256 = '' } = request;
      const draft = draftOf(request);
      const path = isCheckpoint ? join(checkpoints, checkpointName(step)) : join(runDirectory, name);
      // A missing draft means that this request is a retry. It succeeds if the final path has the right checksum.
      const isRetry = !existsSync(draft);
      const source = isRetry ? path : draft;
      // state.json holds the other files' checksums, so its hash identifies the whole checkpoint.
      await assertDigest(isCheckpoint ? join(source, 'state.json') : source, sha256);
      if (isRetry) {
        if (isCheckpoint) await pointLatestAt(checkpoints, checkpointName(step));
      } else if (isCheckpoint) {
        for (const file of CHECKPOINT_FILES) await flushPath(join(draft, file));
        await publishDraft(checkpoints, draft, step);
      } else {
        await flushPath(draft);
        await rename(draft, path);
      }
    },
    discard: (request) => rm(draftOf(request), { recursive: true, force: true }),
    async mirror({ isCheckpoint = false, step = 0, name = '' }) {
      await (isCheckpoint ? mirror?.saveCheckpoint(step) : mirror?.saveFile(allowedName(name, 'run folder')));
    },
    async makeRoom() {
      if (!(await makeRoom?.())) throw new Error('the run can make no more room');
    },
    async list() {
      const local = (await enqueue(() => listCheckpoints(checkpoints))).map(({ step }) => step);
      return { steps: [...new Set([...local, ...((await mirror?.steps()) ?? [])])] };
    },
    async prune({ keepLast = 1, steps = [] }) {
      const retention = { keepLast, isKept: (step: number) => steps.includes(step) };
      await enqueue(() => pruneCheckpoints(checkpoints, retention));
      await mirror?.prune(retention);
    },
  };

  async function handle(request: FileRequest): Promise<FileAnswer> {
    try {
      const { operation } = request;
      if (!Object.hasOwn(operations, operation)) throw new Error(`'${readable(operation, 40)}' is no file operation`);
      const run = (): Promise<FileAnswer | void> => operations[operation as FileOperation](request);
      return (await (REPEATED_FOR_ROOM.includes(operation) ? withRoom(runDirectory, run) : run())) ?? {};
    } catch (error) {
      const { code = '', message } = error as NodeJS.ErrnoException;
      // The error's causes do not travel, so its code must say whether the fault may pass.
      const passingCode = lacksRoom(error) ? 'ENOSPC' : 'EIO';
      const hidesCause = isPassingFault(error) && !isPassingFault({ code });
      return { errorCode: hidesCause ? passingCode : String(code), error: message };
    }
  }

  return {
    answer: (request) =>
      UNQUEUED_OPERATIONS.includes(request.operation) ? handle(request) : enqueue(() => handle(request)),
  };
}

function allowedName(name: string, place: 'checkpoint' | 'run folder'): string {
  if (place === 'checkpoint' ? CHECKPOINT_FILES.includes(name) : RUN_FILE.test(name)) return name;
  throw new Error(`'${readable(name, 100)}' is not a file of a ${place}`);
}

async function readChunk(path: string, offset: number): Promise<FileAnswer> {
  await using file = await open(path, 'r');
  const { buffer, bytesRead } = await file.read(Buffer.allocUnsafe(CHUNK_BYTES), 0, CHUNK_BYTES, offset);
  return { data: buffer.subarray(0, bytesRead) };
}

async function sizeOf(path: string): Promise<number> {
  const { size } = await stat(path).catch((cause: unknown) => {
    throw new CheckpointDamagedError(path, 'it is missing', { cause });
  });
  return size;
}

async function assertDigest(path: string, expected: string): Promise<void> {
  const sha256 = await sha256Of(path);
  if (sha256 !== expected) throw new Error(`${basename(path)} arrived with SHA-256 ${sha256} instead of ${expected}`);
}
