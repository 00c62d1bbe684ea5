// A cache entry is a structured clone whose typed arrays lie apart from the rest, so that they are neither copied nor
// limited to the size of one buffer. The file has the length of the rest, the rest, the arrays, and a checksum.
import { createHash } from 'node:crypto';
import { open, readdir, rm, stat, utimes, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { DefaultDeserializer, DefaultSerializer } from 'node:v8';
import { replaceFile } from '@circlet/common';
import { isInstance } from '@circlet/common/internal/realms';
import { acquireLock, tryLock } from '@circlet/common/shared-cache';
import { makeFolder, warnOfCache } from '@circlet/common/internal/folders';
import { ageOfMs } from '@circlet/common/internal/clocks';

const MAX_UNUSED_MS = 30 * 24 * 3_600_000;
/** Sorting or hashing millions of entries blocks the builder's event loop, and with it the heartbeat of its lock. */
const LOCK_OPTIONS = { busyMs: 15 * 60_000 };
const DIGEST_BYTES = 20;
const ARRAY_TYPES = [Buffer, Uint8Array, Uint16Array, Int32Array, Uint32Array, Float64Array, Float32Array] as const;

interface CacheEntry<T> {
  /** The entry's file, whose name ends with `.index`. */
  readonly path: string;
  readonly build: () => Promise<T>;
  readonly isWorthKeeping: (value: T) => boolean;
  readonly isUsable?: (value: T) => Promise<boolean>;
  readonly onStored?: (() => void) | undefined;
}

/**
 * Returns a stored value, or else builds and stores it while other processes that need it wait. A cache that is damaged
 * or cannot be written only costs the time to build the value. An entry is removed after a month without a use.
 */
export async function cachedValue<T>({ path, build, isWorthKeeping, isUsable, onStored }: CacheEntry<T>): Promise<T> {
  let rejectedDigest = '';
  const read = async (): Promise<{ value: T } | null> => {
    const entry = await readEntry<T>(path, rejectedDigest).catch(() => null);
    if (entry === null) return null;
    rejectedDigest = entry.digest;
    if ((await isUsable?.(entry.value)) === false) return null;
    await utimes(path, new Date(), new Date()).catch(() => undefined);
    return entry;
  };
  const stored = await read();
  if (stored !== null) return stored.value;

  await using lock = await tryLock(`${path}.lock`, LOCK_OPTIONS).catch(() => undefined);
  // A process that has waited releases the lock at once. If nothing was stored, all then build at the same time.
  if (lock === null)
    await acquireLock(`${path}.lock`, LOCK_OPTIONS).then((free) => free[Symbol.asyncDispose](), ignore);
  const builtMeanwhile = await read();
  if (builtMeanwhile !== null) return builtMeanwhile.value;
  const value = await build();
  await rm(path, { force: true }).catch(ignore);
  if (isWorthKeeping(value)) {
    await removeUnused(dirname(path)).catch(ignore);
    await writeEntry(path, value).then(onStored, warnOfCache);
  }
  return value;
}

function ignore(): void {}

async function removeUnused(folder: string): Promise<void> {
  for (const name of await readdir(folder)) {
    const path = join(folder, name);
    if (/\.index(?:\.runs)?$/.test(name) && ageOfMs((await stat(path)).mtimeMs) > MAX_UNUSED_MS) await rm(path);
  }
}

/** Removes all but the `count` most recently used entries of a folder whose names begin with `prefix`. */
export async function keepLatestEntries(folder: string, prefix: string, count: number): Promise<void> {
  const names = (await readdir(folder)).filter((name) => name.startsWith(prefix) && name.endsWith('.index'));
  const entries = await Promise.all(names.map(async (name) => ({ name, stats: await stat(join(folder, name)) })));
  entries.sort((first, second) => second.stats.mtimeMs - first.stats.mtimeMs);
  for (const { name } of entries.slice(count)) await rm(join(folder, name), { force: true });
}

async function writeEntry(path: string, value: unknown): Promise<void> {
  const arrays: Uint8Array[] = [];
  const serializer = Object.assign(new DefaultSerializer(), {
    _writeHostObject(array: NodeJS.TypedArray): void {
      serializer.writeUint32(ARRAY_TYPES.findIndex((type) => isInstance(array, type)));
      serializer.writeDouble(array.byteLength);
      arrays.push(new Uint8Array(array.buffer, array.byteOffset, array.byteLength));
    },
  });
  serializer.writeHeader();
  serializer.writeValue(value);
  const rest = serializer.releaseBuffer();
  const length = Buffer.alloc(4);
  length.writeUInt32LE(rest.length);
  const parts = [length, rest, digestOf([rest]), ...arrays, digestOf([rest, ...arrays])];
  makeFolder(dirname(path));
  // An entry may name people, or hold their embeddings.
  await replaceFile(path, (partial) => writeFile(partial, parts, { mode: 0o600 }));
}

/** Returns null for a damaged entry, and for the one with the checksum `skippedDigest`. */
async function readEntry<T>(path: string, skippedDigest: string): Promise<{ value: T; digest: string } | null> {
  await using file = await open(path, 'r');
  const { size } = await file.stat();
  let position = 0;
  const fill = async <Bytes extends Uint8Array>(bytes: Bytes): Promise<Bytes> => {
    for (let filled = 0; filled < bytes.length;) {
      const { bytesRead } = await file.read(bytes, filled, bytes.length - filled, position);
      if (bytesRead === 0) throw new Error('the entry ends early');
      [filled, position] = [filled + bytesRead, position + bytesRead];
    }
    return bytes;
  };
  const { buffer: digest } = await file.read(Buffer.alloc(DIGEST_BYTES), 0, DIGEST_BYTES, size - DIGEST_BYTES);
  if (digest.toString('hex') === skippedDigest) return null;
  const rest = await fill(Buffer.alloc(Math.min(size, (await fill(Buffer.alloc(4))).readUInt32LE())));
  // The rest has a checksum of its own, because it says how much memory to allocate.
  if (!digestOf([rest]).equals(await fill(Buffer.alloc(DIGEST_BYTES)))) return null;

  const arrays: Uint8Array[] = [];
  const deserializer = Object.assign(new DefaultDeserializer(rest), {
    _readHostObject(): NodeJS.TypedArray {
      const type = ARRAY_TYPES[deserializer.readUint32()];
      const memory = new ArrayBuffer(deserializer.readDouble());
      arrays.push(new Uint8Array(memory));
      return type?.name === 'Buffer' ? Buffer.from(memory) : new (type as Uint8ArrayConstructor)(memory);
    },
  });
  deserializer.readHeader();
  const value = deserializer.readValue() as T;
  for (const array of arrays) await fill(array);
  return digestOf([rest, ...arrays]).equals(digest) ? { value, digest: digest.toString('hex') } : null;
}

function digestOf(parts: readonly Uint8Array[]): Buffer {
  return parts.reduce((hash, part) => hash.update(part), createHash('sha1')).digest();
}
