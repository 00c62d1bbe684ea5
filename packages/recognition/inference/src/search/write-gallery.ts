import { formatCount, WorkerUsageError } from '@circlet/common';
import { writeOutput } from '@circlet/common/internal';
import { type ImageDataset, imageDigests } from '@circlet/data';
import { skipOf } from '@circlet/data/internal';
import { embeddingFiles, fieldsOf } from '../embed/about.ts';
import { jsonLines } from '../embed/json-lines.ts';
import { maybeLayoutOf } from '../embed/layout.ts';
import { MAX_GALLERY_PICTURES } from '../limits.ts';
import type { EmbeddingRows } from './embedding-index.ts';
import { galleryPage } from './gallery-page.ts';
import type { SearchResult } from './search-queries.ts';
import { thumbnails } from './thumbnails.ts';

/** Writes an HTML page with thumbnails of each query and its nearest `images`. @throws WorkerUsageError */
export async function writeGallery(
  file: string,
  { about, path }: EmbeddingRows,
  results: readonly SearchResult[],
  { queries, images }: { readonly queries: ImageDataset; readonly images: ImageDataset },
): Promise<void> {
  const perQuery = 1 + results.reduce((most, { neighbours }) => Math.max(most, neighbours.length), 0);
  const shown = results.slice(0, Math.max(1, Math.floor(MAX_GALLERY_PICTURES / perQuery)));
  const isCut = shown.length < results.length;
  const facts = [
    `${formatCount(results.length)} queries among ${formatCount(about.rows)} images of ${about.data.name}, by cosine, nearest first.`,
    ...(isCut ? [`This page shows the first ${formatCount(shown.length)} queries.`] : []),
    `Index ${path}, model ${about.model.sha256.slice(0, 12)}.`,
  ];
  const queryItems = shown.map(({ query }) => query.item);
  const indexItems = shown.flatMap(({ neighbours }) => neighbours.map(({ item }) => item));
  if (maybeLayoutOf(path) !== null) await assertUnchanged(path, images, new Set(indexItems));
  const queryPictures = await thumbnails(queries, queryItems);
  const indexPictures = await thumbnails(images, indexItems);
  await writeOutput(file, galleryPage({ results: shown, facts, queryPictures, indexPictures }), WorkerUsageError);
}

/** @throws WorkerUsageError if one of these images is no longer the picture that its row was computed from */
async function assertUnchanged(path: string, images: ImageDataset, items: ReadonlySet<unknown>): Promise<void> {
  for await (const line of jsonLines(embeddingFiles(path).items ?? path)) {
    const { item, id, digest } = fieldsOf(line);
    if (digest === undefined || !items.has(item)) continue;
    const [found] = await imageDigests(images, { items: [item as number] });
    if (found === digest || skipOf(images, item as number) !== undefined) continue;
    throw new WorkerUsageError(
      `--gallery: ${String(id)} has changed since it was embedded; run circlet embed again to update ${path}`,
    );
  }
}
