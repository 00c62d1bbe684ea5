// Groups unlabelled images, or the faces in them, and writes the groups as a table and a page.
import { existsSync, statSync, writeFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { dirname, join, resolve, sep } from 'node:path';
import { formatCount, readable, UsageError } from '@circlet/common';
import { listOf, makeOutputFolder, ownFiles, publishFolder } from '@circlet/common/internal';
import { relativePath } from '@circlet/common/system';
import { previewFile } from '@circlet/data';
import { faceFault, type GroupedPhotos, groupPhotos, type GroupPhotosOptions, openIndex } from '@circlet/index';
import { probeImage, readsOfFiles, retryRead, throwIfStorageFault } from '@circlet/data/internal';
import type { TaskContext } from '../cluster/processes/worker-program.ts';
import { type Group, type GroupedImage, groupsPage, groupsTable } from './groups-table.ts';
import { loadModel } from './load-model.ts';
import { GROUPS_PAGE } from './table-groups.ts';
import { type ImageFlags, type IndexFlags, modelSource, openImages } from './use-index.ts';

const GROUPS_TABLE = 'groups.csv';

export interface GroupFlags extends Partial<IndexFlags>, Pick<ImageFlags, 'outsideLinks'> {
  readonly output: string;
  readonly threshold?: number | undefined;
}

export interface Grouping extends Pick<
  GroupedPhotos,
  'withoutFace' | 'removed' | 'gone' | 'forgotten' | 'embedded' | 'added'
> {
  readonly groups: readonly Group[];
  readonly alone: readonly GroupedImage[];
  readonly threshold: number | null;
  readonly broken: number;
  readonly imageRoot: string;
  readonly table: string;
  readonly page: string;
}

/** @throws UsageError, DataError, WorkerUsageError */
export async function group(source: string, flags: GroupFlags, context: TaskContext): Promise<Grouping> {
  const imageRoot = resolve(source);
  if ((await retryRead(imageRoot, () => statSync(imageRoot, { throwIfNoEntry: false })))?.isDirectory() !== true) {
    throw new UsageError(`${readable(source, 500)} is not a folder. Name the folder that holds the images.`);
  }
  const [table, page] = [resolve(flags.output, GROUPS_TABLE), resolve(flags.output, GROUPS_PAGE)];
  // A table among the images would become their labels for every other command.
  if (table.startsWith(join(imageRoot, sep))) {
    throw new UsageError(`The output ${dirname(table)} lies among the images. Name another with --output=FOLDER.`);
  }
  const hasIndex = flags.index !== undefined;
  const isRepeat = hasIndex || flags.threshold !== undefined;
  await assertReplaceable(table, page, isRepeat);
  const { images, withoutFace, removed, gone, forgotten, skipped, ...counts } = await groupFolder(
    source,
    flags,
    context,
  );
  const inRoot = (path: string): string => relativePath(imageRoot, path);
  const { groups, alone } = collectGroups(images, imageRoot);
  // Given only a box, `faceFault` checks only the face's size.
  const numSmall = alone.filter(({ box }) => box !== undefined && faceFault({ box }) !== null).length;
  if (numSmall > 0) context.onLine?.(`Faces that are too small to recognise stay alone: ${formatCount(numSmall)}`);

  const reads = readsOfFiles(() => images.map(({ path }) => resolve(imageRoot, path)));
  const html = await groupsPage(groups, alone, hasIndex, async ({ path, landmarks }) => {
    context.signal.throwIfAborted();
    const file = join(imageRoot, path);
    return await reads
      .readOrSkip({ kind: 'file', path: file }, () => readFile(file), probeImage)
      .then((bytes) => previewFile(bytes, landmarks))
      .catch((error: unknown) => {
        throwIfStorageFault(error);
        return null;
      });
  });
  await publishFolder(flags.output, 'groups', (draft) => {
    writeFileSync(join(draft, GROUPS_TABLE), groupsTable(groups, alone));
    writeFileSync(join(draft, GROUPS_PAGE), html);
  });
  const leftOut = { withoutFace: withoutFace.map(inRoot), removed: removed.map(inRoot), broken: skipped.length };
  // The index may also hold the photos of other folders, such as those on a disk that is not connected.
  const lost = {
    gone: gone.filter(({ path }) => path?.startsWith(join(imageRoot, sep))),
    forgotten: forgotten.map(inRoot),
  };
  return { groups, alone, ...leftOut, ...lost, ...counts, imageRoot, table, page };
}

/** Refuses to overwrite earlier output, unless its table is unedited and this run is meant to follow it. */
async function assertReplaceable(table: string, page: string, isRepeat: boolean): Promise<void> {
  if (!existsSync(table) && !existsSync(page)) return;
  const list = listOf(dirname(table), 'groups');
  const isEdited = existsSync(list) && !(await ownFiles(dirname(table), list)).includes(GROUPS_TABLE);
  if (isRepeat && existsSync(page) && !isEdited) return;
  throw new UsageError(
    `${existsSync(table) ? table : page} exists, and may hold your corrections. Name a new folder with --output=FOLDER.`,
  );
}

/** Collects the images by label, the largest group first. An image with the label null is `alone`, in no group. */
function collectGroups(images: GroupedPhotos['images'], imageRoot: string): { groups: Group[]; alone: GroupedImage[] } {
  const byLabel = new Map<string | null, GroupedImage[]>();
  for (const { label, path, ...region } of images) {
    const image = { path: relativePath(imageRoot, path), ...region };
    const members = byLabel.get(label);
    if (members === undefined) byLabel.set(label, [image]);
    else members.push(image);
  }
  const { compare } = new Intl.Collator('en', { numeric: true });
  const groups = [...byLabel]
    .flatMap(([label, members]): Group[] => (label === null ? [] : [{ label, images: members }]))
    .sort((a, b) => b.images.length - a.images.length || compare(a.label, b.label));
  return { groups, alone: byLabel.get(null) ?? [] };
}

/** Loads the model, embeds the folder's images and clusters them. */
async function groupFolder(
  source: string,
  flags: GroupFlags,
  context: TaskContext,
): Promise<GroupedPhotos & Pick<Grouping, 'threshold'>> {
  const { index: location, faces, plugin, threads, device, precision, minFaceSize, outsideLinks = false } = flags;
  await using images = await openImages([source], { kind: 'folder', outsideLinks }, context, /* needsLabels */ false);
  const paths = images.datasets.flatMap((dataset) =>
    Array.from(dataset.items.keys(), (item) => (dataset.locate(item) as { readonly path: string }).path),
  );
  makeOutputFolder('--output', flags.output);
  const { model: name, storedHash } = await modelSource(flags, /* mayBeNew */ true);
  await using model = await loadModel(
    { model: name, storedHash, plugin, threads, device, precision, minFaceSize, maxBatch: 16 },
    context,
  );
  if (faces === true && !model.faces) {
    throw new UsageError(
      `--faces: ${readable(name, 500)} does not look for faces. Import it with --faces, or ${location === undefined ? 'omit' : 'start a new index without'} --model.`,
    );
  }
  await using index = location === undefined ? null : await openIndex(location, { model });
  let threshold: number | null = null;
  const options: GroupPhotosOptions = {
    threshold: flags.threshold,
    onThreshold: (used) => (threshold = used),
    signal: context.signal,
    onProgress: (numDone, numBroken) =>
      context.onProgress?.({ numDone, numImages: paths.length, numBefore: 0, numBroken }),
  };
  const cache = resolve(flags.output, 'embeddings');
  const result = await (index === null
    ? groupPhotos(paths, model, { ...options, cache })
    : index.group(paths, options));
  for (const { path, reason } of result.skipped)
    context.onLine?.(`Skipped ${readable(relativePath(source, path), 500)}: ${reason}`);
  if (result.skipped.length < paths.length) return { ...result, threshold };
  throw new UsageError(`None of the ${formatCount(paths.length)} images could be read. Name a folder of image files.`);
}
