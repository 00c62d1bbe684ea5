// These operations use an index with a loaded model, on the images of files, folders and data sets.
import { existsSync } from 'node:fs';
import { isAbsolute } from 'node:path';
import { formatCount, messageOf, readable, UsageError } from '@circlet/common';
import {
  type ImageDataset,
  imageFile,
  type Item,
  type LabelFlags,
  labelOptionsOf,
  NO_FACE,
  openDataset,
} from '@circlet/data';
import { severalFacesWarning } from '@circlet/data/faces';
import { PATIENCE, readsOf, throwIfStorageFault } from '@circlet/data/internal';
import {
  type EmbeddedFace,
  type FaceSearch,
  type ImageIndex,
  IndexFormatError,
  type IndexItem,
  openIndex,
  type OpenIndexOptions,
} from '@circlet/index';
import type { TaskOptions } from '@circlet/worker/tasks';
import type { TaskContext } from '../cluster/processes/worker-program.ts';
import { SFACE } from '../cluster/settings/pinned-files.ts';
import { type LoadedModel, loadModel } from './load-model.ts';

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

const IMAGES_PER_BATCH = 64;
const ITEMS_PER_PAGE = 10_000;

/** Returns the model that the flags mean, and the hash of the index's own. A wrong location shows here, before the model takes seconds to load. */
export async function modelSource(
  { index: location, model, faces }: Partial<IndexFlags>,
  mayBeNew: boolean,
): Promise<{ readonly model: string; readonly storedHash: string | undefined }> {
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
  return { model: model ?? stored ?? (faces === true ? SFACE.url : 'runs/latest'), storedHash: existing?.model.sha256 };
}

/** Opens an index with its model. Disposing of the result closes both. */
export async function openWithModel(
  flags: IndexFlags,
  context: TaskContext,
  options: Omit<OpenIndexOptions, 'model'> = { create: false },
): Promise<AsyncDisposable & { readonly index: ImageIndex; readonly model: LoadedModel }> {
  const { index: location, plugin, threads, device, precision, minFaceSize } = flags;
  const { model: source, storedHash } = await modelSource(flags, options.create === true);
  const ofIndex = options.reembed === true ? {} : { storedHash };
  const model = await loadModel(
    { model: source, ...ofIndex, plugin, threads, device, precision, minFaceSize, maxBatch: 16 },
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

/**
 * Embeds each image of the sources and passes it to `answer`. It returns the answers, and the number of skipped images.
 * @param scope - With `all`, a face model gives all faces of a photo, and a photo without one is not skipped.
 */
export async function queryIndex<Answer>(
  sources: readonly string[],
  flags: IndexFlags & ImageFlags,
  context: TaskContext,
  answer: (index: ImageIndex, query: EmbeddedImage) => Promise<Answer>,
  scope: 'main' | 'all' = 'main',
): Promise<{ index: string; rows: number; model: string; broken: number; results: Answer[] }> {
  await using images = await openImages(sources, flags, context, /* needsLabels */ false);
  for (const dataset of images.datasets) readsOf(dataset).setPolicy({ patience: PATIENCE.repeated });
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

export interface Images extends AsyncDisposable {
  readonly datasets: readonly ImageDataset[];
  readonly count: number;
}

interface Image {
  /** The image's position among those of all sources. */
  readonly position: number;
  /** The image's position and name in its data set. */
  readonly item: number;
  readonly name: string;
  readonly className: string;
  readonly bytes: Uint8Array;
  readonly path: string | null;
}

export interface EmbeddedImage extends Image {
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
      // If the source opens once loose images are allowed, only the labels were missing.
      await using loose = mayLackLabels ? await open(true).catch(() => null) : null;
      if (loose === null) throw cause;
      const remedy = `Give a --label=NAME, or take each file's name as its label with --name-pattern='^(?<id>.+)\\.\\w+$', or put the images of each label in a folder of its own`;
      throw new UsageError(`${readable(source, 500)} has no labeled images. ${remedy} (docs/train/data.md).`, {
        cause,
      });
    });
    dataset.caveats.forEach((caveat) => onLine?.(`${dataset.name}: ${caveat}`));
    if (datasets[0] !== undefined) readsOf(dataset).shareWith(readsOf(datasets[0]));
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

interface EmbedOptions {
  readonly skipped?: ReadonlySet<number>;
  readonly scope: 'main' | 'all';
  /** For a crop of a larger photo, returns where its face is in that photo, which is then used instead of the crop. */
  readonly faceAt?: (position: number) => FaceSearch['face'];
}

/** Embeds the images whose positions are not `skipped`, and names each that is unreadable. @throws UsageError if all are */
export async function* embedBatches(
  { datasets, count }: Images,
  model: LoadedModel,
  { signal, onLine, onProgress }: TaskContext,
  { skipped, scope, faceAt }: EmbedOptions,
): AsyncGenerator<EmbeddedImage[]> {
  const { resize } = model;
  let numBroken = 0;
  const reportBroken = (name: string, error: unknown): [] => {
    onLine?.(`Skipped ${readable(name, 500)}: ${messageOf(error)}`);
    numBroken++;
    return [];
  };
  /** Returns a list of one image, or an empty list if the image is skipped or broken. */
  async function embed([dataset, item]: readonly [ImageDataset, number], position: number): Promise<EmbeddedImage[]> {
    if (skipped?.has(position) === true) return [];
    const { id: name, classIndex } = dataset.items.at(item) as Item;
    const file = await imageFile(dataset.locate(item), resize, dataset).catch((error: unknown) => {
      throwIfStorageFault(error);
      reportBroken(name, error);
      return null;
    });
    if (file === null) return [];
    const face = faceAt?.(position);
    // `file.photo` is the uncropped original, to which the face's coordinates refer.
    const { bytes, path } = face && file.photo ? file.photo : file;
    const image = { bytes, path, position, item, name, className: dataset.classes[classIndex] as string };
    try {
      if (!model.faces) return [{ ...image, vector: await model.embed(image.bytes, { signal }) }];
      const faces = await model.embedFaces(image.bytes, {
        signal,
        scope,
        ...(face && { face: { box: face.box, landmarks: face.landmarks } }),
      });
      if (scope === 'main' && faces.length === 0) return reportBroken(name, NO_FACE);
      return [{ ...image, vector: faces[0]?.embedding ?? new Float32Array(), faces }];
    } catch (error) {
      if (/^CIRCLET_DATA_IMAGE_/.test((error as NodeJS.ErrnoException).code ?? '')) return reportBroken(name, error);
      throw error;
    }
  }
  const entries = datasets.flatMap((dataset) => Array.from(dataset.items.keys(), (item) => [dataset, item] as const));
  for (let first = 0; first < count; first += IMAGES_PER_BATCH) {
    signal.throwIfAborted();
    const pending = entries.slice(first, first + IMAGES_PER_BATCH).map((image, at) => embed(image, first + at));
    const batch = (await Promise.all(pending)).flat();
    if (batch.length > 0) yield batch;
    onProgress?.({ numDone: Math.min(count, first + IMAGES_PER_BATCH), numImages: count, numBefore: 0, numBroken });
  }
  if (numBroken < count) return;
  const fault = model.faces ? 'is a readable photo of a face. Name such photos' : 'could be read. Name image files';
  const [skip] = datasets.flatMap((dataset) => readsOf(dataset).lastSkip() ?? []);
  throw skip ?? new UsageError(`None of the ${formatCount(count)} images ${fault}.`);
}
