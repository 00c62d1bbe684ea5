// Lists the images that `index add` was given, each with the path, label and content hash by which it is compared with
// the index's items. A source is a file, a folder, a data set or a table of paths and labels.
import { resolve } from 'node:path';
import { formatCount } from '@circlet/common';
import { type ImageDataset, imageFile, type Item } from '@circlet/data';
import { throwIfStorageFault } from '@circlet/data/internal';
import type { IndexItem } from '@circlet/index';
import type { PhotoKeys } from '@circlet/index/internal';
import type { TaskContext } from '../cluster/processes/worker-program.ts';
import type { SourceImage } from './file-changes.ts';
import type { LoadedModel } from './load-model.ts';
import { isGroupsTable, matchGroups } from './table-groups.ts';
import { type ImageFlags, type Images, openImages } from './use-index.ts';

export interface SourceJob {
  readonly sources: readonly string[];
  /** The opened sources, in the same order. */
  readonly images: Images;
  readonly model: LoadedModel;
  readonly flags: ImageFlags & { readonly label?: string; readonly box?: readonly number[] | undefined };
  readonly context: TaskContext;
}

/** An unreadable image is null, so that the others keep their positions. */
type Described = (SourceImage | null)[];

/** Describes the images of all sources, in order. */
export async function sourceImages(job: SourceJob, keys: PhotoKeys, items: readonly IndexItem[]): Promise<Described> {
  const bySource: Described[] = [];
  for (const dataset of job.images.datasets)
    bySource.push(await describeImages(job, keys, dataset, dataset.items.keys()));
  return job.flags.label === undefined ? relabelGroups(job, items, bySource) : bySource.flat();
}

/**
 * `circlet group` clusters photos, and writes a table with placeholder labels such as `group-1`. If the index already
 * holds photos of `group-1` as `anna`, this relabels the whole group as `anna`. Other sources keep their labels.
 */
function relabelGroups(job: SourceJob, items: readonly IndexItem[], bySource: readonly Described[]): Described {
  const groupTables = bySource.map((images, at) => {
    if (!isGroupsTable(job.sources[at] as string)) return [];
    return images.filter((image) => image !== null).filter(({ isByFolder }) => !isByFolder);
  });
  // Each source gets a map such as { 'group-1' → 'anna' }.
  const labelMaps = matchGroups(items, groupTables);
  const renamed = labelMaps.flatMap((labelOf) => [...labelOf]).filter(([group, label]) => group !== label);
  if (renamed[0] !== undefined) {
    const [group, label] = renamed[0];
    job.context.onLine?.(
      `Groups with another label in the index: ${formatCount(renamed.length)}, such as ${group}, which is '${label}'`,
    );
  }
  return bySource.flatMap((images, at) =>
    images.map((image) => {
      if (image === null) return null;
      const label = labelMaps[at]?.get(image.label);
      return label ? { ...image, label, isLabelFromIndex: true } : image;
    }),
  );
}

/** Reads the path, label and digest of some images of a data set. */
async function describeImages(
  { model, flags, context }: SourceJob,
  keys: PhotoKeys,
  dataset: ImageDataset,
  positions: Iterable<number>,
): Promise<Described> {
  const { resize } = model;
  async function describe(position: number): Promise<SourceImage | null> {
    const location = dataset.locate(position);
    const file = await imageFile(location, resize, dataset).catch(throwIfStorageFault);
    if (file === undefined) return null;
    // If a table's row has a box, `bytes` is the crop and `photo` is the file that it was cut from.
    const { bytes, path, photo } = file;
    const label = (flags.label ?? classOf(dataset, position)).normalize('NFC');
    const image = {
      path: path && resolve(path),
      label,
      digest: await keys.ofFile(bytes, path && resolve(path)),
      isByFolder: dataset.isByFolders === true,
    };
    // A row with a face's box and landmarks is enrolled as the whole photo with that box, and not as the crop.
    const acceptsFaceBoxes = model.faces && flags.box === undefined;
    if (!acceptsFaceBoxes || photo?.box === undefined || photo.landmarks === undefined) return image;
    // The index's boxes refer to the photo after its EXIF rotation, which only the decoding `viewer` applies.
    const isExifRotated = (location.decoding ?? 'viewer') === 'viewer';
    const [left = 0, top = 0, right = 0, bottom = 0] = photo.box;
    if (!isExifRotated || Math.min(right - left, bottom - top) <= 1) return image;
    const face = { box: photo.box, landmarks: photo.landmarks, cropDigest: image.digest };
    const photoPath = resolve(photo.path);
    return { ...image, path: photoPath, digest: await keys.ofFile(photo.bytes, photoPath), face };
  }
  const found: Described = [];
  for (const position of positions) {
    context.signal.throwIfAborted();
    found.push(await describe(position));
  }
  return found;
}

/** Sources skip images with a label such as `unknown`. This reopens them to list those, as some may be enrolled. */
export async function unknownImages(job: SourceJob, keys: PhotoKeys): Promise<SourceImage[]> {
  const found: Described[] = [];
  for (const [at, { skipped = [], classes, isByFolders }] of job.images.datasets.entries()) {
    // A file that moves to a folder of unknown images is reported as gone anyway.
    if (isByFolders === true || !skipped.some(({ reason }) => reason === 'unknownLabel')) continue;
    const flags = { ...job.flags, unknownLabels: 'keep' };
    const context = { signal: job.context.signal };
    await using reopened = await openImages([job.sources[at] as string], flags, context, /* needsLabels */ true);
    const [dataset, known] = [reopened.datasets[0] as ImageDataset, new Set(classes)];
    const positions = [...dataset.items.keys()].filter((position) => !known.has(classOf(dataset, position)));
    found.push(await describeImages(job, keys, dataset, positions));
  }
  return found.flat().filter((image) => image !== null);
}

function classOf({ classes, items }: ImageDataset, position: number): string {
  return classes[(items.at(position) as Item).classIndex] as string;
}
