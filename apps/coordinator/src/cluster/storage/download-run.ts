import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, readFile, rm } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import { DETECTOR_FILE, PRETRAINED_FOLDER, TRAINING_RECORD_FILE } from '@circlet/checkpoint';
import { locateModel } from '@circlet/checkpoint/internal';
import { UsageError, writeWhole } from '@circlet/common';
import { abandonedDrafts, keepAlive, ownerTag } from '@circlet/common/shared-cache';
import { followLatest, rename } from '@circlet/common/system';
import { bucketLimitOf, isPartial, workingPathOf } from '@circlet/common/internal';
import { inWritableCache } from '@circlet/common/internal/folders';
import { timestampMs } from '@circlet/common/internal/clocks';
import { LEDGER_FILE } from '@circlet/ledger';
import { isS3Url, parseS3Url, PREFIX_LOCK, runBucket, s3CacheFolder, s3Folder, type S3Folder } from '@circlet/storage';
import { LOG_FILE, STATUS_FILE, STOP_FILE } from '../run-folder/file-names.ts';
import { removeRun } from '../run-folder/own-files.ts';
import { checkpointsIn, isMirrored, LATEST, MANIFEST, MODEL, TENSOR_FILES } from './bucket-layout.ts';
import { downloadCheckpoints } from './download-checkpoints.ts';

// Commands work on local folders. These functions turn an s3:// URL into one.

type Warn = (text: string) => void;

/** These objects belong to a job, and are no part of the run's contents. */
const JOB_OBJECTS = [PREFIX_LOCK, STATUS_FILE, STOP_FILE];

/** The flags of `launch` that may name a run in a bucket. */
export interface RunFlags {
  readonly runs: string;
  readonly runDir?: string;
  readonly resume?: string;
}

/** What the local copy of a resumed run does not tell. */
interface ResumedBucket {
  readonly url: string;
  /** Whether the bucket has a later checkpoint than the one that `--resume` names. */
  readonly hasLaterStep: boolean;
}

/**
 * Replaces URLs in `--run-dir` and `--resume` by local folders below `--runs`, filled with what the bucket holds.
 *
 * @param isMounted - Whether `--run-dir` is in a mounted bucket, whose local folder is in the user's cache.
 * @returns The flags, with `runUrl` if the run is to be kept in a bucket.
 * @throws UsageError, StorageError, CheckpointError
 */
export async function withLocalRuns<F extends RunFlags>(
  flags: F,
  warn: Warn,
  isMounted = false,
): Promise<F & { readonly runUrl?: string; readonly resumedBucket?: ResumedBucket }> {
  const { runDir, resume } = flags;
  let { runs } = flags;
  if (isS3Url(runs))
    throw new UsageError(`--runs: expected a local folder, got ${runs}; name the run itself with --run-dir`);
  if ([runDir, resume].some((run = '') => isS3Url(run)) && bucketLimitOf(runs) !== null)
    runs = await workingPathOf(runs);
  const local: { runDir?: string; runUrl?: string; resume?: string } = {};
  if (runDir !== undefined && isS3Url(runDir)) {
    local.runUrl = parseS3Url(runDir).url;
    local.runDir = workingFolder(runs, runDir);
    await openWorkingFolder(s3Folder(runDir), local.runDir, warn);
  } else if (runDir !== undefined && isMounted) {
    local.runUrl = resolve(runDir);
    local.runDir = await workingPathOf(runDir);
    if (resume !== undefined && resolve(resume) === local.runUrl) local.resume = local.runDir;
    await openWorkingFolder(runBucket(local.runUrl), local.runDir, warn);
  }
  if (resume !== undefined && isS3Url(resume)) {
    const isSameRun = parseS3Url(resume).url === local.runUrl;
    if (isSameRun) local.resume = local.runDir as string;
    else Object.assign(local, await downloadToResume(resume, join(resolve(runs), 's3-resumed'), warn));
  }
  return { ...flags, ...local };
}

/** Returns the local folder in which the coordinator keeps the run that `--run-dir` names. @throws StorageUsageError */
export function workingFolder(runs: string, runDir: string): string {
  return isS3Url(runDir) ? localFolder(join(resolve(runs), 's3'), runDir) : runDir;
}

