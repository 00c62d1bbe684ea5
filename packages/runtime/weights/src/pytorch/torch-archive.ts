import { crc32 } from 'node:zlib';
import { type Entry, openPromise, type ZipFile } from 'yauzl';
import { memorySource, type PickleValue, readPickle } from '@circlet/data/pickle';
import { WeightsFormatError, WeightsUnsupportedError } from '../errors.ts';
import { MAX_WEIGHTS_PICKLE_BYTES, MAX_WEIGHTS_TENSORS } from '../limits.ts';
import { FORMAT, assertLittleEndian, withStateDictRemedy, type TorchFile } from './torch-file.ts';
import { loadStorage, TORCH_NAMES } from './torch-names.ts';

/**
 * Opens the format of `torch.save` since PyTorch 1.6: an uncompressed zip file with all entries in one folder.
 *
 * @throws WeightsFormatError, WeightsUnsupportedError
 */
export async function openTorchArchive(path: string): Promise<TorchFile> {
  const zip = await openPromise(path, { lazyEntries: true, autoClose: false }).catch((cause: unknown) => {
    throw damaged(path, cause);
  });
  try {
    const entries = await entriesOf(path, zip);
    const order = entries.get('byteorder');
    if (order !== undefined) {
      // The entry says "little" or "big". A much longer one is refused without being read.
      const isShort = order.uncompressedSize <= 16;
      assertLittleEndian(path, isShort ? new TextDecoder().decode(await contentOf(path, zip, order)) : '?');
    }
    return {
      value: await unpickle(path, zip, entries.get('data.pkl') as Entry),
      sizeOf: (key) => entries.get(`data/${key}`)?.uncompressedSize ?? null,
      read: (key) => contentOf(path, zip, entries.get(`data/${key}`) as Entry),
      [Symbol.asyncDispose]() {
        zip.close();
        return Promise.resolve();
      },
    };
  } catch (error) {
    zip.close();
    throw error;
  }
}

async function unpickle(path: string, zip: ZipFile, entry: Entry): Promise<PickleValue> {
  const size = entry.uncompressedSize;
  if (size > MAX_WEIGHTS_PICKLE_BYTES) {
    const expected = `expected at most ${MAX_WEIGHTS_PICKLE_BYTES} bytes in data.pkl`;
    throw new WeightsFormatError(path, FORMAT, `${expected}, got ${size}`);
  }
  const pickle = memorySource(Buffer.from((await contentOf(path, zip, entry)).buffer));
  // If the pickle cannot be read, the error advises saving only `model.state_dict()`.
  return withStateDictRemedy(
    path,
    () => readPickle(pickle, { names: TORCH_NAMES, unknownNames: 'opaque', load: loadStorage }).value,
  );
}

/** Reads an entry into a new buffer, and verifies its checksum. */
async function contentOf(path: string, zip: ZipFile, entry: Entry): Promise<Uint8Array> {
  const bytes = new Uint8Array(entry.uncompressedSize);
  let at = 0;
  try {
    for await (const piece of await zip.openReadStreamPromise(entry)) {
      bytes.set(piece as Uint8Array, at);
      at += (piece as Uint8Array).length;
    }
  } catch (cause) {
    throw damaged(path, cause);
  }
  if (at !== bytes.length || crc32(bytes) !== entry.crc32) {
    throw new WeightsFormatError(path, FORMAT, `its entry ${entry.fileName} has a wrong checksum`);
  }
  return bytes;
}

/** Returns the entries by their paths relative to the folder of data.pkl. */
async function entriesOf(path: string, zip: ZipFile): Promise<Map<string, Entry>> {
  const all = new Map<string, Entry>();
  try {
    for await (const entry of zip.eachEntry()) {
      all.set(entry.fileName, entry);
      if (all.size > 2 * MAX_WEIGHTS_TENSORS) {
        throw new Error(`expected at most ${2 * MAX_WEIGHTS_TENSORS} files in it, got more`);
      }
    }
  } catch (cause) {
    throw damaged(path, cause);
  }
  const pickle = [...all.keys()].find((name) => /^[^/]*\/?data\.pkl$/.test(name));
  if (pickle === undefined) throw new WeightsFormatError(path, FORMAT, 'it is a zip file without data.pkl');
  const folder = pickle.slice(0, -'data.pkl'.length);
  const inFolder = new Map<string, Entry>();
  for (const [name, entry] of all) {
    // A TorchScript archive also holds compressed source code, which is not needed.
    if (!name.startsWith(folder) || name.startsWith(`${folder}code/`)) continue;
    if (entry.isEncrypted() || entry.compressionMethod !== 0 || entry.compressedSize !== entry.uncompressedSize) {
      throw new WeightsUnsupportedError(path, `has ${name} compressed or encrypted`, 'torch.save stores it as it is');
    }
    if (entry.relativeOffsetOfLocalHeader + entry.uncompressedSize > zip.fileSize) {
      throw new WeightsFormatError(path, FORMAT, `${name} lies beyond the end of the file`);
    }
    inFolder.set(name.slice(folder.length), entry);
  }
  return inFolder;
}

function damaged(path: string, cause: unknown): WeightsFormatError {
  const { message } = cause as Error;
  // A zip file's directory is at its end, so yauzl reports a truncated file as lacking the directory.
  const problem = message.startsWith('End of central directory') ? 'it is cut off or damaged at its end' : message;
  return new WeightsFormatError(path, FORMAT, problem, { cause });
}
