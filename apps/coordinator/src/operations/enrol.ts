// Implements `index add`, which brings an index up to date with files, folders and data sets. An item is an
// image that the index holds. A table is a file of paths and labels, such as the CSV that `circlet group` writes.
import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { formatCount, readable, UsageError } from '@circlet/common';
import { type ImageDataset, imageDigest, imageFile, type Item, unusedLevelWarnings } from '@circlet/data';
import {
  type Calibration,
  type EnrolmentWarning,
  type ImageIndex,
  type IndexItem,
  MAX_CHECKED_ITEMS,
  type NewItem,
  type Suspect,
} from '@circlet/index';
import type { TaskContext } from '../processes/worker-program.ts';
import { storedModel } from '../settings/stored-model.ts';
import {
  type FileChanges,
  fileChanges,
  hasOrHadLabel,
  inheritedLabel,
  isUncorrectedGroup,
  itemFinder,
  type SourceImage,
} from './file-changes.ts';
import type { LoadedModel } from './load-model.ts';
import { isGroupsTable, matchGroups } from './table-groups.ts';
import {
  allItems,
  embedBatches,
  type EmbeddedImage,
  type ImageFlags,
  type Images,
  type IndexFlags,
  modelSource,
  openImages,
  openWithModel,
} from './use-index.ts';
import { withDownloads } from './use-model.ts';

export interface EnrolFlags extends IndexFlags, ImageFlags {
  /** The label of all images. By default each has that of its class. */
  readonly label?: string;
  readonly metadata?: NewItem['metadata'];
  readonly keepImages?: boolean;
  /** The part of each image to enrol. */
  readonly box?: readonly number[] | undefined;
}

export interface Enrolment {
  readonly added: readonly { readonly id: number; readonly label: string; readonly image: string }[];
  /** The numbers of images that the index had under the same label already, and that could not be read. */
  readonly present: number;
  readonly broken: number;
  /** These items have followed their files to a new path or label. */
  readonly moved: FileChanges['moved'];
  /** These items were erased, because another picture has replaced their file. */
  readonly replaced: readonly IndexItem[];
  /** These items stay enrolled, although their file is gone, holds another picture, or is labelled unknown. */
  readonly gone: readonly IndexItem[];
  readonly warnings: readonly (EnrolmentWarning & { readonly id: number; readonly image: string })[];
  /** The likely mistakes of the whole index, if it was calibrated again and is small enough to check quickly. */
  readonly suspects: readonly Suspect[];
  /** The new threshold of `identify`, if so many images were added that it was calibrated again. */
  readonly calibration: Calibration | null;
}

interface Job {
  readonly sources: readonly string[];
  /** The opened sources, in the same order. */
  readonly images: Images;
  readonly index: ImageIndex;
  readonly model: LoadedModel;
  readonly flags: EnrolFlags;
  readonly context: TaskContext;
}

/** One write to the index copies this many files, all of which are then in memory. */
const COPIES_PER_WRITE = 64;

/** Adds the images that the index lacks and follows the files that have changed, so repeating an interrupted call completes it. */
export async function enrol(sources: readonly string[], flags: EnrolFlags, context: TaskContext): Promise<Enrolment> {
  const { label } = flags;
  // Folders are read as the model's run read its own, unless the flags say otherwise.
  const local = await withDownloads(
    { model: await modelSource(flags, /* mayBeNew */ true), device: flags.device },
    context,
  );
  const { data } = storedModel(local.model).recipe;
  if (flags.faces === true && data.faces !== true) {
    throw new UsageError(
      `--faces: ${readable(flags.model ?? "the index's model", 500)} does not look for faces. Import it with --faces, or start a new index without --model.`,
    );
  }
  const { classLevel = data.classLevel, unknownLabels = data.unknownLabels } = flags;
  const labelFlags = label === undefined ? { ...flags, classLevel, unknownLabels } : flags;
  await using images = await openImages(sources, labelFlags, context, /* needsLabels */ label === undefined);
  for (const dataset of images.datasets) {
    unusedLevelWarnings(dataset, flags.classLevel).forEach((warning) => context.onLine?.(warning));
  }
  await using opened = await openWithModel(flags, context, { create: true });
  return await enrolImages({ sources, images, index: opened.index, model: opened.model, flags: labelFlags, context });
}

