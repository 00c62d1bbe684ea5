import { type FileHandle, open } from 'node:fs/promises';
import { fileSource, isArray, type PickleValue, readPickle } from '@circlet/data/pickle';
import { WeightsFormatError } from '../errors.ts';
import { MAX_WEIGHTS_PICKLE_BYTES, MAX_WEIGHTS_TENSORS } from '../limits.ts';
import { FORMAT, mustBeLittleEndian, ofStateDict, type TorchFile } from './torch-file.ts';
import { loadStorage, StorageReference, TORCH_NAMES, type TorchStorage } from './torch-names.ts';

/** Where the values of a storage lie in the file. */
interface Place {
  readonly offset: number;
  readonly bytes: number;
}

/**
 * The layout of `torch.save` before PyTorch 1.6: a magic number, the version, what machine it was, the value and the keys of its storages
 * as five pickles in a row; then for each key how many values it has (int64), and those. Source: torch/serialization.py, _legacy_save.
 *
 * @throws WeightsFormatError, WeightsUnsupportedError
 */
export async function openTorchPickles(path: string): Promise<TorchFile> {
  const file = await open(path, 'r');
  try {
    const { size } = await file.stat();
    const source = fileSource(file.fd, Math.min(size, MAX_WEIGHTS_PICKLE_BYTES));
    const storages = new Map<string, TorchStorage>();
    const load = (id: PickleValue): PickleValue => {
      const reference = loadStorage(id);
      if (reference instanceof StorageReference) storages.set(reference.storage.key, reference.storage);
      return reference;
    };
    let end = 0;
    const next = (): PickleValue => {
      const pickle = ofStateDict(path, () =>
        readPickle(source, { names: TORCH_NAMES, unknownNames: 'opaque', load, offset: end }),
      );
      end = pickle.end;
      return pickle.value;
    };
    const [, , machine, value, keys] = [next(), next(), next(), next(), next()];
    mustBeLittleEndian(path, machine instanceof Map && machine.get('little_endian') === true ? 'little' : 'big');
    const stored = isArray(keys) ? keys.map((key) => storages.get(key as string)) : [];
    const places = await placesOf(path, file, { offset: end, size, stored });
    return {
      value,
      sizeOf: (key) => places.get(key)?.bytes ?? null,
      read: (key) => readAt(path, file, places.get(key) ?? { offset: size, bytes: 1 }),
      [Symbol.asyncDispose]: () => file.close(),
    };
  } catch (error) {
    await file.close();
    throw error;
  }
}

interface Stored {
  /** Of the first storage. */
  readonly offset: number;
  /** Of the file. */
  readonly size: number;
  /** In the order of their values. */
  readonly stored: readonly (TorchStorage | undefined)[];
}

async function placesOf(path: string, file: FileHandle, { offset, size, stored }: Stored): Promise<Map<string, Place>> {
  const most = 2 * MAX_WEIGHTS_TENSORS;
  if (stored.length > most) {
    throw new WeightsFormatError(path, FORMAT, `expected at most ${most} storages in it, got ${stored.length}`);
  }
  const places = new Map<string, Place>();
  let at = offset;
  for (const storage of stored) {
    if (storage === undefined) throw new WeightsFormatError(path, FORMAT, 'it has a storage that nothing refers to');
    const count = await readAt(path, file, { offset: at, bytes: 8 });
    const bytes = Number(new DataView(count.buffer).getBigUint64(0, true)) * storage.bytesPerValue;
    places.set(storage.key, { offset: at + 8, bytes });
    at += 8 + bytes;
    if (at > size) throw new WeightsFormatError(path, FORMAT, `it ends at byte ${size}, within its values`);
  }
  return places;
}

async function readAt(path: string, file: FileHandle, { offset, bytes }: Place): Promise<Uint8Array<ArrayBuffer>> {
  const read = new Uint8Array(bytes);
  for (let done = 0; done < bytes;) {
    const { bytesRead } = await file.read(read, done, bytes - done, offset + done);
    if (bytesRead === 0)
      throw new WeightsFormatError(path, FORMAT, `it ends at byte ${offset + done}, within its values`);
    done += bytesRead;
  }
  return read;
}
