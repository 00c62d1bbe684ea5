// The last step of grouping adds each part (a face, or a whole image) that got a label to the index. In the record of
// its photo, the part moves from `alone` to `enrolled`, so that no later grouping adds it again.
import { imageDigest } from '@circlet/data';
import { fingerprintOfFile } from '@circlet/data/copies';
import type { ImageReads } from '@circlet/data/internal';
import type { IndexModel } from './contract.ts';
import { IndexImagesError } from './errors.ts';
import { maybeImageBytes } from './inputs.ts';
import { type Entry, withEnrolled } from './known-photos.ts';
import type { LiveLabels } from './live-labels.ts';
import { type Part, type PhotoRecord, writeRecords } from './photo-records.ts';
import { cropsOf, hasPicture } from './regions.ts';
import type { NewRow, Store } from './store.ts';

const PHOTOS_PER_WRITE = 500;

/** Stores the parts that have been given a label, and returns their number. */
export async function enrolParts(
  store: Store,
  model: IndexModel,
  photos: readonly Entry[],
  reads: ImageReads,
  labels: LiveLabels,
  signal: AbortSignal | undefined,
): Promise<number> {
  const labelledParts = ({ alone }: PhotoRecord): Part[] => alone.filter((part) => labels.get(part) !== undefined);
  let numAdded = 0;
  for (let first = 0; first < photos.length; first += PHOTOS_PER_WRITE) {
    const batch = photos.slice(first, first + PHOTOS_PER_WRITE);

    // 1. Each part gets a database row without a label. A face's row holds its crop, for display.
    const rowOf = new Map<Part, Omit<NewRow, 'label'>>();
    for (const [digest, record] of batch) {
      signal?.throwIfAborted();
      const { path, picture } = record;
      const parts = labelledParts(record);
      const hasFaces = parts[0]?.box !== undefined;
      const crops = hasFaces ? await cropsOf(await readUnchangedFile(digest, record, reads), parts, model) : [];
      // One of several faces counts as chosen by hand, so `index add` does not relabel it by its photo's folder.
      const isChosen = record.alone.length + record.enrolled.length > 1;
      for (const [at, part] of parts.entries()) {
        const image = crops[at] ?? null;
        const fingerprint = image === null ? record.fingerprint : await fingerprintOfFile(image);
        rowOf.set(part, {
          ...part,
          metadata: {},
          path,
          digest,
          picture,
          image,
          fingerprint,
          ...(isChosen && { isChosen }),
        });
      }
    }

    // 2. The rows get their labels last, because the user may rename or remove labels during the slow cropping.
    await labels.refresh();
    const parts = batch.flatMap(([, record]) => labelledParts(record));
    const rows = parts.map((part) => ({ ...rowOf.get(part), label: labels.get(part) }) as NewRow);

    // 3. The rows and the records are written. After a crash between the two, `outdatedRecords` repairs the records.
    const changed = batch
      .filter(([, record]) => record.isNew || labelledParts(record).length > 0)
      .map(([digest, record]): Entry => [digest, { ...withEnrolled(record, labelledParts(record)), isNew: false }]);
    if (rows.length > 0) labels.markStored(parts, await store.add(model, rows));
    await writeRecords(store, changed);
    numAdded += rows.length;
  }
  return numAdded;
}

/** Returns the file of a record that has parts without a label, or null if it has changed or gone. */
export async function unchangedFile(
  digest: string,
  { path, picture }: PhotoRecord,
  reads: ImageReads,
): Promise<Buffer | null> {
  const bytes = await maybeImageBytes(path as string, reads);
  return bytes !== null && (imageDigest(bytes) === digest || (await hasPicture(bytes, picture))) ? bytes : null;
}

async function readUnchangedFile(digest: string, record: PhotoRecord, reads: ImageReads): Promise<Uint8Array> {
  const bytes = await unchangedFile(digest, record, reads);
  if (bytes !== null) return bytes;
  throw new IndexImagesError(
    `${record.path} has changed or gone since it was read. Group the photos again, which goes on from here.`,
  );
}
