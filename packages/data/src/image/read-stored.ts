import { promisify } from 'node:util';
import { crc32, inflateRaw } from 'node:zlib';
import { describeSystemError, type DiskFault, diskFaultOf } from '../core/disk-faults.ts';
import type { ImageLocation } from '../core/image-dataset.ts';
import { retryRead, retrySeconds } from '../core/retry-read.ts';
import { readPluginImage } from '../custom/plugin-dataset.ts';
import { preparedImage, type StoredImage } from '../formats/prepared/record.ts';
import { readRecord } from '../formats/recordio/framing.ts';
import { imageOf } from '../formats/recordio/image-record.ts';
import { isDiskGone, isRestReadable, type Probe } from './probes.ts';
import { assertImageSize, Containers, imageFileReader, type ReadRange, type RunBlocking } from './read-file.ts';

const ZIP_HEADER_BYTES = 30;
const inflate = promisify(inflateRaw);
/** An image is at fault once it has failed for this long while the rest of its source could be read. */
const FAILS_ALONE_SECONDS = 10;

export interface DiskOptions {
  /** Returns other images of the data set, which show whether a failed read is the image's fault or the disk's. */
  readonly probes?: (() => readonly Probe[]) | undefined;
  /** A decoder process reads synchronously, which takes a tenth of the CPU time, and delays nothing else there. */
  readonly runBlocking?: RunBlocking | undefined;
}

export interface StoredReader extends Disposable {
  /**
   * Returns an image's stored bytes without decoding them. It waits for a disk that fails or stalls.
   * @throws DiskFaultError or DataStorageError if the image may be intact, and any other Error if it is at fault
   */
  readonly stored: (location: ImageLocation) => Promise<StoredImage>;
}

export function storedReader({ probes = () => [], runBlocking }: DiskOptions): StoredReader {
  const containers = new Containers(runBlocking);
  const readImageFile = imageFileReader(runBlocking);
  let hasRead = false;

  /** An unmounted disk makes its files seem missing, and an expired login makes them seem forbidden. */
  const mayBeDiskFault = ({ code, syscall }: NodeJS.ErrnoException): boolean =>
    syscall !== undefined && (code === 'ENOENT' || (hasRead && (code === 'EACCES' || code === 'EPERM')));

  async function readOnce(location: ImageLocation): Promise<StoredImage> {
    const { path } = location;
    switch (location.kind) {
      case 'file':
        return { kind: 'encoded', bytes: await readImageFile(path) };
      case 'memory':
        return { kind: 'encoded', bytes: location.contents };
      case 'plugin':
        return await (runBlocking?.(nameOf(location), () => readPluginImage(location)) ?? readPluginImage(location));
      default:
        return await containers.use(path, (read) => readContained(read, location));
    }
  }

  return {
    async stored(location) {
      // Object storage retries by itself.
      const record = location.kind === 'prepared' ? (location.record ?? (await location.fetch?.())) : undefined;
      if (record !== undefined) return preparedImage(record);
      const missing = new Set<unknown>();
      const hasFailedAlone = loneFailureCheck(() => isRestReadable(location, probes()));
      // The disk may have returned between the read and the probes, so only a second read can blame the image.
      const read = (): Promise<StoredImage> =>
        readOnce(location).catch(async (error: NodeJS.ErrnoException) => {
          if (mayBeDiskFault(error)) {
            if (!(await isDiskGone(location, probes()))) return await readOnce(location);
            missing.add(error);
          } else if (diskFaultOf(error) !== null && (await hasFailedAlone())) {
            return await readOnce(location).catch(blameImage);
          }
          throw error;
        });
      const faultOf = (error: unknown, path: string): DiskFault | null =>
        missing.delete(error) ? { path, reason: describeSystemError(error as Error) } : diskFaultOf(error, path);
      const image = await retryRead(nameOf(location), read, faultOf);
      hasRead ||= location.kind !== 'memory';
      return image;
    },
    [Symbol.dispose]: () => containers[Symbol.dispose](),
  };
}

/** Returns a function to call after each failed read of one image. It is true after two good `probe`s in a row. */
function loneFailureCheck(probe: () => Promise<boolean>): () => Promise<boolean> {
  let [probedMs, wasReadable] = [-Infinity, false];
  return async () => {
    // The verdict must come well before the wait for the disk ends.
    const intervalMs = 1000 * Math.min(FAILS_ALONE_SECONDS, retrySeconds() / 4);
    if (performance.now() - probedMs < intervalMs) return false;
    probedMs = performance.now();
    const isReadable = await probe();
    if (isReadable && (wasReadable || intervalMs === 0)) return true;
    wasReadable = isReadable;
    return false;
  };
}

/** The new error has no `cause`, in which callers would find a fault of the disk. */
function blameImage(error: unknown): never {
  const fault = diskFaultOf(error);
  throw fault === null ? error : new Error(`${fault.reason} in every attempt, while other images can be read`);
}

function nameOf(location: ImageLocation): string {
  return location.kind === 'plugin' ? `${location.id} of ${location.path}` : location.path;
}

type ContainedImage = Exclude<ImageLocation, { readonly kind: 'file' | 'memory' | 'plugin' }>;

async function readContained(read: ReadRange, location: ContainedImage): Promise<StoredImage> {
  switch (location.kind) {
    case 'zip':
      return { kind: 'encoded', bytes: await readZipEntry(read, location) };
    case 'bytes': {
      assertImageSize(location.bytes);
      const bytes = await read(location.offset, location.bytes);
      // A pickle may store binary data as Python's `data.decode('latin1').encode('utf8')`, which this reverses.
      const isText = location.isLatin1Text === true;
      return { kind: 'encoded', bytes: isText ? Buffer.from(bytes.toString('utf8'), 'latin1') : bytes };
    }
    case 'recordio':
      return { kind: 'encoded', bytes: imageOf(await readRecord(read, location.offset)) };
    case 'prepared':
      return preparedImage(await read(location.offset, location.bytes));
    case 'pixels': {
      const { height, width, channels, offset } = location;
      const values = await read(offset, height * width * channels);
      return { kind: 'pixels', pixels: { height, width, channels, values } };
    }
  }
}

/** Inflates at most the size that the central directory states, which guards against zip bombs. */
async function inflateEntry(stored: Buffer, bytes: number): Promise<Buffer> {
  try {
    return await inflate(stored, { maxOutputLength: Math.max(1, bytes) });
  } catch (cause) {
    throw new Error(`damaged in the zip file (${(cause as Error).message})`, { cause });
  }
}

/** Reads a zip entry. Its data follows a local header, whose length varies (zip specification, APPNOTE 4.3.7). */
async function readZipEntry(read: ReadRange, entry: Extract<ImageLocation, { readonly kind: 'zip' }>): Promise<Buffer> {
  assertImageSize(Math.max(entry.bytes, entry.compressedBytes));
  const header = await read(entry.headerOffset, ZIP_HEADER_BYTES);
  if (header.readUInt32LE(0) !== 0x04034b50) throw new Error('no zip entry at its offset');
  const nameBytes = header.readUInt16LE(26);
  const extraFieldBytes = header.readUInt16LE(28);
  const dataOffset = entry.headerOffset + ZIP_HEADER_BYTES + nameBytes + extraFieldBytes;
  const stored = await read(dataOffset, entry.compressedBytes);
  const bytes = entry.deflated ? await inflateEntry(stored, entry.bytes) : stored;
  if (bytes.length !== entry.bytes || crc32(bytes) !== entry.crc32)
    throw new Error('damaged in the zip file (checksum)');
  return bytes;
}
