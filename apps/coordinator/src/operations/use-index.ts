// These operations use an index with a loaded model, on the images of files, folders and data sets.
import { existsSync } from 'node:fs';
import { isAbsolute, resolve } from 'node:path';
import { formatCount, messageOf, readable, UsageError } from '@circlet/common';
import {
  type ImageDataset,
  imageDigest,
  imageFile,
  type Item,
  type LabelFlags,
  labelOptionsOf,
  NO_FACE,
  openDataset,
  unusedLevelWarnings,
} from '@circlet/data';
import { severalFacesWarning } from '@circlet/data/faces';
import {
  type Calibration,
  type EmbeddedFace,
  type EnrolmentWarning,
  type ImageIndex,
  IndexFormatError,
  type IndexItem,
  type NewItem,
  openIndex,
  type OpenIndexOptions,
  type Suspect,
} from '@circlet/index';
import type { TaskOptions } from '@circlet/worker/tasks';
import type { TaskContext } from '../processes/worker-program.ts';
import { SFACE } from '../settings/pinned-files.ts';
import { storedModel } from '../settings/stored-model.ts';
import { type FileChanges, fileChanges, type SourceImage } from './file-changes.ts';
import { type LoadedModel, loadModel } from './load-model.ts';
import { withDownloads } from './use-model.ts';

/** The location of an index, and how its model is loaded. By default that is the model which made the index. */
export type IndexFlags = Pick<TaskOptions<'model'>, 'plugin' | 'threads' | 'device' | 'precision' | 'minFaceSize'> & {
  readonly index: string;
  readonly model?: string | undefined;
  /** Asks for a face model, which for a new index is SFace by default. */
  readonly faces?: boolean | undefined;
};

export interface ImageFlags extends LabelFlags {
  readonly kind?: string;
  readonly outsideLinks?: boolean;
}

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
  /** These items stay enrolled, although their file is gone or holds another picture. */
  readonly gone: readonly IndexItem[];
  readonly warnings: readonly (EnrolmentWarning & { readonly id: number; readonly image: string })[];
  /** The likely mistakes of the whole index, if it was calibrated again and is small enough to check quickly. */
  readonly suspects: readonly Suspect[];
  /** The new threshold of `identify`, if so many images were added that it was calibrated again. */
  readonly calibration: Calibration | null;
}

const IMAGES_PER_BATCH = 64;
const MAX_SCREENED_ITEMS = 20_000;
const ITEMS_PER_PAGE = 10_000;

/** Returns the model that the flags mean. A wrong location shows here, before the model takes seconds to load. */
export async function modelSource(
  { index: location, model, faces }: Partial<IndexFlags>,
  mayBeNew: boolean,
): Promise<string> {
  await using existing =
    location === undefined
      ? null
      : await openIndex(location).catch((error: unknown) => {
          if (mayBeNew && error instanceof IndexFormatError) return null;
          throw error;
        });
  const stored = existing?.model.source;
  if (model === undefined && stored !== undefined && isAbsolute(stored) && !existsSync(stored)) {
    throw new UsageError(
      `The model of ${existing?.location} is no longer at ${stored}. Name its new place once with --model=FOLDER, and the index remembers it.`,
    );
  }
  return model ?? stored ?? (faces === true ? SFACE.url : 'runs/latest');
}

/** Opens an index with its model. Disposing of the result closes both. */
export async function openWithModel(
  flags: IndexFlags,
  context: TaskContext,
  options: Omit<OpenIndexOptions, 'model'> = { create: false },
): Promise<AsyncDisposable & { readonly index: ImageIndex; readonly model: LoadedModel }> {
  const { index: location, plugin, threads, device, precision, minFaceSize } = flags;
  const source = await modelSource(flags, options.create === true);
  const model = await loadModel(
    { model: source, plugin, threads, device, precision, minFaceSize, maxBatch: 16 },
    context,
  );
  try {
    const index = await openIndex(location, { ...options, model });
    return { index, model, [Symbol.asyncDispose]: () => index.close().finally(() => model.close()) };
  } catch (error) {
    await model.close();
    throw error;
  }
}