/** Downloads a model, named by its own URL or that of its run or checkpoint, and its recipe. @throws UsageError, StorageError */
export async function localModel(path: string): Promise<string> {
  if (!isS3Url(path)) return followLatest(path);
  const { url } = parseS3Url(path);
  // The URL has the form RUN[/checkpoints/step-N][/FILE.safetensors].
  const [, run = url, checkpoint = '', file] =
    /^(s3:\/\/.+?)(\/checkpoints\/step-\d+)?(?:\/([^/]+\.safetensors))?$/.exec(url) ?? [];
  const nameOf = (each: string): string => `${checkpoint}/${each}`.slice('/'.length);
  const name = nameOf(file ?? MODEL);
  // A checkpoint's manifest has its recipe, and its optimizer's file has the EMA.
  const ofCheckpoint = checkpoint === '' ? [] : [MANIFEST, ...(file === undefined ? TENSOR_FILES : [])].map(nameOf);
  const wanted = [name, ...ofCheckpoint, 'recipe.yaml', TRAINING_RECORD_FILE, DETECTOR_FILE];
  // The report, the pointer and the manifests show whether the run has trained on since it saved its model.
  const showsAge = (other: string): boolean => ['report.json', LATEST].includes(other) || basename(other) === MANIFEST;
  const folder = await cachedRun(run, (other) => wanted.includes(other) || showsAge(other));
  for (const needed of [name, 'recipe.yaml']) {
    if (existsSync(join(folder, needed))) continue;
    throw new UsageError(`--model: expected a finished run or its model, found nothing at ${run}/${needed}`);
  }
  const { newer } = checkpoint === '' && file === undefined ? locateModel(folder) : {};
  if (newer !== undefined) return await localModel(`${run}/checkpoints/${basename(newer)}`).then(() => folder);
  return join(folder, checkpoint !== '' && file === undefined ? checkpoint : name);
}

/** Downloads a run without its checkpoints. @throws UsageError, StorageError */
export async function localRun(path: string, { withModel }: { readonly withModel: boolean }): Promise<string> {
  if (!isS3Url(path)) return followLatest(path);
  const folder = await cachedRun(path, (name) => (name === MODEL ? withModel : describesRun(name)));
  if (!existsSync(join(folder, 'recipe.yaml')))
    throw new UsageError(`expected a run at ${path}, found no recipe.yaml there`);
  return folder;
}

/** Downloads only the named files of a run or a prepared set, as far as it has them. @throws StorageError */
export async function localFiles(path: string, names: readonly string[]): Promise<string> {
  return isS3Url(path) ? await cachedRun(path, (name) => names.includes(name)) : path;
}

function localFolder(root: string, url: string): string {
  const { bucket, key } = parseS3Url(url);
  return join(root, bucket, key);
}

/** Tells whether a file is one of the small ones that describe a run, such as its recipe, events and curves. */
function describesRun(name: string): boolean {
  return isMirrored(name) && name !== MODEL && !name.startsWith('chosen/') && !isPretrained(name);
}

function isPretrained(name: string): boolean {
  return isMirrored(name) && name.startsWith(`${PRETRAINED_FOLDER}/`);
}

/** Keeps the wanted files in the user's cache, and downloads only those whose ETag has changed. */
function cachedRun(url: string, isWanted: (name: string) => boolean): Promise<string> {
  return inWritableCache(join(s3CacheFolder(), 'runs'), (root) => updateCopy(url, localFolder(root, url), isWanted));
}

async function updateCopy(url: string, folder: string, isWanted: (name: string) => boolean): Promise<string> {
  const bucket = s3Folder(url);
  const etagsFile = join(folder, '.etags.json');
  const cachedEtags = await readFile(etagsFile, 'utf8')
    .then((text) => new Map(JSON.parse(text) as [string, string][]))
    .catch(() => new Map<string, string>());
  const remoteEtags = new Map((await bucket.list()).map(({ name, etag }) => [name, etag]));
  for (const [name, etag] of cachedEtags) {
    if (remoteEtags.get(name) === etag) continue;
    // An outdated file that is wanted stays until its download replaces it, so that other processes never miss it.
    if (!remoteEtags.has(name) || !isWanted(name)) await rm(join(folder, name), { force: true });
    cachedEtags.delete(name);
  }
  for (const [name, etag] of remoteEtags) {
    if (!isWanted(name) || (cachedEtags.has(name) && existsSync(join(folder, name)))) continue;
    await bucket.download(name, join(folder, name));
    cachedEtags.set(name, etag);
    await writeWhole(etagsFile, JSON.stringify([...cachedEtags]));
  }
  return folder;
}

/** Downloads a run below `root` and returns its local path. The URL is RUN or RUN/checkpoints/step-N. */
async function downloadToResume(
  path: string,
  root: string,
  warn: Warn,
): Promise<{ resume: string; resumedBucket: ResumedBucket }> {
  const [, url = '', checkpoint] = /^(.+?)(?:\/(checkpoints\/step-\d+))?$/.exec(parseS3Url(path).url) ?? [];
  const bucket = s3Folder(url);
  const objects = await bucket.list();
  const complete = checkpointsIn(objects).filter(({ isComplete }) => isComplete);
  const hasRecipe = objects.some(({ name }) => name === 'recipe.yaml');
  const hasCheckpoint = complete.some(({ folder }) => checkpoint === undefined || folder === checkpoint);
  if (!hasRecipe || !hasCheckpoint) {
    throw new UsageError(`--resume: expected a run with a checkpoint, found none at ${path}`);
  }
  // Several jobs may resume from one run at once, so a copy is named after its contents and never replaced.
  const contents = JSON.stringify([checkpoint, objects.filter(({ name }) => !JOB_OBJECTS.includes(name))]);
  const folder = localFolder(join(root, createHash('sha256').update(contents).digest('hex').slice(0, 12)), url);
  if (!existsSync(folder)) {
    await fillFolder(folder, async (draft) => {
      await downloadCheckpoints(bucket, objects, draft, warn, checkpoint);
      for (const { name } of objects)
        if (describesRun(name) || isPretrained(name)) await bucket.download(name, join(draft, name));
    });
  }
  const namedStep = complete.find((each) => each.folder === checkpoint)?.step ?? Infinity;
  const hasLaterStep = complete.some(({ step }) => step > namedStep);
  return { resume: join(folder, checkpoint ?? ''), resumedBucket: { url, hasLaterStep } };
}

