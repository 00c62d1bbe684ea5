import { formatCount, type ProgressStream, WorkerUsageError } from '@circlet/common';
import { assertWritable, writeOutput } from '@circlet/common/internal';
import { type ImageDataset, imageLoader, type LabelFlags, labelOptionsOf, openDataset } from '@circlet/data';
import { type DoubtfulLabel, findWrongLabels, searchGallery } from '@circlet/evaluation';
import { locateTensorflow } from '@circlet/tensorflow';
import { shapeOf } from '@circlet/training/loader';
import { type Embedded, embedItems, labelled } from '../embed/embed-items.ts';
import type { EmbeddedItem } from '../embed/layout.ts';
import { progressLine } from '../embed/progress-line.ts';
import { rowsAt } from '../embed/rows-at.ts';
import { asModelInput } from '../faces.ts';
import { findModel, loadModel, readEmbeddingTensors } from '../open-model.ts';
import { galleryPage } from '../search/gallery-page.ts';
import type { Neighbour } from '../search/search-queries.ts';
import { thumbnails } from '../search/thumbnails.ts';
import { engineSimilarity } from './similarity.ts';

/** The options of `circlet inspect --model`. */
export interface LabelCheckOptions {
  readonly model: string;
  readonly data: string;
  readonly kind: string;
  readonly outsideLinks: boolean;
  readonly labels: LabelFlags;
  /** The indices of copies within a class, which are skipped because they would vouch for each other's label. */
  readonly skipped: readonly number[];
  /** The HTML file that receives the pictures. */
  readonly page: string;
  readonly threads?: number | undefined;
}

/** An image that looks more like another class than like its own. */
export interface WrongLabel extends Pick<DoubtfulLabel, 'ownSimilarity' | 'suggestedSimilarity'> {
  readonly id: string;
  readonly class: string;
  readonly suggestedClass: string;
}

export interface LabelCheck {
  readonly checked: number;
  /** The most doubtful come first. */
  readonly images: readonly WrongLabel[];
  readonly page: string;
}

/** The page shows this many images, each beside this many of the suggested class and of its own. */
const MAX_SHOWN = 100;
const NUM_NEIGHBOURS = 3;

/** Lists the images whose label is most likely wrong, and writes a page of them. @throws WorkerUsageError, DataError */
export async function checkLabels(options: LabelCheckOptions, terminal: ProgressStream): Promise<LabelCheck> {
  const { kind, outsideLinks, page, threads } = options;
  const model = findModel(options.model);
  assertWritable('--gallery', page, [options.data], WorkerUsageError);
  await using dataset = await openDataset(options.data, { ...labelOptionsOf(options.labels), kind, outsideLinks });
  const skipped = new Set(options.skipped);
  const items = Int32Array.from(dataset.items.keys()).filter((item) => !skipped.has(item));
  const { directory } = locateTensorflow();
  await using trainer = await loadModel(model, await readEmbeddingTensors(model), { directory, threads });
  const { seed, data, model: network } = model.recipe;
  const dimension = network.embeddingDimension;
  const settings = { shape: shapeOf(model.recipe), seed, resize: data.resize, prefetch: 0, maxBroken: items.length };
  const imagesOrFaceCrops = await asModelInput(dataset, {
    recipe: model.recipe,
    detector: trainer.detector,
    items,
    stream: terminal,
  });
  await using loader = imageLoader(imagesOrFaceCrops, settings);
  const progress = progressLine(terminal);
  const numImages = items.length;
  const onShare = (fraction: number): void =>
    progress.update({ numDone: Math.round(fraction * numImages), numImages, numBefore: 0, numBroken: 0 });
  const load = (part: Int32Array) => loader.load({ items: part, augment: null });
  const embedded = await embedItems(trainer, load, items, dimension, { onShare });
  progress.end();

  using similarityBlock = engineSimilarity(); // This computes blocks of the cosine matrix on TensorFlow.
  const doubtful = await findWrongLabels({ ...labelled(dataset, embedded, dimension), similarityBlock });
  const images = doubtful.map(({ row, suggestedLabel, ...similarities }): WrongLabel => {
    const { id, class: own } = imageAt(dataset, embedded, row);
    return { id, class: own, suggestedClass: dataset.classes[suggestedLabel] as string, ...similarities };
  });
  await writeOutput(page, await pageOf(dataset, embedded, dimension, doubtful), WorkerUsageError);
  return { checked: embedded.items_N.length, images, page };
}

/** Returns an HTML page that shows each image with a doubtful label beside its nearest neighbours. */
async function pageOf(
  dataset: ImageDataset,
  embedded: Embedded,
  dimension: number,
  doubtful: readonly DoubtfulLabel[],
): Promise<string> {
  const { embeddings, labels } = labelled(dataset, embedded, dimension);
  const allRows = [...embedded.items_N.keys()];
  const nearestOfClass = async (query: number, label: number): Promise<Neighbour[]> => {
    const rows = allRows.filter((row) => labels[row] === label && row !== query);
    // Shapes: Q = 1 query, K = neighbours. `rows_QK` holds indices into `rows`.
    const { rows_QK, similarities_QK } = await searchGallery({
      queries: rowsAt(embeddings, dimension, [query]),
      blocks: [rowsAt(embeddings, dimension, rows)],
      dimension,
      numNeighbours: Math.min(NUM_NEIGHBOURS, rows.length),
    });
    return Array.from(rows_QK, (at, rank) => {
      const row = rows[at] as number;
      return { ...imageAt(dataset, embedded, row), row, similarity: similarities_QK[rank] as number };
    });
  };
  const results = await Promise.all(
    doubtful.slice(0, MAX_SHOWN).map(async ({ row, suggestedLabel }) => {
      const image = imageAt(dataset, embedded, row);
      const caption = `${image.id} is labelled ${image.class}, but looks like ${dataset.classes[suggestedLabel]}`;
      const neighbours = await Promise.all(
        [suggestedLabel, labels[row] as number].map((label) => nearestOfClass(row, label)),
      );
      return { query: { ...image, id: caption }, neighbours: neighbours.flat() }; // The page prints each `id`.
    }),
  );
  const shown = results.flatMap(({ query, neighbours }) => [query, ...neighbours].map(({ item }) => item));
  const pictures = await thumbnails(dataset, shown);
  const facts = [
    `${formatCount(doubtful.length)} of ${formatCount(allRows.length)} images of ${dataset.name} look more like another class than like their own. This page shows the ${results.length} most doubtful.`,
    'Each is followed by the nearest images of that class, and then by those of its own.',
  ];
  const title = 'Labels that are most likely wrong';
  return galleryPage({ title, results, facts, queryPictures: pictures, indexPictures: pictures });
}

/** Returns the image of a row of the embeddings. Its `item` is its index in the data set, where none is skipped. */
function imageAt({ items, classes }: ImageDataset, { items_N }: Embedded, row: number): EmbeddedItem {
  const item = items_N[row] as number;
  const { id = '', classIndex = -1 } = items.at(item) ?? {};
  return { item, id, class: classes[classIndex] ?? '' };
}