/** Adds the images that the index lacks and follows the files that have changed, so repeating an interrupted call completes it. */
export async function enrol(sources: readonly string[], flags: EnrolFlags, context: TaskContext): Promise<Enrolment> {
  const { label, metadata, keepImages, box } = flags;
  // Folders are read as the model's run read its own, unless the flags say otherwise.
  const local = await withDownloads({ model: await modelSource(flags, true), device: flags.device }, context);
  const { data } = storedModel(local.model).recipe;
  if (flags.faces === true && data.faces !== true) {
    throw new UsageError(
      `--faces: ${readable(flags.model ?? "the index's model", 500)} does not look for faces. Import it with --faces, or start a new index without --model.`,
    );
  }
  const { classLevel = data.classLevel, unknownLabels = data.unknownLabels } = flags;
  const labelFlags = label === undefined ? { ...flags, classLevel, unknownLabels } : flags;
  await using images = await openImages(sources, labelFlags, context, label === undefined);
  for (const dataset of images.datasets) {
    unusedLevelWarnings(dataset, flags.classLevel).forEach((warning) => context.onLine?.(warning));
  }
  await using opened = await openWithModel(flags, context, { create: true });
  const { index, model } = opened;
  const found = await sourceImages(images, model, label, context);
  const items: IndexItem[] = [];
  for await (const item of allItems(index, undefined)) items.push(item);
  const changes = fileChanges(items, found, {
    sources: sources.map((source) => resolve(source)),
    isLabelGiven: label !== undefined,
    hasBox: box !== undefined,
    exists: existsSync,
  });
  if (changes.moved.length > 0) await index.update(changes.moved);

  // The index tells for itself whether it has a box already.
  const known = new Set(box === undefined ? changes.present : []);
  let present = known.size;
  const added: Enrolment['added'][number][] = [];
  const warnings: Enrolment['warnings'][number][] = [];
  const enrolledPaths = new Set([...known].map((position) => found[position]?.path));
  const predecessors = new Map(changes.replaced.map((item) => [item.path, item]));
  const predecessorOf = ({ path }: Image): IndexItem | undefined => predecessors.get(path && resolve(path));
  const labelOf = (image: Image): string => label ?? predecessorOf(image)?.label ?? image.className;
  const scope = box === undefined ? 'main' : 'all';
  for await (const batch of embedBatches(images, model, context, { skipped: known, scope })) {
    const enrolled = await index.enrol(
      batch.map((image) => ({
        ...{ image: image.path ?? image.bytes, label: labelOf(image), box, faces: image.faces },
        vector: (box ?? image.faces) === undefined ? image.vector : undefined,
        metadata: metadata ?? predecessorOf(image)?.metadata,
        keepImage: keepImages === true || image.path === null,
      })),
    );
    for (const [at, { id, isNew, warnings: doubts }] of enrolled.entries()) {
      const image = batch[at] as Image;
      if (isNew) added.push({ id, label: labelOf(image), image: image.name });
      else present++;
      enrolledPaths.add(image.path && resolve(image.path));
      warnings.push(...doubts.map((warning) => ({ ...warning, id, image: image.name })));
      for (const { message } of doubts) context.onLine?.(`${readable(image.name, 500)} (item ${id}): ${message}`);
    }
  }
  const [replaced, gone]: [IndexItem[], IndexItem[]] = [[], [...changes.gone]];
  for (const item of changes.replaced) {
    // An unreadable file replaces nothing, and a picture that the index keeps may be its last copy.
    const isReplaced = enrolledPaths.has(item.path) && (await index.image(item.id)) === null;
    (isReplaced ? replaced : gone).push(item);
  }
  if (replaced.length > 0) await index.remove(replaced.map(({ id }) => id));
  // Otherwise the next call of `identify` would have to wait for it.
  const calibration = added.length > (await index.count()) / 10 ? await index.calibrate() : null;
  // Each photo was checked against the earlier batches only.
  const suspects = calibration !== null && (await index.count()) <= MAX_SCREENED_ITEMS ? await index.suspects() : [];
  const broken = images.count - added.length - present;
  return { added, present, broken, moved: changes.moved, replaced, gone, warnings, suspects, calibration };
}

/** Reads each image's path, label and digest. An unreadable image is null. */
async function sourceImages(
  images: Images,
  model: LoadedModel,
  label: string | undefined,
  { signal }: TaskContext,
): Promise<(SourceImage | null)[]> {
  const { resize } = model.readRecipe().data;
  const found: (SourceImage | null)[] = [];
  for (const dataset of images.datasets) {
    for (const item of dataset.items.keys()) {
      signal.throwIfAborted();
      const file = await imageFile(dataset.locate(item), resize).catch(() => null);
      const name = label ?? (dataset.classes[(dataset.items.at(item) as Item).classIndex] as string);
      found.push(
        file && {
          path: file.path && resolve(file.path),
          label: name.normalize('NFC'),
          digest: imageDigest(file.bytes),
        },
      );
    }
  }
  return found;
}

/**
 * Answers each image of the sources with the index. It returns the answers, and the number of skipped images.
 * @param scope - With `all`, a face model gives all faces of a photo, and a photo without one is not skipped.
 */
export async function queryIndex<Answer>(
  sources: readonly string[],
  flags: IndexFlags & ImageFlags,
  context: TaskContext,
  answer: (index: ImageIndex, query: EmbeddedImage) => Promise<Answer>,
  scope: 'main' | 'all' = 'main',
): Promise<{ index: string; rows: number; model: string; broken: number; results: Answer[] }> {
  await using images = await openImages(sources, flags, context, false);
  await using opened = await openWithModel(flags, context);
  const { index, model } = opened;
  const results: Answer[] = [];
  for await (const batch of embedBatches(images, model, context, { scope })) {
    for (const image of batch) {
      if (scope === 'main' && (image.faces?.length ?? 0) > 1)
        context.onLine?.(severalFacesWarning(readable(image.name, 500)));
      results.push(await answer(index, image));
    }
  }
  const broken = images.count - results.length;
  return { index: index.location, rows: await index.count(), model: model.sha256, broken, results };
}