/** Downloads the bucket's run into the local folder, unless that holds the same run with at least as many steps. */
async function openWorkingFolder(bucket: S3Folder, folder: string, warn: Warn): Promise<void> {
  const objects = (await bucket.list()).filter(({ name }) => !JOB_OBJECTS.includes(name));
  const has = (wanted: string): boolean => objects.some(({ name }) => name === wanted);
  const hasResults = has(MODEL) || checkpointsIn(objects).some(({ isComplete }) => isComplete);
  // A recipe without results or records may be a person's own, which a new run would replace.
  const isRun = ['run.json', LEDGER_FILE, 'events.jsonl', LOG_FILE].some(has) || (has('recipe.yaml') && hasResults);
  if (objects.length > 0 && !isRun) {
    throw new UsageError(
      `--run-dir: expected a run or an unused prefix, but ${bucket.url} holds other objects, such as ${objects[0]?.name}`,
    );
  }
  // A job that is killed while it copies to a mounted bucket leaves these behind.
  for (const { name } of objects) if (isPartial(name)) await bucket.remove(name);
  if (existsSync(folder)) {
    // Another job may still train in this folder. The bucket is read first, so that it never seems to be ahead.
    const remote = await readStartAndLedger(async (name) => (has(name) ? await bucket.read(name) : null));
    const local = await readStartAndLedger((name) => readFile(join(folder, name)).catch(() => null));
    // A ledger is an append-only log of trained samples, so one that begins with another has at least its steps.
    const isSameRun = local.startedAt !== null && local.startedAt === remote.startedAt;
    if (isSameRun && beginsWith(local.ledger, remote.ledger)) return;
    // The local folder is behind or has diverged, so it is replaced. Steps that only it has are moved aside first.
    const hasLocalOnlySteps = local.ledger.length > 0 && !beginsWith(remote.ledger, local.ledger);
    if (hasLocalOnlySteps) {
      const aside = `${folder}.superseded-${timestampMs()}`;
      await rename(folder, aside);
      warn(
        `${folder} has steps that are not in ${bucket.url}, so it was moved to ${aside}; delete it if you do not need them`,
      );
    }
  }
  // A run that ended before its first checkpoint has nothing to resume from, so it begins again.
  if (!hasResults) return await removeRun(folder);
  await fillFolder(folder, async (draft) => {
    await downloadCheckpoints(bucket, objects, draft, warn);
    for (const { name } of objects)
      if (isMirrored(name) || (name.startsWith('report/') && !isPartial(name)))
        await bucket.download(name, join(draft, name));
    // The outdated folder makes way for the draft only once the download is complete.
    await removeRun(folder);
  });
}

/** Reads a run's start time, which identifies it, and its ledger. */
async function readStartAndLedger(
  read: (name: string) => Promise<Buffer | null>,
): Promise<{ startedAt: string | null; ledger: Buffer }> {
  const startedAt = /"startedAt": "([^"]+)"/.exec((await read('run.json'))?.toString('utf8') ?? '')?.[1] ?? null;
  return { startedAt, ledger: (await read(LEDGER_FILE)) ?? Buffer.alloc(0) };
}

function beginsWith(bytes: Buffer, start: Buffer): boolean {
  return bytes.subarray(0, start.length).equals(start);
}

/** Creates a folder atomically, by filling a draft and renaming it. The first process to finish wins. */
export async function fillFolder(folder: string, fill: (draft: string) => Promise<void>): Promise<void> {
  const prefix = `.${basename(folder)}.download-`;
  const draft = join(dirname(folder), prefix + ownerTag());
  using _heartbeat = keepAlive(draft);
  try {
    for (const left of await abandonedDrafts(dirname(folder), prefix)) await rm(left, { recursive: true, force: true });
    await fill(draft);
    await mkdir(draft, { recursive: true });
    await rename(draft, folder).catch((error: unknown) => {
      if (!existsSync(folder)) throw error;
    });
  } finally {
    await rm(draft, { recursive: true, force: true });
  }
}