/** Follows the moved and relabelled images, enrols the new ones, erases the replaced ones, and calibrates. */
export async function enrolImages(job: Job): Promise<Enrolment> {
  const { sources, images, index, model, context } = job;
  const { label, box } = job.flags;
  const items: IndexItem[] = [];
  for await (const item of allItems(index, undefined)) items.push(item);
  const found = await sourceImages(job, items);
  const changes = fileChanges(items, found, {
    sources: sources.map((source) => resolve(source)),
    isLabelGiven: label !== undefined,
    hasBox: box !== undefined,
    exists: existsSync,
  });
  if (changes.moved.length > 0) await index.update(changes.moved);

  // With `--box`, no image is skipped, because `index.enrol` tells whether it has that box already.
  const skipped = new Set(box === undefined ? changes.present : []);
  const itemsOf = itemFinder(items);
  const presentImages = [...skipped].map((position) => found[position] as SourceImage);
  const presentIds = new Set(presentImages.flatMap(itemsOf).map(({ id }) => id));
  const enrolledPaths = new Set(presentImages.map(({ path }) => path));
  let present = skipped.size;
  const moved = new Map(changes.moved.map((move) => [move.id, move]));
  const added: Enrolment['added'][number][] = [];
  const warnings: Enrolment['warnings'][number][] = [];
  const predecessors = new Map(changes.replaced.map((item) => [item.path, item]));
  const batches = embedBatches(images, model, context, {
    skipped,
    scope: box === undefined ? 'main' : 'all',
    faceAt: (position) => found[position]?.face,
  });
  for await (const batch of batches) {
    const newItems = batch.map((image) => newItemOf(image, found[image.position], predecessors, job.flags));
    for (const [at, { id, isNew, isRelabelled, warnings: doubts }] of (await index.enrol(newItems)).entries()) {
      const [image, newItem] = [batch[at] as (typeof batch)[number], newItems[at] as NewItem];
      if (isNew) added.push({ id, label: newItem.label, image: image.name });
      else present++;
      if (isRelabelled === true) moved.set(id, { ...moved.get(id), id, label: newItem.label });
      else presentIds.add(id);
      enrolledPaths.add(image.path && resolve(image.path));
      warnings.push(...doubts.map((warning) => ({ ...warning, id, image: image.name })));
      for (const { message } of doubts) context.onLine?.(`${readable(image.name, 500)} (item ${id}): ${message}`);
    }
  }
  await applyFlagsToPresent(
    job,
    items.filter(({ id }) => presentIds.has(id)),
  );

  const unknown = items.length === 0 ? [] : (await unknownImages(job)).flatMap(itemsOf);
  // `group` writes `unknown` for every lone photo, which says nothing against a name that was given by hand.
  const sourceLabels = new Set(found.map((image) => image?.label));
  const nowUnknown = unknown.filter(
    (item) => !presentIds.has(item.id) && (isUncorrectedGroup(item) || sourceLabels.has(item.label)),
  );
  const gone = [...new Set([...changes.gone, ...nowUnknown])];
  const replaced: IndexItem[] = [];
  for (const item of changes.replaced) {
    // An unreadable file replaces nothing, and a picture that the index keeps may be its last copy.
    const isReplaced = enrolledPaths.has(item.path) && (await index.image(item.id)) === null;
    (isReplaced ? replaced : gone).push(item);
  }
  if (replaced.length > 0) await index.remove(replaced.map(({ id }) => id));
  // After a large addition, the next call of `identify` would otherwise have to wait for a calibration.
  const calibration = added.length > (await index.count()) / 10 ? await index.calibrate() : null;
  // Each photo was checked against the earlier batches only, so the whole index is checked for mistakes again.
  const suspects = calibration !== null && (await index.count()) <= MAX_CHECKED_ITEMS ? await index.suspects() : [];
  const broken = images.count - added.length - present;
  return { added, present, broken, moved: [...moved.values()], replaced, gone, warnings, suspects, calibration };
}

/** Builds an image's item. It inherits from its predecessor, the item whose file the image has overwritten. */
function newItemOf(
  { path, bytes, className, faces, vector }: EmbeddedImage,
  source: SourceImage | null | undefined,
  predecessors: ReadonlyMap<string | null, IndexItem>,
  { label, metadata, keepImages, box }: EnrolFlags,
): NewItem {
  const face = source?.face;
  const fileLabel = source?.label ?? label ?? className;
  const atPath = predecessors.get(path && resolve(path));
  // A table may list several faces of the new photo, of which only the one with the item's label replaces it.
  const predecessor = atPath !== undefined && hasOrHadLabel(atPath, fileLabel) ? atPath : undefined;
  return {
    image: path ?? bytes,
    label: predecessor === undefined ? fileLabel : inheritedLabel(predecessor, fileLabel),
    box: face?.box ?? box,
    faces,
    vector: box === undefined && faces === undefined ? vector : undefined,
    metadata: metadata ?? predecessor?.metadata,
    keepImage: keepImages === true || path === null || face !== undefined,
  };
}

