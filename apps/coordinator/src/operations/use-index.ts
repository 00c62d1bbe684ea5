// These operations use an index with a loaded model, on the images of files, folders and data sets.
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
  type ImageIndex,
  IndexFormatError,
  type IndexItem,
  type NewItem,
  openIndex,
  type OpenIndexOptions,
} from '@circlet/index';
import type { TaskOptions } from '@circlet/worker/tasks';
import type { TaskContext } from '../processes/worker-program.ts';
import { SFACE } from '../settings/pinned-files.ts';
import { storedModel } from '../settings/stored-model.ts';
import { type LoadedModel, loadModel } from './load-model.ts';
import { withDownloads } from './use-model.ts';

/** The location of an index, and how its model is loaded. By default that is the model which made the index. */
export type IndexFlags = Pick<TaskOptions<'model'>, 'plugin' | 'threads' | 'device' | 'precision'> & {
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
}

export interface Enrolment {
  readonly added: readonly { readonly id: number; readonly label: string; readonly image: string }[];
  /** The numbers of images that the index had under the same label already, and that could not be read. */
  readonly present: number;
  readonly broken: number;
  /** The new threshold of `identify`, if so many images were added that it was calibrated again. */
  readonly calibration: Calibration | null;
}

const IMAGES_PER_BATCH = 64;
const ITEMS_PER_PAGE = 10_000;

/** Returns the model that the flags mean. A wrong location shows here, before the model takes seconds to load. */
export async function modelSource({ index: location, model, faces }: IndexFlags, mayBeNew: boolean): Promise<string> {
  await using existing = await openIndex(location).catch((error: unknown) => {
    if (mayBeNew && error instanceof IndexFormatError) return null;
    throw error;
  });
  return model ?? existing?.model.source ?? (faces === true ? SFACE.url : 'runs/latest');
}

/** Opens an index with its model. Disposing of the result closes both. */
export async function openWithModel(
  flags: IndexFlags,
  context: TaskContext,
  options: Omit<OpenIndexOptions, 'model'> = { create: false },
): Promise<AsyncDisposable & { readonly index: ImageIndex; readonly model: LoadedModel }> {
  const { index: location, plugin, threads, device, precision } = flags;
  const source = await modelSource(flags, options.create === true);
  const model = await loadModel({ model: source, plugin, threads, device, precision, maxBatch: 16 }, context);
  try {
    const index = await openIndex(location, { ...options, model });
    return { index, model, [Symbol.asyncDispose]: () => index.close().finally(() => model.close()) };
  } catch (error) {
    await model.close();
    throw error;
  }
}

/** Adds the images that the index lacks, so that repeating an interrupted call completes it. */
export async function enrol(sources: readonly string[], flags: EnrolFlags, context: TaskContext): Promise<Enrolment> {
  const { label, metadata, keepImages } = flags;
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
  const keyOf = (digest: string | null, name: string): string => `${digest} ${name.normalize('NFC')}`;
  const labelOf = (image: Image): string => label ?? image.className;
  const known = new Set<string>();
  for await (const item of allItems(index, label)) known.add(keyOf(item.digest, item.label));
  const added: Enrolment['added'][number][] = [];
  let present = 0;
  const isNew = (image: Image): boolean => {
    const key = keyOf(imageDigest(image.bytes), labelOf(image));
    if (known.has(key)) present++;
    return !known.has(key) && known.add(key).has(key);
  };
  for await (const batch of embedBatches(images, model, context, { isWanted: isNew })) {
    const ids = await index.addAll(
      batch.map((image) => ({
        ...{ image: image.path ?? image.bytes, vector: image.vector, label: labelOf(image), metadata },
        keepImage: keepImages === true || image.path === null,
      })),
    );
    added.push(...batch.map((image, at) => ({ id: ids[at] as number, label: labelOf(image), image: image.name })));
  }
  // Otherwise the next call of `identify` would have to wait for it.
  const calibration = added.length > (await index.count()) / 10 ? await index.calibrate() : null;
  return { added, present, broken: images.count - added.length - present, calibration };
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
    for (const image of batch) results.push(await answer(index, image));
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
async function openImages(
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
      const remedy = 'Give a --label=NAME, or put the images of each label in a folder of its own';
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

/** Embeds the wanted images, and names each that is unreadable. @throws UsageError if all are */
async function* embedBatches(
  { datasets, count }: Images,
  model: LoadedModel,
  { signal, onLine, onProgress }: TaskContext,
  { isWanted = () => true, scope = 'main' }: { isWanted?: (image: Image) => boolean; scope?: 'main' | 'all' },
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
    if (!isWanted(image)) return [];
    try {
      if (!model.faces) return [{ ...image, vector: await model.embed(image.bytes, { signal }) }];
      const faces = await model.embedFaces(image.bytes, { signal, scope });
      if (scope === 'main' && faces.length === 0) return skip(name, NO_FACE);
      if (scope === 'main' && faces.length > 1) onLine?.(severalFacesWarning(readable(name, 500)));
      return [{ ...image, vector: faces[0]?.embedding ?? new Float32Array(), faces }];
    } catch (error) {
      if (/^CIRCLET_DATA_IMAGE_/.test((error as NodeJS.ErrnoException).code ?? '')) return skip(name, error);
      throw error;
    }
  }
  const all = datasets.flatMap((dataset) => Array.from(dataset.items.keys(), (item) => [dataset, item] as const));
  for (let first = 0; first < count; first += IMAGES_PER_BATCH) {
    signal.throwIfAborted();
    yield (await Promise.all(all.slice(first, first + IMAGES_PER_BATCH).map(embed))).flat();
    onProgress?.({ numDone: Math.min(count, first + IMAGES_PER_BATCH), numImages: count, numBefore: 0, numBroken });
  }
  if (numBroken < count) return;
  const fault = model.faces ? 'is a readable photo of a face. Name such photos' : 'could be read. Name image files';
  throw new UsageError(`None of the ${formatCount(count)} images ${fault}.`);
}
