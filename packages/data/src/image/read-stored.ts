import { stat } from 'node:fs/promises';
import { promisify } from 'node:util';
import { crc32, inflateRaw } from 'node:zlib';
import { describeSystemError, type DiskFault, diskFaultOf, FailedRead } from '../core/disk-faults.ts';
import { systemPath } from '../core/file-names.ts';
import type { ImageLocation, Images } from '../core/image-dataset.ts';
import { nameOf, readsOf, unlessStalled } from '../core/read-or-skip.ts';
import { retryRead } from '../core/retry-read.ts';
import { readPluginImage } from '../custom/plugin-dataset.ts';
import { preparedImage, type StoredImage } from '../formats/prepared/record.ts';
import { readRecord } from '../formats/recordio/framing.ts';
import { imageOf } from '../formats/recordio/image-record.ts';
import { assertImageSize, Containers, imageFileReader, type ReadRange, type RunBlocking } from './read-file.ts';

const ZIP_HEADER_BYTES = 30;
const inflate = promisify(inflateRaw);

export interface DiskOptions {
  /**
   * Only a decoder process has this. It reads synchronously, which takes a tenth of the CPU time, and tries each image
   * once. Its parent sees the failures of all decoders, and repeats those reads.
   */
  readonly runBlocking?: RunBlocking | undefined;
  /** The data set whose images are read. Without it, no image is skipped for a fault of the disk. */
  readonly images?: Images | undefined;
}

export interface StoredReader extends Disposable {
  /**
   * Returns an image's stored bytes without decoding them. It waits for a disk that fails or stalls.
   * @throws DiskFaultError or DataStorageError if the image may be intact, and any other Error if it is to be skipped
   */
  readonly stored: (location: ImageLocation) => Promise<StoredImage>;
}

export function storedReader({ runBlocking, images }: DiskOptions): StoredReader {
  return readerWith(runBlocking, (location, read) => {
    if (runBlocking !== undefined) return unlessStalled(nameOf(location), read);
    return images === undefined
      ? retryRead(nameOf(location), read, faultUnlessMissing)
      : readsOf(images).readOrSkip(location, read, probeImage);
  });
}

/** Without other images to try, a missing file counts as deleted, and is not waited for. */
function faultUnlessMissing(error: unknown, path: string): DiskFault | null {
  const fault = diskFaultOf(error, path);
  return fault?.isMissing === true ? null : fault;
}

/** Reads an image once, to see whether its disk works. */
export async function probeImage(location: ImageLocation): Promise<void> {
  using reader = readerWith(undefined, (_, read) => read());
  await reader.stored(location);
}

/** @param persist - Decides how often `read` is tried. */
function readerWith(
  runBlocking: RunBlocking | undefined,
  persist: (location: ImageLocation, read: () => Promise<StoredImage>) => Promise<StoredImage>,
): StoredReader {
  const containers = new Containers(runBlocking);
  const readImageFile = imageFileReader(runBlocking);
  let hasRead = false;

  /** An unmounted disk makes a listed file seem missing, and an expired login makes it seem forbidden. */
  async function markDiskFault(error: NodeJS.ErrnoException, { kind, path }: ImageLocation): Promise<Error> {
    const { code, syscall } = error;
    if (kind === 'plugin' || syscall === undefined || code === 'EISDIR') return error;
    if (syscall === 'open' && (code === 'EACCES' || code === 'EPERM')) {
      // The listing has called `stat` on a file. If that still works, only the file's own permissions are in the way.
      const isOwn = kind === 'file' ? await stat(systemPath(path)).then(Boolean, () => false) : !hasRead;
      if (isOwn) return error;
    }
    return new FailedRead({
      path,
      reason: describeSystemError(error),
      isMissing: kind === 'file' && code === 'ENOENT',
    });
  }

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
      const read = (): Promise<StoredImage> =>
        readOnce(location).catch(async (error: Error) => Promise.reject(await markDiskFault(error, location)));
      const image = await persist(location, read);
      hasRead ||= location.kind !== 'memory';
      return image;
    },
    [Symbol.dispose]: () => containers[Symbol.dispose](),
  };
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
