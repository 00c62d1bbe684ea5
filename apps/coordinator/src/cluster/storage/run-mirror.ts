import { hash } from 'node:crypto';
import { readdir, readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import {
  checkpointFolder,
  type CheckpointMirror,
  type CheckpointReference,
  listCheckpoints,
} from '@circlet/checkpoint';
import { moveAside } from '@circlet/common/internal';
import { withSlashes } from '@circlet/common/system';
import { isS3Url, type PrefixLock, runBucket } from '@circlet/storage';
import { REPORT_LIST, reportFiles } from '../run-folder/own-files.ts';
import {
  type BucketCheckpoint,
  checkpointsIn,
  isMirrored,
  LATEST,
  MANIFEST,
  MIRRORED_FOLDERS,
  MODEL,
  TENSOR_FILES,
} from './bucket-layout.ts';

/** Copies a run's local working folder to its bucket. Calls run one at a time, and reject with a `StorageError`. */
export interface RunMirror extends CheckpointMirror {
  /** Uploads the run's records and report where they have changed, and the checkpoints that the bucket lacks. */
  saveAll(): Promise<void>;
  removeFile(name: string): Promise<void>;
  /** Returns where a file is found after the job, which removes the working folder of a mounted bucket. */
  lastingPath(path: string): string;
}

/** @param lock - Is confirmed before each change to the bucket, so that a job stops writing once another holds it. */
export function runMirror(runDirectory: string, url: string, lock?: PrefixLock): RunMirror {
  const bucket = runBucket(url, /* signal */ undefined, lock);
  /** The inode, size and modification time that each file had when it was uploaded. Lustre's times are whole seconds. */
  const uploaded = new Map<string, string | null>();
  const localCheckpoints = (): Promise<CheckpointReference[]> => listCheckpoints(checkpointFolder(runDirectory));
  const bucketCheckpoints = async (): Promise<BucketCheckpoint[]> => checkpointsIn(await bucket.list('checkpoints/'));

  /** Uploads a file unless the bucket has this version of it. */
  async function upload(name: string, version: string | null): Promise<void> {
    if (uploaded.get(name) === version) return;
    await bucket.upload(join(runDirectory, name), name);
    uploaded.set(name, version);
  }

  async function versionOf(name: string): Promise<string | null> {
    const stats = await stat(join(runDirectory, name)).catch(() => null);
    return stats?.isFile() === true ? `${stats.ino} ${stats.size} ${stats.mtimeMs}` : null;
  }

  /** Makes way for the files of a new report. Those in the bucket that neither report's list names are a person's. */
  async function keepOthers(ofReport: readonly string[]): Promise<void> {
    const inTheWay = (await bucket.list('report/')).map(({ name }) => name).filter((name) => ofReport.includes(name));
    let lists = await readFile(join(runDirectory, REPORT_LIST), 'utf8').catch(() => '');
    if (inTheWay.includes(REPORT_LIST)) lists += String(await bucket.read(REPORT_LIST));
    const others: string[] = [];
    for (const name of inTheWay)
      if (name !== REPORT_LIST && !lists.includes(hash('sha256', await bucket.read(name)))) others.push(name);
    await moveAside(bucket.url, others, async (from, to) => await bucket.write(to, await bucket.read(from)));
  }

  /** Uploads the changed records, such as the recipe, logs and report. `saveFile` uploads the model instead. */
  async function saveRecords(): Promise<void> {
    const found = await readdir(runDirectory);
    for (const folder of MIRRORED_FOLDERS) {
      const inside = await readdir(join(runDirectory, folder), { recursive: true }).catch(() => []);
      found.push(...inside.map((name) => `${folder}/${withSlashes(name)}`));
    }
    const ofReport = await reportFiles(runDirectory);
    if (ofReport.length > 1 && uploaded.get(REPORT_LIST) !== (await versionOf(REPORT_LIST))) await keepOthers(ofReport);
    const names = [...found.filter((name) => isMirrored(name) && name !== MODEL), ...ofReport];
    // report.json says that the run has ended, so it follows the files that it describes.
    for (const name of names.sort((a, b) => Number(a === 'report.json') - Number(b === 'report.json'))) {
      const version = await versionOf(name);
      if (version !== null) await upload(name, version);
    }
  }

  async function uploadCheckpoint({ name, path }: CheckpointReference, remote?: BucketCheckpoint): Promise<void> {
    const manifest = `checkpoints/${name}/${MANIFEST}`;
    // The manifest marks a checkpoint as complete, so it is removed before other tensors replace the uploaded ones. It
    // stays if the tensors are the same, as when a run stops at a step that it has just saved.
    const hasOtherTensors =
      remote?.files.includes(MANIFEST) === true &&
      digestsIn(await bucket.read(manifest)) !== digestsIn(await readFile(join(path, MANIFEST)));
    if (hasOtherTensors) await bucket.remove(manifest);
    for (const file of TENSOR_FILES) await bucket.upload(join(path, file), `checkpoints/${name}/${file}`);
    await bucket.upload(join(path, MANIFEST), manifest);
  }

  /**
   * Uploads the records, then the wanted checkpoints, then the `latest` pointer. The records include the log of trained
   * samples, so the bucket never has weights that this log does not cover.
   */
  async function save(isWanted: (step: number, isUploaded: boolean) => boolean): Promise<void> {
    await saveRecords();
    const inBucket = await bucketCheckpoints();
    const local = await localCheckpoints();
    let hasUploadedLatest = false;
    for (const checkpoint of local) {
      const remote = inBucket.find(({ step }) => step === checkpoint.step);
      if (!isWanted(checkpoint.step, remote?.isComplete === true)) continue;
      await uploadCheckpoint(checkpoint, remote);
      hasUploadedLatest ||=
        checkpoint.name === (await readFile(join(runDirectory, LATEST), 'utf8').catch(() => '')).trim();
    }
    if (hasUploadedLatest) await bucket.upload(join(runDirectory, LATEST), LATEST);
  }

  let queue: Promise<unknown> = Promise.resolve();
  const enqueue = <T>(task: () => Promise<T>): Promise<T> => {
    const result = queue.then(task);
    queue = result.catch(() => undefined);
    return result;
  };
  const saveMissing = (): Promise<void> => save((_step, isUploaded) => !isUploaded);
  return {
    url: bucket.url,
    lastingPath: (path) =>
      isS3Url(url) || !path.startsWith(runDirectory) ? path : url + path.slice(runDirectory.length),
    saveFile: (name) => enqueue(async () => upload(name, await versionOf(name))),
    saveCheckpoint: (wanted) => enqueue(() => save((step) => step === wanted)),
    saveAll: () => enqueue(saveMissing),
    removeFile: (name) => enqueue(() => bucket.remove(name)),
    steps: () => enqueue(async () => (await bucketCheckpoints()).map(({ step }) => step)),
    prune: ({ keepLast, isKept }) =>
      enqueue(async () => {
        // Checkpoints that were written during an outage, and are still kept, are uploaded now.
        await saveMissing();
        const all = await bucketCheckpoints();
        const newest = all.filter(({ isComplete }) => isComplete).slice(-Math.max(1, keepLast));
        const localSteps = (await localCheckpoints()).map(({ step }) => step);
        for (const checkpoint of all) {
          const { step, folder, files, isComplete } = checkpoint;
          if (newest.includes(checkpoint) || localSteps.includes(step) || (isComplete && isKept?.(step) === true))
            continue;
          // The manifest goes first, so that a half-deleted checkpoint never looks complete.
          for (const file of [MANIFEST, ...TENSOR_FILES])
            if (files.includes(file)) await bucket.remove(`${folder}/${file}`);
        }
      }),
  };
}

/** Returns the checksums of the tensor files as text, or null if the manifest is damaged. */
function digestsIn(manifest: Buffer): string | null {
  try {
    return JSON.stringify((JSON.parse(manifest.toString('utf8')) as { files: unknown }).files);
  } catch {
    return null;
  }
}
