import { resolve } from 'node:path';
import { formatCount, WorkerUsageError } from '@circlet/common';
import { assertWritable } from '@circlet/common/internal';
import type { ImageDataset } from '@circlet/data';
import { PATIENCE, readsOf } from '@circlet/data/internal';
import { locateTensorflow } from '@circlet/tensorflow';
import { pluginOptionsOf, rememberedLabels } from '@circlet/training/loader';
import type { EmbedDependencies } from '../embed/embed.ts';
import { embedDataset, type EmbedDatasetOptions, skippedImages } from '../embed/embed-images.ts';
import { maybeLayoutOf } from '../embed/layout.ts';
import { dataKind, type LinkFlags, openImages } from '../embed/open-images.ts';
import { optionalInteger, whole } from '../integer-flag.ts';
import { MAX_SEARCH_RESULTS } from '../limits.ts';
import {
  type EmbeddingTensors,
  findModel,
  findModelOfQueries,
  type FoundModel,
  hasHash,
  type LoadedNetwork,
  loadModel,
  modelHash,
  type PrecisionFlag,
  readEmbeddingTensors,
} from '../open-model.ts';
import { type EmbeddingRows, openEmbeddingsFile, type EmbeddingsFile } from './embedding-index.ts';
import { embedIndex } from './image-index.ts';
import { resultLines } from './result-lines.ts';
import { collect, searchQueries, type SearchResult } from './search-queries.ts';
import { writeGallery } from './write-gallery.ts';

/** The options of `circlet search`. Numbers may be given as text. */
export interface SearchFlags extends LinkFlags, PrecisionFlag {
  /** The images to search: an embeddings file that `circlet embed` wrote, or a data set, which is embedded first. */
  readonly index: string;
  readonly query: string;
  /** The default is the model that made the index. An index of images needs one. */
  readonly model?: string;
  readonly k: number | string;
  /** The lowest cosine similarity that counts as a match. */
  readonly threshold?: number;
  /** The HTML file that receives a page with thumbnails of the results. */
  readonly gallery?: string;
  /** The location of the index's images. The default is where they were embedded. */
  readonly images?: string;
  readonly threads?: number | string;
  readonly json?: boolean;
}

/** The object that `circlet search --json` prints. */
export interface SearchResults {
  readonly index: string;
  readonly rows: number;
  /** The hash of the model. */
  readonly model: string;
  readonly k: number;
  /** The number of corrupt queries that were skipped. */
  readonly broken: number;
  readonly results: readonly SearchResult[];
}

/** An image must match itself at a threshold of 1, although float32 sums may fall this much short. */
export const ROUNDING = 1e-6;

/** A search whose options have been checked. */
interface Search extends EmbedDependencies {
  readonly flags: SearchFlags;
  readonly k: number;
  readonly queries: ImageDataset;
  /** The options with which TensorFlow starts. */
  readonly runtime: { readonly directory: string; readonly threads: number | undefined };
}

/**
 * Finds the nearest images to each query. The index is an embeddings file, or a data set that is embedded first.
 * @throws WorkerUsageError, EmbeddingsDamagedError, and the errors of the data and the model
 */
export async function search(flags: SearchFlags, dependencies: EmbedDependencies): Promise<SearchResults> {
  const k = whole('--k', flags.k, 1); // This parses an integer of at least 1.
  const threads = optionalInteger('--threads', flags.threads, 1);
  const hasEmbeddingsExtension = maybeLayoutOf(flags.index) !== null;
  const index = hasEmbeddingsExtension ? openEmbeddingsFile(flags.index) : null;
  const { directory } = locateTensorflow();
  // Queries are read by the same version of the data-loading rules as the index. `about` is the index's metadata.
  const readerVersion = index === null ? undefined : (index.about.data.readerVersion ?? 1);
  await using queries = await openImages(flags.query, 'auto', flags, readerVersion);
  readsOf(queries).setPolicy({ patience: PATIENCE.repeated });
  queries.caveats.forEach((caveat) => dependencies.print(`${queries.name}: ${caveat}`));
  if (queries.items.length * k > MAX_SEARCH_RESULTS) {
    throw new WorkerUsageError(
      `--query: ${formatCount(queries.items.length)} images with ${formatCount(k)} neighbours each exceed the limit of ${formatCount(MAX_SEARCH_RESULTS)} results; lower --k, or search in parts`,
    );
  }
  const request: Search = { ...dependencies, flags, k, queries, runtime: { directory, threads } };
  return await (index === null ? embedAndSearchImages(request) : searchEmbeddingsFile(index, request));
}

