// Each output has a list of the files that Circlet wrote, with their hashes, in the format of `sha256sum`. Only a file
// that the list names and nobody has changed is replaced or deleted. Any other file that is in the way moves aside.
import { createHash } from 'node:crypto';
import { closeSync, existsSync, lstatSync, openSync, readdirSync, realpathSync, statSync } from 'node:fs';
import { lstat, readdir, readFile, writeFile } from 'node:fs/promises';
import { basename, dirname, join, resolve, sep } from 'node:path';
import { isPartial, partialOf } from './atomic-write.ts';
import { cacheFolder } from './cache-folder.ts';
import { CircletError, messageOf, UsageError } from './errors.ts';
import { sha256OfFile } from './file-hash.ts';
import { mkdir, rm, writeRemedy } from './guarded-files.ts';
import { draftPathOf, putInPlace, writeToBucket } from './mounted-buckets.ts';
import { makeFolder, tryRemove, warn } from './writable-folders.ts';

type Failure = new (message: string, options?: ErrorOptions) => Error;
type Inputs = readonly (string | null | undefined)[];
type Write = (draft: string) => unknown;
type Content = string | Uint8Array;

/** Another process may just be trying the folder, or may have been killed at that. */
const PROBE_NAME = /^\.probe-[\da-f-]{36}/;
const STREAM = /^\/dev\/(?:std|fd\/)/;

/** Returns the list of an output that is a folder. Outputs of several kinds may share one. */
export function listOf(folder: string, kind: string): string {
  return join(folder, `circlet-${kind}.sha256`);
}

/** Has `write` fill an empty folder, whose files then replace the earlier output of that kind. @throws UsageError */
export async function publishFolder(folder: string, kind: string, write: Write): Promise<void> {
  await withDraft(folder, join(folder, `.${kind}`), UsageError, async (draft) => {
    for (const made of [folder, draft]) await mkdir(made, { recursive: true });
    await write(draft);
    const names = await filesIn(draft);
    await publish(folder, listOf(folder, kind), new Map(names.map((name) => [name, join(draft, name)])));
    // An interrupted command leaves its draft, or in a bucket a file that it was copying.
    for (const left of (await readdir(folder)).filter(isPartial))
      if ([`.${kind}`, ...names].some((name) => left.startsWith(`${name}.circlet-`)))
        tryRemove(join(folder, left), /* recursive */ true);
  });
}

/** The list of a single file is in the user's cache, so that the file needs no companion. */
function listOfFile(path: string): string {
  return join(cacheFolder(), 'outputs', createHash('sha256').update(resolve(path)).digest('hex'));
}

/** Has `write` create a file, which then replaces `path`. @throws UsageError, or `Failure` */
export async function publishFile(path: string, write: Write, Failure: Failure = UsageError): Promise<void> {
  await withDraft(path, path, Failure, (draft) => writeAndPublish(path, draft, write));
}

async function writeAndPublish(path: string, draft: string, write: Write): Promise<void> {
  await write(draft);
  if (holdsData(draft) && !STREAM.test(draft))
    await publish(dirname(path), listOfFile(path), new Map([[basename(path), draft]]));
}

/** Publishes a file at `path`, or where a link there leads. @throws UsageError, or `Failure` */
export async function writeOutput(path: string, content: Content, Failure: Failure = UsageError): Promise<void> {
  const target = existsSync(path) && statSync(path).isFile() && !STREAM.test(path) ? realpathSync(path) : path;
  const isOwn = (await ownFiles(dirname(target), listOfFile(target))).length > 0;
  const write: Write = (draft) => (isOwn ? rewrite(draft, content) : writeFile(draft, content));
  await withDraft(target, target, Failure, (draft) => writeAndPublish(target, draft, write), /* isInPlace */ isOwn);
}

/** Keeps the file itself, which may be a mount or have a chosen mode. After a failure it has its earlier content. */
async function rewrite(path: string, content: Content): Promise<void> {
  const earlier = await readFile(path);
  await writeFile(path, content).catch(async (error: unknown) => {
    await writeFile(path, earlier);
    throw error;
  });
}

async function withDraft(
  output: string,
  near: string,
  Failure: Failure,
  work: Write,
  isInPlace = false,
): Promise<void> {
  let draft = near;
  try {
    // A pipe or a terminal is written directly. So is an empty file or link, which may be a mount or have a chosen mode.
    const isNew = lstatSync(near, { throwIfNoEntry: false }) === undefined;
    if (!isInPlace && !STREAM.test(near) && (isNew || holdsData(near))) draft = partialOf(await draftPathOf(near));
    await work(draft);
  } catch (cause) {
    const message = messageOf(cause).replaceAll(draft, output);
    if (cause instanceof CircletError) throw Object.assign(cause, { message });
    throw new Failure(`cannot write ${output}: ${message}; ${writeRemedy(cause)}, or choose another path`, { cause });
  } finally {
    if (draft !== near) tryRemove(draft, /* recursive */ true);
  }
}

/** @param drafts - The complete new files, by their names in `folder`. */
async function publish(folder: string, list: string, drafts: ReadonlyMap<string, string>): Promise<void> {
  const own = await ownFiles(folder, list);
  const others: string[] = [];
  let lines = '';
  for (const [name, draft] of drafts) {
    const hash = await sha256OfFile(draft);
    // A file that equals its replacement needs no list.
    if (!own.includes(name) && (await isOtherFile(join(folder, name), [hash]))) others.push(name);
    lines += `${hash}  ${name}\n`;
  }
  await moveAside(folder, others);
  for (const [name, draft] of drafts) await putInPlace(draft, join(folder, name));
  for (const name of own) if (!drafts.has(name)) await rm(join(folder, name));
  try {
    makeFolder(dirname(list));
    await writeToBucket(list, () => lines);
  } catch {
    // The output is complete. Without its list, the next one moves it aside.
  }
}

