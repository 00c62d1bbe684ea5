// Lists the images that `index add` was given, each with the path, label and content hash (digest) by which it is
// compared with the index's items. A source is a file, a folder, a data set or a table of paths and labels.
import { resolve } from 'node:path';
import { formatCount } from '@circlet/common';
import { type ImageDataset, imageDigest, imageFile, type Item } from '@circlet/data';
import type { IndexItem } from '@circlet/index';
import type { TaskContext } from '../processes/worker-program.ts';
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

/** Describes the images of all sources, and gives a table's clusters (`group-1`, …) their labels in the index. */
export async function sourceImages(job: SourceJob, items: readonly IndexItem[]): Promise<(SourceImage | null)[]> {
  const bySource: (SourceImage | null)[][] = [];
  for (const dataset of job.images.datasets) bySource.push(await describeImages(job, dataset, dataset.items.keys()));
  if (job.flags.label !== undefined) return bySource.flat();
  // Only the tables of `circlet group` are matched. In any other, `group-1` is the user's own name for a class.
  const isTableRow = (image: SourceImage | null): image is SourceImage => image?.isByFolder === false;
  const tables = bySource.map((images, at) =>
    isGroupsTable(job.sources[at] as string) ? images.filter(isTableRow) : [],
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
  { model, flags, context }: SourceJob,
  dataset: ImageDataset,
  positions: Iterable<number>,
): Promise<(SourceImage | null)[]> {
  const { resize } = model.readRecipe().data;
  async function describe(position: number): Promise<SourceImage | null> {
    const location = dataset.locate(position);
    const file = await imageFile(location, resize).catch(() => null);
    if (file === null) return null;
    // If a table's row has a box, `bytes` is the crop and `photo` is the file that it was cut from.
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
    // A face is stored as its photo and its box, as `group --index` does. The box must refer to the upright photo.
    const [left = 0, top = 0, right = 0, bottom = 0] = photo.box;
    const { decoding = 'viewer' } = location;
    const isUpright = decoding === 'viewer';
    const isTinyBox = Math.min(right - left, bottom - top) <= 1;
    if (!isUpright || isTinyBox) return image;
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
export async function unknownImages(job: SourceJob): Promise<SourceImage[]> {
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