async function searchEmbeddingsFile(index: EmbeddingsFile, request: Search): Promise<SearchResults> {
  const { flags } = request;
  const { path, sha256 } = index.about.model;
  const model = await findModelOfQueries(flags.model ?? path, flags, sha256);
  model.caveats.forEach((caveat) => request.print(caveat));
  const tensors = await readEmbeddingTensors(model);
  mustHaveMade(index, model, tensors); // This throws if another model made the index.
  await using images = flags.gallery === undefined ? null : await imagesOf(index, flags, model);
  await using network = await startModel(model, tensors, request);
  return await runQueries(index, images, { recipe: model.recipe, trainer: network }, request);
}

async function embedAndSearchImages(request: Search): Promise<SearchResults> {
  const { flags, print, stream } = request;
  if (flags.model === undefined) {
    throw new WorkerUsageError(
      `--model is needed to embed the images of ${flags.index}; pass it, or give --index a file that circlet embed wrote`,
    );
  }
  const model = findModel(flags.model, flags);
  model.caveats.forEach((caveat) => print(caveat));
  await using images = await openImages(flags.index, 'auto', {
    ...flags,
    classLevel: flags.classLevel ?? rememberedLabels(model.recipe.data).classLevel,
  });
  images.caveats.forEach((caveat) => print(`${images.name}: ${caveat}`));
  const tensors = await readEmbeddingTensors(model);
  await using network = await startModel(model, tensors, request);
  const index = await embedIndex(flags.index, images, { model, tensors, trainer: network, print, stream });
  return await runQueries(index, images, { recipe: model.recipe, trainer: network }, request);
}

function startModel(model: FoundModel, tensors: EmbeddingTensors, { flags, runtime }: Search): Promise<LoadedNetwork> {
  // The page's file is checked before anything is embedded.
  if (flags.gallery !== undefined)
    assertWritable('--gallery', flags.gallery, [flags.index, flags.query], WorkerUsageError);
  return loadModel(model, tensors, runtime);
}

/** Embeds the queries, searches and prints. `images` are the index's images, or null if no gallery page is wanted. */
async function runQueries(
  index: EmbeddingRows,
  images: ImageDataset | null,
  { recipe, trainer }: Pick<EmbedDatasetOptions, 'recipe' | 'trainer'>,
  { flags, k, queries, print }: Search,
): Promise<SearchResults> {
  const { rows, model, mirrored } = index.about;
  const { maxBroken } = recipe.data;
  const blocks = embedDataset(queries, { recipe, trainer, unitLength: true, mirrored, maxBroken, print });
  const { threshold = -1 } = flags;
  const results = (await searchQueries(index, await collect(blocks), k)).map(({ query, neighbours }) => ({
    query,
    neighbours: neighbours.filter(({ similarity }) => similarity >= threshold - ROUNDING),
  }));
  const broken = queries.items.length - results.length;
  if (broken > 0) print(`${formatCount(broken)} ${skippedImages(recipe)} were skipped`);
  resultLines(results).forEach((line) => print(line));
  if (flags.gallery !== undefined && images !== null) {
    await writeGallery(flags.gallery, index, results, { queries, images });
    print(`the gallery page is in ${flags.gallery}`);
  }
  const found = { index: resolve(index.path), rows, model: model.sha256, k, broken, results };
  if (flags.json === true) print(JSON.stringify(found));
  return found;
}

/** Cosines between two models' embeddings mean nothing. @throws WorkerUsageError unless this model made the index */
export function mustHaveMade({ about, path }: EmbeddingsFile, model: FoundModel, tensors: EmbeddingTensors): void {
  if (hasHash(model.recipe, tensors, about.model.sha256)) return;
  const hash = modelHash(model.recipe, tensors);
  const short = (sha256: string): string => sha256.slice(0, 12);
  throw new WorkerUsageError(
    `--model: ${path} was made by model ${short(about.model.sha256)} (then at ${about.model.path}), not by model ${short(hash)} (at ${model.source}); use the original model, or embed the images again with this one`,
  );
}

/** Opens the images of an index, for thumbnails. @throws WorkerUsageError if they are not those that were embedded */
async function imagesOf(index: EmbeddingsFile, flags: SearchFlags, { recipe }: FoundModel): Promise<ImageDataset> {
  const { data } = index.about;
  const where = flags.images ?? data.path;
  const [kind, plugin] = [dataKind(data.kind), pluginOptionsOf(recipe.data, data.kind)];
  const images = await openImages(where, kind, { ...data.labels, ...flags }, data.readerVersion ?? 1, plugin);
  if (images.fingerprint === data.fingerprint) return images;
  throw new WorkerUsageError(
    `--images: ${index.path} was made from other images than those at ${where}; give the original folder, or embed the images again`,
  );
}
