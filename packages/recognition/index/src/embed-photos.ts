// This is the first step of grouping photos. The index caches a record of each photo under its key (`photoKeys`), so only
// new photos are embedded. A photo's parts are its faces, or else the whole image. If it shows Anna, who is in the
// index, and a stranger, its record has Anna's box in `enrolled` and the stranger's embedding in `alone`.
import { messageOf } from '@circlet/common';
import { isDeepEqual } from '@circlet/common/internal/realms';
import { fingerprintOfFile } from '@circlet/data/copies';
import { areaOf, sharedArea } from '@circlet/data/faces';
import type { ImageReads } from '@circlet/data/internal';
import type { GroupPhotosOptions, IndexModel } from './contract.ts';
import { imageBytes, unitVector } from './inputs.ts';
import type { PhotoKeys } from './photo-keys.ts';
import type { Part, PhotoRecord } from './photo-records.ts';
import { embed, isFaceModel } from './regions.ts';

export interface PhotoFile {
  readonly path: string;
  /** The photo's key, which is the digest of the first file that had its pixels. */
  readonly digest: string;
}

interface IndexContents {
  readonly keys: PhotoKeys;
  readonly records: ReadonlyMap<string, PhotoRecord>;
  /** The enrolled items are keyed by their photo's digest. This file looks up no numeric keys. */
  readonly items: ReadonlyMap<string | number, readonly Pick<Part, 'box'>[]>;
  /** Adds to `records`. It is called after each batch, so that an interrupted run loses little. */
  save(records: (readonly [digest: string, PhotoRecord])[]): Promise<void>;
}

const IMAGES_PER_BATCH = 64;
/** An error with such a code concerns only one file, which is skipped. */
const BAD_FILE_CODE = /^CIRCLET_(?:DATA_IMAGE_|INDEX_INPUT)/;

/** Returns the readable files, each of which then has a record. */
export async function embedPhotos(
  paths: readonly string[],
  reads: ImageReads,
  model: IndexModel,
  { keys, records, items, save }: IndexContents,
  { signal, onProgress }: GroupPhotosOptions,
): Promise<{ files: PhotoFile[]; skipped: { path: string; reason: string }[]; numEmbedded: number }> {
  const files: PhotoFile[] = [];
  const skipped: { path: string; reason: string }[] = [];
  let numEmbedded = 0;

  async function newRecord({ path, digest }: PhotoFile, bytes: Uint8Array): Promise<PhotoRecord> {
    // An old record also lists items that the user has removed, which must not be grouped again.
    const enrolledBefore = [...(records.get(digest)?.enrolled ?? []), ...(items.get(digest) ?? [])];
    const record = { model: model.sha256, minFaceSize: model.minFaceSize, path, isNew: true };
    if (!isFaceModel(model) && enrolledBefore.length > 0) {
      const wholeImage = {}; // This part has no box. It is enrolled, so nothing is left to embed.
      return { ...record, alone: [], enrolled: [wholeImage], fingerprint: null };
    }
    const parts = await partsOf(bytes, model);
    numEmbedded++;
    const enrolled = enrolledBefore.map((item) => enrolledPart(item, parts));
    const unlabelledParts = parts.filter((part) => !enrolled.some((other) => isSamePart(part, other)));
    return { ...record, alone: unlabelledParts, enrolled, fingerprint: await fingerprintOfFile(bytes) };
  }

  for (let first = 0; first < paths.length; first += IMAGES_PER_BATCH) {
    signal?.throwIfAborted();
    // Files of one picture in a batch share a promise, so that they are embedded once.
    const promiseByDigest = new Map<string, Promise<PhotoRecord>>();
    const toSave = new Map<string, PhotoRecord>();
    const batch = paths.slice(first, first + IMAGES_PER_BATCH).map(async (path): Promise<PhotoFile[]> => {
      try {
        const bytes = await imageBytes(path, reads);
        const file = { path, digest: await keys.ofFile(bytes, path) };
        if (isUpToDate(records.get(file.digest), model)) return [file];
        const record = promiseByDigest.get(file.digest) ?? newRecord(file, bytes);
        promiseByDigest.set(file.digest, record);
        toSave.set(file.digest, await record);
        return [file];
      } catch (error) {
        if (!BAD_FILE_CODE.test((error as NodeJS.ErrnoException).code ?? '')) throw error;
        skipped.push({ path, reason: messageOf(error) });
        return [];
      }
    });
    for (const file of (await Promise.all(batch)).flat()) {
      files.push(file);
      const record = toSave.get(file.digest) ?? (records.get(file.digest) as PhotoRecord);
      const picture = keys.pictureOf(file.digest);
      if (!isDeepEqual(record.picture, picture)) toSave.set(file.digest, { ...record, picture });
    }
    await save([...toSave]);
    await keys.save();
    onProgress?.(files.length + skipped.length, skipped.length);
  }
  return { files, skipped, numEmbedded };
}

/** An item that was enrolled without a box is the photo's main face, which is its first part. */
function enrolledPart(item: Pick<Part, 'box'>, [mainFace]: readonly Part[]): Pick<Part, 'box'> {
  const { box = mainFace?.box } = item;
  return box ? { box } : {};
}

/** Tells whether a record has all that the model would find in its photo. */
function isUpToDate(record: PhotoRecord | undefined, { sha256, minFaceSize = 0 }: IndexModel): boolean {
  return record?.model === sha256 && (record.minFaceSize ?? 0) <= minFaceSize;
}

async function partsOf(bytes: Uint8Array, model: IndexModel): Promise<Part[]> {
  if (!isFaceModel(model)) return [{ vector: await embed(model, bytes) }];
  const faces = await model.embedFaces(bytes, { scope: 'all' });
  return faces.map(({ box, landmarks, embedding }) => ({ box, landmarks, vector: unitVector(embedding, model) }));
}

/** Tells whether two parts of one photo are the same, although another detector may have drawn one of the boxes. */
export function isSamePart({ box }: Pick<Part, 'box'>, { box: other }: Pick<Part, 'box'>): boolean {
  if (box === undefined || other === undefined) return box === other;
  return sharedArea(box, other) > 0.5 * Math.max(areaOf(box), areaOf(other));
}
