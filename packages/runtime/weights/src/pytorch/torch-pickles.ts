import { type FileHandle, open } from 'node:fs/promises';
import { isInstance } from '@circlet/common/internal/realms';
import { fileSource, isArray, type PickleValue, readPickle } from '@circlet/data/pickle';
import { WeightsFormatError } from '../errors.ts';
import { MAX_WEIGHTS_PICKLE_BYTES, MAX_WEIGHTS_TENSORS } from '../limits.ts';
import { FORMAT, assertLittleEndian, withStateDictRemedy, type TorchFile } from './torch-file.ts';
import { loadStorage, StorageReference, TORCH_NAMES, type TorchStorage } from './torch-names.ts';

/** Where the values of a storage lie in the file. */
interface ByteRange {
  readonly offset: number;
  readonly bytes: number;
}

/**
 * Opens the format of `torch.save` before PyTorch 1.6 (`_legacy_save` in torch/serialization.py). It has five pickles:
 * a magic number, the version, system information, the value and the keys of its storages. Each storage follows as an
 * int64 count and its values.
 *
 * @throws WeightsFormatError, WeightsUnsupportedError
 */
export async function openTorchPickles(path: string): Promise<TorchFile> {
  const file = await open(path, 'r');
  try {
    const { size } = await file.stat();
    const source = fileSource(file.fd, Math.min(size, MAX_WEIGHTS_PICKLE_BYTES));
    const storages = new Map<string, TorchStorage>();
    // This is pickle's `persistent_load` callback. It collects the storages that the tensors refer to.
    const load = (id: PickleValue): PickleValue => {
      const reference = loadStorage(id);
      if (reference instanceof StorageReference) storages.set(reference.storage.key, reference.storage);
      return reference;
    };
    let end = 0;
    const nextPickle = (): PickleValue => {
      // If the pickle cannot be read, the error advises saving only `model.state_dict()`.
      const pickle = withStateDictRemedy(path, () =>
        readPickle(source, { names: TORCH_NAMES, unknownNames: 'opaque', load, offset: end }),
      );
      end = pickle.end;
      return pickle.value;
    };
    const [, , system, value, keys] = [nextPickle(), nextPickle(), nextPickle(), nextPickle(), nextPickle()];
    assertLittleEndian(path, isInstance(system, Map) && system.get('little_endian') === true ? 'little' : 'big');
    const stored = isArray(keys) ? keys.map((key) => storages.get(key as string)) : [];
    const ranges = await locateStorages(path, file, size, end, stored);
    // Reading a missing storage fails with the error of a truncated file.
    const pastEndOfFile = { offset: size, bytes: 1 };
    return {
      value,
      sizeOf: (key) => ranges.get(key)?.bytes ?? null,
      read: (key) => readAt(path, file, ranges.get(key) ?? pastEndOfFile),
      [Symbol.asyncDispose]: () => file.close(),
    };
  } catch (error) {
    await file.close();
    throw error;
  }
}

/** Finds the byte range of each storage. `stored` lists them in file order, and the first begins at `offset`. */
async function locateStorages(
  path: string,
  file: FileHandle,
  size: number,
  offset: number,
  stored: readonly (TorchStorage | undefined)[],
): Promise<Map<string, ByteRange>> {
  const maxStorages = 2 * MAX_WEIGHTS_TENSORS; // This leaves room for other tensors, such as an optimizer's.
  if (stored.length > maxStorages) {
    throw new WeightsFormatError(path, FORMAT, `expected at most ${maxStorages} storages in it, got ${stored.length}`);
  }
  const ranges = new Map<string, ByteRange>();
  let at = offset;
  for (const storage of stored) {
    if (storage === undefined) throw new WeightsFormatError(path, FORMAT, 'it has a storage that nothing refers to');
    const count = await readAt(path, file, { offset: at, bytes: 8 });
    const bytes = Number(new DataView(count.buffer).getBigUint64(0, true)) * storage.bytesPerValue;
    ranges.set(storage.key, { offset: at + 8, bytes });
    at += 8 + bytes;
    if (at > size) throw new WeightsFormatError(path, FORMAT, `it ends at byte ${size}, within its values`);
  }
  return ranges;
}

async function readAt(path: string, file: FileHandle, { offset, bytes }: ByteRange): Promise<Uint8Array<ArrayBuffer>> {
  const read = new Uint8Array(bytes);
  for (let done = 0; done < bytes;) {
    const { bytesRead } = await file.read(read, done, bytes - done, offset + done);
    if (bytesRead === 0)
      throw new WeightsFormatError(path, FORMAT, `it ends at byte ${offset + done}, within its values`);
    done += bytesRead;
  }
  return read;
}
