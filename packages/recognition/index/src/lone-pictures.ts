// A lone picture is an image or face that grouping has put in no group. It is no item, and lives in its photo's record.
import type { EnrolledItem, IndexModel, NewItem } from './contract.ts';
import type { Enrol } from './enrol.ts';
import { unchangedFile } from './enrol-parts.ts';
import { IndexInputError } from './errors.ts';
import { markEnrolled } from './known-photos.ts';
import { type Part, type PhotoRecord, recordsAfter, recordsOf } from './photo-records.ts';
import { boxText, cropsOf } from './regions.ts';
import { readsOfStore } from './store-reads.ts';
import type { Store } from './store.ts';

export interface LonePictures {
  /** Returns a page of their keys, which may be empty although more follow. `next` is the `after` of the next page. */
  list(after: string): Promise<{ keys: string[]; next: string | null }>;
  /** Returns the image or the crop of the face, or null if it is no longer alone, or its file has changed or gone. */
  image(key: string): Promise<Buffer | null>;
  /** Enrols those of the pictures that are still alone. */
  name(keys: readonly string[], label: string): Promise<EnrolledItem[]>;
}

export function lonePictures(store: Store, model: IndexModel, enrol: Enrol): LonePictures {
  // After a change of model, the next grouping embeds the photo again.
  const aloneIn = (record: PhotoRecord): readonly Part[] => (record.model === model.sha256 ? record.alone : []);

  /** Returns the photos that have some of these pictures. */
  async function find(keys: readonly string[]): Promise<{ digest: string; record: PhotoRecord; parts: Part[] }[]> {
    const records = await recordsOf(
      store,
      keys.flatMap((key) => /^[0-9a-f]{32}/.exec(key) ?? []),
    );
    return records.flatMap(([digest, record]) => {
      const parts = aloneIn(record).filter((part) => keys.includes(keyOf(digest, part)));
      return parts.length === 0 ? [] : { digest, record, parts };
    });
  }

  return {
    async list(after) {
      const page = await recordsAfter(store, after);
      const keys = page.flatMap(([digest, record]) => aloneIn(record).map((part) => keyOf(digest, part)));
      return { keys, next: page.at(-1)?.[0] ?? null };
    },
    async image(key) {
      const [photo] = await find([key]);
      const bytes = photo && (await unchangedFile(photo.digest, photo.record, readsOfStore(store)));
      if (!bytes || photo.parts[0]?.box === undefined) return bytes ?? null;
      return (await cropsOf(bytes, photo.parts, model))[0] as Buffer;
    },
    async name(keys, label) {
      const photos = await find(keys);
      for (const { digest, record } of photos) {
        if ((await unchangedFile(digest, record, readsOfStore(store))) !== null) continue;
        throw new IndexInputError('Nothing was named, because a photo has changed or gone. Group the photos again.');
      }
      const items = photos.flatMap(({ record, parts }) => parts.map((part) => itemOf(record, part, label)));
      const enrolled = await enrol(items, { skipsKnown: true });
      // A tagged file has another digest than its record's, under which `enrol` has not found that.
      await markEnrolled(
        store,
        photos.flatMap(({ digest, parts }) => parts.map((part) => ({ ...part, digest }))),
      );
      return enrolled;
    },
  };
}

function keyOf(digest: string, { box }: Part): string {
  return box === undefined ? digest : `${digest},${boxText(box)}`;
}

/** As in grouping, a face keeps its crop, and one of several faces counts as chosen. */
function itemOf({ path, alone, enrolled }: PhotoRecord, { box, landmarks, vector }: Part, label: string): NewItem {
  const image = path as string;
  if (box === undefined || landmarks === undefined) return { image, label, vector };
  const faces = [{ box, landmarks, score: 1, embedding: vector }];
  return { image, label, faces, keepImage: true, ...(alone.length + enrolled.length > 1 && { box }) };
}
