// Reads the files that are to be grouped, and embeds those that an index does not remember.
// A photo's parts are its faces, or else the whole image. Its record lists those that have been `enrolled` as items,
// and those that are still `alone`, without a label.
import { messageOf } from '@circlet/common';
import { imageDigest } from '@circlet/data';
import { fingerprintOfFile } from '@circlet/data/copies';
import { areaOf, sharedArea } from '@circlet/data/faces';
import type { GroupPhotosOptions, IndexModel } from './contract.ts';
import { imageBytes, unitVector } from './inputs.ts';
import type { Part, PhotoRecord } from './photo-records.ts';
import { embed, isFaceModel } from './regions.ts';

export interface PhotoFile {
  readonly path: string;
  readonly digest: string;
}

interface IndexContents {
  readonly records: ReadonlyMap<string, PhotoRecord>;
  /** The items of each digest. */
  readonly items: ReadonlyMap<string | number, readonly Pick<Part, 'box'>[]>;
  /** Adds to `records`. It is called after each batch, so that an interrupted run loses little. */
  save(records: (readonly [digest: string, PhotoRecord])[]): Promise<void>;
}

const IMAGES_PER_BATCH = 64;

/** Returns the readable files, each of which then has a record. */
export async function embedPhotos(
  paths: readonly string[],
  model: IndexModel,
  { records, items, save }: IndexContents,
  { signal, onProgress }: GroupPhotosOptions,
): Promise<{ files: PhotoFile[]; skipped: { path: string; reason: string }[]; numEmbedded: number }> {
  const files: PhotoFile[] = [];
  const skipped: { path: string; reason: string }[] = [];
  let numEmbedded = 0;

  async function newRecord({ path, digest }: PhotoFile, bytes: Uint8Array): Promise<PhotoRecord> {
    const enrolledBefore = [...(records.get(digest)?.enrolled ?? []), ...(items.get(digest) ?? [])];
    const record = { model: model.sha256, minFaceSize: model.minFaceSize, path, isNew: true };
    // The whole image, which is a part without a box, is enrolled and needs no embedding.
    if (!isFaceModel(model) && enrolledBefore.length > 0)
      return { ...record, alone: [], enrolled: [{}], fingerprint: null };
    const parts = await partsOf(bytes, model);
    numEmbedded++;
    // A face model's item without a box is the photo's main face.
    const enrolled = enrolledBefore.map(({ box = parts[0]?.box }) => ({ ...(box && { box }) }));
    const alone = parts.filter((part) => !enrolled.some((other) => isSamePart(part, other)));
    return { ...record, alone, enrolled, fingerprint: await fingerprintOfFile(bytes) };
  }

  for (let first = 0; first < paths.length; first += IMAGES_PER_BATCH) {
    signal?.throwIfAborted();
    const [started, finished] = [new Map<string, Promise<PhotoRecord>>(), new Map<string, PhotoRecord>()];
    const batch = paths.slice(first, first + IMAGES_PER_BATCH).map(async (path): Promise<PhotoFile[]> => {
      try {
        const bytes = await imageBytes(path);
        const file = { path, digest: imageDigest(bytes) };
        if (isUpToDate(records.get(file.digest), model)) return [file];
        // Identical files of one batch are embedded once.
        const record = started.get(file.digest) ?? newRecord(file, bytes);
        started.set(file.digest, record);
        finished.set(file.digest, await record);
        return [file];
      } catch (error) {
        if (!/^CIRCLET_(?:DATA_IMAGE_|INDEX_INPUT)/.test((error as NodeJS.ErrnoException).code ?? '')) throw error;
        skipped.push({ path, reason: messageOf(error) });
        return [];
      }
    });
    files.push(...(await Promise.all(batch)).flat());
    await save([...finished]);
    onProgress?.(files.length + skipped.length, skipped.length);
  }
  return { files, skipped, numEmbedded };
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
