// Implements `index add`, which brings an index up to date with files, folders and data sets. An item is an
// image that the index holds. A table is a file of paths and labels, such as the CSV that `circlet group` writes.
// Like `rsync`, it embeds only what is new. An item whose file has moved gets the new path and label.
// One whose file was overwritten is replaced by the new picture. One whose file is gone is reported, but stays.
import { resolve } from 'node:path';
import { formatCount, readable, UsageError } from '@circlet/common';
import { isDeepEqual } from '@circlet/common/internal/realms';
import { unusedLevelWarnings } from '@circlet/data';
import {
  type Calibration,
  type EnrolmentWarning,
  type ImageIndex,
  type IndexItem,
  MAX_CHECKED_ITEMS,
  type NewItem,
  type Suspect,
} from '@circlet/index';
import { curatorOf, FILE_KEYS, type PhotoKeys } from '@circlet/index/internal';
import { dataExists } from '@circlet/data/internal';
import type { TaskContext } from '../cluster/processes/worker-program.ts';
import { storedModel } from '../cluster/settings/stored-model.ts';
import { sourceImages, type SourceJob, unknownImages } from './enrol-sources.ts';
import {
  type FileChanges,
  fileChanges,
  hasOrHadLabel,
  inheritedLabel,
  isUncorrectedGroup,
  itemFinder,
  type SourceImage,
} from './file-changes.ts';
import {
  allItems,
  embedBatches,
  type EmbeddedImage,
  type ImageFlags,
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

interface Job extends SourceJob {
  readonly index: ImageIndex;
  readonly flags: EnrolFlags;
}

/** The index and the sources, as they were before anything was enrolled. */
interface Comparison {
  readonly keys: PhotoKeys;
  /** Their digests are the keys of their photos, as are those of the `inputs`. */
  readonly items: readonly IndexItem[];
  /** The sources' images by position. An unreadable one is null. */
  readonly inputs: readonly (SourceImage | null)[];
  readonly changes: FileChanges;
}

/** The running totals of `addNewImages`. */
interface Tally {
  readonly added: Enrolment['added'][number][];
  readonly warnings: Enrolment['warnings'][number][];
  readonly movesById: Map<number, Enrolment['moved'][number]>;
  /** The number of images that the index had already. */
  numPresent: number;
  /** The items whose image is among the sources, except those that `index.enrol` has relabelled. */
  readonly matchedIds: Set<number>;
  /** The files whose current content is in the index. */
  readonly enrolledPaths: Set<string | null>;
}

/** One write to the index copies this many files, all of which are then in memory. */
const COPIES_PER_WRITE = 64;

/** Adds the images that the index lacks and follows the files that have changed, so repeating an interrupted call completes it. */
export async function enrol(sources: readonly string[], flags: EnrolFlags, context: TaskContext): Promise<Enrolment> {
  const { label } = flags;
  const { model } = await modelSource(flags, /* mayBeNew */ true);
  const downloaded = await withDownloads({ model, device: flags.device }, context);
  const { data } = storedModel(downloaded.model).recipe;
  if (flags.faces === true && data.faces !== true) {
    throw new UsageError(
      `--faces: ${readable(flags.model ?? "the index's model", 500)} does not look for faces. Import it with --faces, or start a new index without --model.`,
    );
  }
  // Folder names become labels by the rules that the model was trained with, unless the flags say otherwise.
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
  const { images, index } = job;
  const comparison = await compareWithIndex(job);
  const { items, changes } = comparison;
  if (changes.moved.length > 0) await index.update(changes.moved);
  const tally = await addNewImages(job, comparison);
  const matchedItems = items.filter(({ id }) => tally.matchedIds.has(id));
  await applyFlagsToPresent(job, matchedItems);
  const unknown = await itemsMarkedUnknown(job, comparison, tally.matchedIds);
  const { erased, kept } = await eraseOverwritten(index, changes.replaced, tally.enrolledPaths);
  const { calibration, suspects } = await recalibrate(index, tally.added.length);

  const { added, numPresent: present, warnings } = tally;
  const broken = images.count - added.length - present;
  const moved = [...tally.movesById.values()];
  const gone = [...new Set([...changes.gone, ...unknown]), ...kept];
  return { added, present, broken, moved, replaced: erased, gone, warnings, suspects, calibration };
}

async function compareWithIndex(job: Job): Promise<Comparison> {
  const { sources, index } = job;
  const { label, box } = job.flags;
  // An empty index has no picture to recognise, so no file is decoded for that.
  const keys = (await index.count()) === 0 ? FILE_KEYS : await curatorOf(index).photoKeys();
  const items: IndexItem[] = [];
  for await (const item of allItems(index, undefined)) {
    items.push({ ...item, digest: item.digest && keys.ofDigest(item.digest) });
  }
  const inputs = await sourceImages(job, keys, items);
  await keys.save();
  const changes = fileChanges(items, inputs, {
    sources: sources.map((source) => resolve(source)),
    isLabelGiven: label !== undefined,
    hasBox: box !== undefined,
    exists: dataExists,
  });
  return { keys, items, inputs, changes };
}

/** Embeds and enrols the images that the index lacks. */
async function addNewImages(job: Job, { items, inputs, changes }: Comparison): Promise<Tally> {
  const { images, model, context } = job;
  const { box } = job.flags;
  // With `--box`, no image is skipped, because `index.enrol` tells whether it has that box already.
  const skipped = new Set(box === undefined ? changes.present : []);
  const skippedImages = [...skipped].map((position) => inputs[position] as SourceImage);
  const tally: Tally = {
    added: [],
    warnings: [],
    movesById: new Map(changes.moved.map((move) => [move.id, move])),
    numPresent: skipped.size,
    matchedIds: new Set(skippedImages.flatMap(itemFinder(items)).map(({ id }) => id)),
    enrolledPaths: new Set(skippedImages.map(({ path }) => path)),
  };
  const overwrittenByPath = new Map(changes.replaced.map((item) => [item.path, item]));
  const batches = embedBatches(images, model, context, {
    skipped,
    // A box may select any face of a photo, so all are embedded then.
    scope: box === undefined ? 'main' : 'all',
    faceAt: (position) => inputs[position]?.face,
  });
  for await (const batch of batches) {
    const newItems = batch.map((image) => newItemOf(image, inputs[image.position], overwrittenByPath, job.flags));
    await enrolBatch(job, batch, newItems, tally);
  }
  return tally;
}

/** Builds an image's item. It inherits from its predecessor, the item whose file the image has overwritten. */
function newItemOf(
  { path, bytes, className, faces, vector }: EmbeddedImage,
  source: SourceImage | null | undefined,
  overwrittenByPath: ReadonlyMap<string | null, IndexItem>,
  { label, metadata, keepImages, box }: EnrolFlags,
): NewItem {
  const face = source?.face;
  const fileLabel = source?.label ?? label ?? className;
  const atPath = overwrittenByPath.get(path && resolve(path));
  // A table may list several faces of the new photo, of which only the one with the item's label replaces it.
  const predecessor = atPath !== undefined && hasOrHadLabel(atPath, fileLabel) ? atPath : undefined;
  const isWholeImage = box === undefined && faces === undefined;
  const hasOwnFile = path !== null && face === undefined;
  return {
    image: path ?? bytes,
    label: predecessor === undefined ? fileLabel : inheritedLabel(predecessor, fileLabel),
    box: face?.box ?? box,
    faces,
    vector: isWholeImage ? vector : undefined,
    metadata: metadata ?? predecessor?.metadata,
    keepImage: keepImages === true || !hasOwnFile,
  };
}

/** Writes a batch's items to the index, prints their warnings, and adds the results to `tally`. */
async function enrolBatch(job: Job, batch: readonly EmbeddedImage[], newItems: NewItem[], tally: Tally): Promise<void> {
  const results = await job.index.enrol(newItems);
  for (const [at, { id, isNew, isRelabelled, warnings }] of results.entries()) {
    const { name, path } = batch[at] as EmbeddedImage;
    const { label } = newItems[at] as NewItem;
    if (isNew) tally.added.push({ id, label, image: name });
    else tally.numPresent++;
    // If the index held the image under a placeholder such as `group-1`, it has relabelled and updated that item.
    if (isRelabelled === true) tally.movesById.set(id, { ...tally.movesById.get(id), id, label });
    else tally.matchedIds.add(id);
    tally.enrolledPaths.add(path && resolve(path));
    tally.warnings.push(...warnings.map((warning) => ({ ...warning, id, image: name })));
    for (const { message } of warnings) job.context.onLine?.(`${readable(name, 500)} (item ${id}): ${message}`);
  }
}

/** Applies `--keep-images` to items that were enrolled before, and says that `--metadata` does not change them. */
async function applyFlagsToPresent({ index, flags, context }: Job, items: readonly IndexItem[]): Promise<void> {
  const { keepImages, metadata } = flags;
  for (let first = 0; keepImages === true && first < items.length; first += COPIES_PER_WRITE) {
    context.signal.throwIfAborted();
    await index.update(items.slice(first, first + COPIES_PER_WRITE).map(({ id }) => ({ id, keepImage: true })));
  }
  const numDiffering = items.filter((item) => metadata && !isDeepEqual(item.metadata, metadata)).length;
  if (numDiffering === 0) return;
  context.onLine?.(
    `Items that were enrolled before keep their metadata: ${formatCount(numDiffering)}. To apply --metadata to them, remove them and add them again.`,
  );
}

/**
 * Returns the items whose image a table labels `unknown`. `circlet group` writes that for every photo without a group,
 * so an item that the user has named counts only if the sources use that name too.
 */
async function itemsMarkedUnknown(
  job: Job,
  { keys, items, inputs }: Comparison,
  matchedIds: ReadonlySet<number>,
): Promise<IndexItem[]> {
  if (items.length === 0) return [];
  const unknown = (await unknownImages(job, keys)).flatMap(itemFinder(items));
  const sourceLabels = new Set(inputs.map((image) => image?.label));
  return unknown.filter(
    (item) => !matchedIds.has(item.id) && (isUncorrectedGroup(item) || sourceLabels.has(item.label)),
  );
}

/** Erases the items whose file was overwritten, if the new picture was enrolled. */
async function eraseOverwritten(
  index: ImageIndex,
  overwritten: readonly IndexItem[],
  enrolledPaths: ReadonlySet<string | null>,
): Promise<{ erased: IndexItem[]; kept: IndexItem[] }> {
  const kept: IndexItem[] = [];
  const erased: IndexItem[] = [];
  for (const item of overwritten) {
    // An item stays if the index stores its picture (`--keep-images`), because that may be the last copy.
    if (enrolledPaths.has(item.path) && (await index.image(item.id)) === null) erased.push(item);
    else kept.push(item);
  }
  if (erased.length > 0) await index.remove(erased.map(({ id }) => id));
  return { erased, kept };
}

/** Calibrates the threshold if over a tenth of the items are new, so that the next `identify` need not wait for it. */
async function recalibrate(index: ImageIndex, numAdded: number): Promise<Pick<Enrolment, 'calibration' | 'suspects'>> {
  const calibration = numAdded > (await index.count()) / 10 ? await index.calibrate() : null;
  // Each photo was checked against the earlier batches only, so the whole index is checked for mistakes again.
  const suspects = calibration !== null && (await index.count()) <= MAX_CHECKED_ITEMS ? await index.suspects() : [];
  return { calibration, suspects };
}