/** Returns the files that a list names and that nobody has changed. A list that cannot be read names none. */
export async function ownFiles(folder: string, list: string): Promise<string[]> {
  const text = await readFile(list, 'utf8').catch(() => '');
  const names: string[] = [];
  for (const [, hash, name = ''] of text.matchAll(/^([\da-f]{64}) {2}(?!.*\.\.[/\\])(.+)$/gm))
    if ((await sha256OfFile(join(folder, name)).catch(() => null)) === hash) names.push(name);
  return names;
}

/** Tells whether a path holds a file that has none of these hashes. */
export async function isOtherFile(path: string, hashes: readonly unknown[]): Promise<boolean> {
  return holdsData(path) && statSync(path).isFile() && !hashes.includes(await sha256OfFile(path).catch(() => null));
}

/** Prepares the removal of a folder. `isOwn` gets each file's path within it. */
export async function moveOthersAside(folder: string, isOwn: (name: string) => boolean): Promise<void> {
  // A network disk renames a deleted file that is still open.
  const others = (await filesIn(folder)).filter((name) => !isOwn(name) && !isPartial(name) && !/^\.nfs\w+$/.test(name));
  const fromParent = others.map((name) => join(basename(folder), name));
  await moveAside(dirname(folder), fromParent);
}

/** Moves files into a new subfolder `earlier-TIME`, and says so. `move` gets paths within the folder, which may be a URL. */
export async function moveAside(
  folder: string,
  names: readonly string[],
  move = (from: string, to: string): Promise<void> => putInPlace(join(folder, from), join(folder, to)),
): Promise<void> {
  if (names.length === 0) return;
  const aside = `earlier-${new Date().toISOString().replaceAll(/[-:]/g, '')}`;
  for (const name of names) await move(name, `${aside}/${name}`);
  const what = `${folder}/${names[0]}${names.length > 1 ? ` and ${names.length - 1} more` : ''}`;
  warn(`Circlet has moved ${what} to ${folder}/${aside}, because it deletes only what it knows to be its own work.`);
}

/** Checks the paths of an output that replaces nothing. @throws UsageError, or `Failure` */
export function assertUnused(flag: string, paths: readonly string[], Failure: Failure = UsageError): void {
  const used = paths.find((path) => holdsData(path));
  if (used === undefined) return;
  throw new Failure(
    `${flag}: ${used} already exists, and this command may not replace it. Choose another path, or remove it.`,
  );
}

/** Refuses a file that must not move: an input, an unlisted file within one, or a model. @throws UsageError, or `Failure` */
export function assertNotNeeded(flag: string, path: string, inputs: Inputs, Failure?: Failure): void {
  if (!holdsData(path) || STREAM.test(path)) return;
  const real = realpathSync(path);
  const isModel = basename(real) === 'model.safetensors';
  const isStored = isModel && ['recipe.yaml', 'state.json'].some((name) => existsSync(join(dirname(real), name)));
  const holdsIt = (input: string): boolean =>
    real === input || (real.startsWith(join(input, sep)) && !existsSync(listOfFile(real)));
  if (isStored || inputs.some((input) => input != null && existsSync(input) && holdsIt(realpathSync(input))))
    assertUnused(flag, [resolve(path)], Failure);
}

/** Checks an output file before hours of work. @throws UsageError, or `Failure` */
export function assertWritable(flag: string, path: string, inputs: Inputs, Failure: Failure = UsageError): void {
  assertNotNeeded(flag, path, inputs, Failure);
  try {
    closeSync(openSync(path, 'a'));
  } catch (cause) {
    throw new Failure(`${flag}: the file cannot be written: ${messageOf(cause)}`, { cause });
  }
}

/** Creates an output's folder before hours of work. @throws UsageError */
export function makeOutputFolder(flag: string, folder: string): void {
  try {
    makeFolder(folder);
  } catch (cause) {
    throw new UsageError(`${flag}: cannot make ${folder}: ${messageOf(cause)}; choose another folder`, { cause });
  }
}

/** Lists what an output's folder holds, without temporary files. A file in its place counts as its only entry. */
export function pathsIn(folder: string): string[] {
  if (!holdsData(folder)) return [];
  if (!statSync(folder).isDirectory()) return [folder];
  return readdirSync(folder).flatMap((name) => (PROBE_NAME.test(name) || isPartial(name) ? [] : resolve(folder, name)));
}

/** An empty file, a pipe or a terminal has nothing to lose. A path that cannot be reached fails when it is written. */
function holdsData(path: string): boolean {
  try {
    const stats = statSync(path);
    return stats.isDirectory() || (stats.isFile() && stats.size > 0);
  } catch {
    return false;
  }
}

/** Lists the files and links below a folder. Unlike Node's recursive `readdir`, it follows no link. */
async function filesIn(folder: string): Promise<string[]> {
  const stats = await lstat(folder).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'ENOENT' && error.code !== 'ENOTDIR') throw error;
  });
  if (stats?.isDirectory() !== true) return [];
  const names: string[] = [];
  for (const entry of await readdir(folder, { withFileTypes: true })) {
    if (!entry.isDirectory()) names.push(entry.name);
    else for (const name of await filesIn(join(folder, entry.name))) names.push(`${entry.name}/${name}`);
  }
  return names;
}