/** Describes the images of all sources, and gives a table's clusters (`group-1`, …) their labels in the index. */
async function sourceImages(job: Job, items: readonly IndexItem[]): Promise<(SourceImage | null)[]> {
  const bySource: (SourceImage | null)[][] = [];
  for (const dataset of job.images.datasets) bySource.push(await describeImages(job, dataset, dataset.items.keys()));
  if (job.flags.label !== undefined) return bySource.flat();
  // In any other table, a label such as `group-1` is the user's own name for a class.
  const tables = bySource.map((images, at) =>
    isGroupsTable(job.sources[at] as string)
      ? images.flatMap((image) => (image?.isByFolder === false ? image : []))
      : [],
  );
  const matches = matchGroups(items, tables);
  const renamed = matches.flatMap((labelOf) => [...labelOf]).filter(([group, label]) => group !== label);
  if (renamed[0] !== undefined) {
    const [group, label] = renamed[0];
    job.context.onLine?.(
      `Groups with another label in the index: ${formatCount(renamed.length)}, such as ${group}, which is '${label}'`,
    );
  }
  return bySource.flatMap((images, at) =>
    images.map((image) => {
      const label = image && matches[at]?.get(image.label);
      return image && label ? { ...image, label, isUnnamed: true } : image;
    }),
  );
}

/** Reads the path, label and digest of some images of a data set. An unreadable image is null. */
async function describeImages(
  { model, flags, context }: Job,
  dataset: ImageDataset,
  positions: Iterable<number>,
): Promise<(SourceImage | null)[]> {
  const { resize } = model.readRecipe().data;
  async function describe(position: number): Promise<SourceImage | null> {
    const location = dataset.locate(position);
    const file = await imageFile(location, resize).catch(() => null);
    if (file === null) return null;
    const { bytes, path, photo } = file;
    const label = (flags.label ?? classOf(dataset, position)).normalize('NFC');
    const image = {
      path: path && resolve(path),
      label,
      digest: imageDigest(bytes),
      isByFolder: dataset.isByFolders === true,
    };
    if (!model.faces || flags.box !== undefined || photo?.box === undefined || photo.landmarks === undefined)
      return image;
    // A row's face is stored as `group --index` stores it. That needs a proper box, in pixels of the upright photo.
    const [left = 0, top = 0, right = 0, bottom = 0] = photo.box;
    const { decoding = 'viewer' } = location;
    if (decoding !== 'viewer' || Math.min(right - left, bottom - top) <= 1) return image;
    const face = { box: photo.box, landmarks: photo.landmarks, cropDigest: image.digest };
    return { ...image, path: resolve(photo.path), digest: imageDigest(photo.bytes), face };
  }
  const found: (SourceImage | null)[] = [];
  for (const position of positions) {
    context.signal.throwIfAborted();
    found.push(await describe(position));
  }
  return found;
}

/** Describes the images that the sources left out for a label such as `unknown`. */
async function unknownImages(job: Job): Promise<SourceImage[]> {
  const found: (SourceImage | null)[][] = [];
  for (const [at, { skipped = [], classes, isByFolders }] of job.images.datasets.entries()) {
    // A file that moves to a folder of unknown images is reported as gone anyway.
    if (isByFolders === true || !skipped.some(({ reason }) => reason === 'unknownLabel')) continue;
    const flags = { ...job.flags, unknownLabels: 'keep' };
    await using all = await openImages([job.sources[at] as string], flags, { signal: job.context.signal }, true);
    const [dataset, labels] = [all.datasets[0] as ImageDataset, new Set(classes)];
    const positions = [...dataset.items.keys()].filter((position) => !labels.has(classOf(dataset, position)));
    found.push(await describeImages(job, dataset, positions));
  }
  return found.flat().filter((image) => image !== null);
}

function classOf({ classes, items }: ImageDataset, position: number): string {
  return classes[(items.at(position) as Item).classIndex] as string;
}

/** Applies `--keep-images` to items that were enrolled before, and says that `--metadata` does not change them. */
async function applyFlagsToPresent({ index, flags, context }: Job, items: readonly IndexItem[]): Promise<void> {
  const { keepImages, metadata } = flags;
  for (let first = 0; keepImages === true && first < items.length; first += COPIES_PER_WRITE) {
    context.signal.throwIfAborted();
    await index.update(items.slice(first, first + COPIES_PER_WRITE).map(({ id }) => ({ id, keepImage: true })));
  }
  const numDiffering = items.filter((item) => metadata && !isDeepStrictEqual(item.metadata, metadata)).length;
  if (numDiffering === 0) return;
  context.onLine?.(
    `Items that were enrolled before keep their metadata: ${formatCount(numDiffering)}. To apply --metadata to them, remove them and add them again.`,
  );
}