/** Yields the items of an index, or those of one label, with only a page of them in memory. */
export async function* allItems(index: ImageIndex, label: string | undefined): AsyncGenerator<IndexItem> {
  for (let after: number | undefined = 0; after !== undefined;) {
    const page = await index.list({ label, after, limit: ITEMS_PER_PAGE });
    yield* page;
    after = page.at(-1)?.id;
  }
}

interface Images extends AsyncDisposable {
  readonly datasets: readonly ImageDataset[];
  readonly count: number;
}

interface Image {
  /** The image's position and name in its data set. */
  readonly item: number;
  readonly name: string;
  readonly className: string;
  readonly bytes: Uint8Array;
  readonly path: string | null;
}

interface EmbeddedImage extends Image {
  /** For a face model, this is the embedding of the first of `faces`. It is empty if there is none. */
  readonly vector: Float32Array;
  readonly faces?: readonly EmbeddedFace[];
}

/** @throws UsageError, DataError */
export async function openImages(
  sources: readonly string[],
  flags: ImageFlags,
  { onLine }: TaskContext,
  needsLabels: boolean,
): Promise<Images> {
  const { kind = 'auto', outsideLinks = false } = flags;
  const datasets: ImageDataset[] = [];
  for (const source of sources) {
    const options = { ...labelOptionsOf(flags), kind, outsideLinks, allowEmptyClasses: true };
    const open = (allowLooseImages: boolean): Promise<ImageDataset> =>
      openDataset(source, { ...options, allowLooseImages });
    const dataset = await open(!needsLabels).catch(async (cause: unknown) => {
      const { code = '' } = cause as NodeJS.ErrnoException;
      const mayLackLabels = needsLabels && ['CIRCLET_DATA_KIND', 'CIRCLET_DATA_NO_IMAGES'].includes(code);
      await using loose = mayLackLabels ? await open(true).catch(() => null) : null;
      if (loose === null) throw cause;
      const remedy = `Give a --label=NAME, or take each file's name as its label with --name-pattern='^(?<id>.+)\\.\\w+$', or put the images of each label in a folder of its own`;
      throw new UsageError(`${readable(source, 500)} has no labeled images. ${remedy} (docs/data.md).`, { cause });
    });
    dataset.caveats.forEach((caveat) => onLine?.(`${dataset.name}: ${caveat}`));
    datasets.push(dataset);
  }
  return {
    datasets,
    count: datasets.reduce((sum, { items }) => sum + items.length, 0),
    async [Symbol.asyncDispose]() {
      for (const dataset of datasets) await dataset[Symbol.asyncDispose]();
    },
  };
}

/** Embeds the images whose positions are not `skipped`, and names each that is unreadable. @throws UsageError if all are */
async function* embedBatches(
  { datasets, count }: Images,
  model: LoadedModel,
  { signal, onLine, onProgress }: TaskContext,
  { skipped, scope }: { readonly skipped?: ReadonlySet<number>; readonly scope: 'main' | 'all' },
): AsyncGenerator<EmbeddedImage[]> {
  const { resize } = model.readRecipe().data;
  let numBroken = 0;
  const skip = (name: string, error: unknown): [] => {
    onLine?.(`Skipped ${readable(name, 500)}: ${messageOf(error)}`);
    numBroken++;
    return [];
  };
  async function embed([dataset, item]: readonly [ImageDataset, number]): Promise<EmbeddedImage[]> {
    const { id: name, classIndex } = dataset.items.at(item) as Item;
    const file = await imageFile(dataset.locate(item), resize).catch((error: unknown) => skip(name, error));
    if (Array.isArray(file)) return file;
    const image = { ...file, item, name, className: dataset.classes[classIndex] as string };
    try {
      if (!model.faces) return [{ ...image, vector: await model.embed(image.bytes, { signal }) }];
      const faces = await model.embedFaces(image.bytes, { signal, scope });
      if (scope === 'main' && faces.length === 0) return skip(name, NO_FACE);
      return [{ ...image, vector: faces[0]?.embedding ?? new Float32Array(), faces }];
    } catch (error) {
      if (/^CIRCLET_DATA_IMAGE_/.test((error as NodeJS.ErrnoException).code ?? '')) return skip(name, error);
      throw error;
    }
  }
  const all = datasets.flatMap((dataset) => Array.from(dataset.items.keys(), (item) => [dataset, item] as const));
  for (let first = 0; first < count; first += IMAGES_PER_BATCH) {
    signal.throwIfAborted();
    const wanted = all.slice(first, first + IMAGES_PER_BATCH).filter((_, at) => skipped?.has(first + at) !== true);
    const batch = (await Promise.all(wanted.map(embed))).flat();
    if (batch.length > 0) yield batch;
    onProgress?.({ numDone: Math.min(count, first + IMAGES_PER_BATCH), numImages: count, numBefore: 0, numBroken });
  }
  if (numBroken < count) return;
  const fault = model.faces ? 'is a readable photo of a face. Name such photos' : 'could be read. Name image files';
  throw new UsageError(`None of the ${formatCount(count)} images ${fault}.`);
}
