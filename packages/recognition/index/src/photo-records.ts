// What an index remembers of the photos that it has grouped, so that none is embedded twice.
import type { IndexItem } from './contract.ts';
import type { PhotoRow, Picture, Store } from './store.ts';

/** A whole image or a face, with its embedding. */
export interface Part extends Pick<IndexItem, 'box' | 'landmarks'> {
  readonly vector: Float32Array;
}

export interface PhotoRecord {
  /** The hash of the model that embedded the photo. It is null if the embeddings have been erased. */
  readonly model: string | null;
  /** Faces of fewer pixels than this were not sought. */
  readonly minFaceSize?: number | undefined;
  /** This stays when the photo's items are removed, so that a tag in its file does not bring them back. */
  readonly picture?: Picture | undefined;
  /** The parts that have no label. */
  readonly alone: readonly Part[];
  /** The parts that have become items. They stay listed when their items are removed, and so never return. */
  readonly enrolled: readonly Pick<Part, 'box'>[];
  /** Whether no grouping has been completed since the photo was embedded. */
  readonly isNew: boolean;
  /** The path and the fingerprint are stored only while a part is alone, so that a removed item leaves neither. */
  readonly path: string | null;
  /** This tiny thumbnail also matches resized copies, whereas a digest is the hash of the exact file. */
  readonly fingerprint: Uint8Array | null;
}

const RECORDS_PER_CALL = 2000;

/** Returns the records by the keys of their photos. */
export async function readRecords(store: Store): Promise<Map<string, PhotoRecord>> {
  const records = new Map<string, PhotoRecord>();
  for (let after: string | undefined = ''; after !== undefined;) {
    const page = await recordsAfter(store, after);
    for (const [key, record] of page) records.set(key, record);
    after = page.at(-1)?.[0];
  }
  return records;
}

/** Returns a page of records, in the order of their keys. */
export async function recordsAfter(store: Store, after: string): Promise<(readonly [key: string, PhotoRecord])[]> {
  return (await store.readPhotos(after, RECORDS_PER_CALL)).map(parsed);
}

export async function recordsOf(
  store: Store,
  keys: readonly string[],
): Promise<(readonly [key: string, PhotoRecord])[]> {
  return (await store.photosOf(keys)).map(parsed);
}

export async function writeRecords(
  store: Store,
  records: readonly (readonly [digest: string, PhotoRecord])[],
): Promise<void> {
  for (let first = 0; first < records.length; first += RECORDS_PER_CALL) {
    const page = records.slice(first, first + RECORDS_PER_CALL);
    await store.writePhotos(page.map(([digest, record]) => ({ digest, json: encoded(record) })));
  }
}

function encoded({ alone, path, fingerprint, ...rest }: PhotoRecord): string {
  const base64 = ({ buffer, byteOffset, byteLength }: ArrayBufferView): string =>
    Buffer.from(buffer, byteOffset, byteLength).toString('base64');
  return JSON.stringify({
    ...rest,
    alone: alone.map((part) => ({ ...part, vector: base64(part.vector) })),
    path: alone.length > 0 ? path : null,
    fingerprint: alone.length > 0 && fingerprint !== null ? base64(fingerprint) : null,
  });
}

function parsed({ digest, json }: PhotoRow): readonly [key: string, PhotoRecord] {
  return [digest, JSON.parse(json, decoded) as PhotoRecord];
}

function decoded(key: string, value: unknown): unknown {
  if (typeof value !== 'string' || (key !== 'vector' && key !== 'fingerprint')) return value;
  const bytes = new Uint8Array(Buffer.from(value, 'base64'));
  return key === 'vector' ? new Float32Array(bytes.buffer) : bytes;
}
