import type { PickleValue } from '@circlet/data/pickle';
import { WeightsUnsupportedError } from '../errors.ts';

export const FORMAT = 'PyTorch file';

/** An open file of `torch.save`, in either format: the unpickled value, and the storages of its tensors. */
export interface TorchFile extends AsyncDisposable {
  readonly value: PickleValue;
  /** Returns a storage's size in bytes, or null if the file lacks it. */
  sizeOf(key: string): number | null;
  /** Reads a storage into a new buffer. @throws WeightsFormatError */
  read(key: string): Promise<Uint8Array>;
}

/** Runs `interpret`, and turns its errors into a WeightsUnsupportedError that says to save a state_dict. */
export function withStateDictRemedy<T>(path: string, interpret: () => T): T {
  try {
    return interpret();
  } catch (cause) {
    throw new WeightsUnsupportedError(
      path,
      `contains unsupported data: ${(cause as Error).message}`,
      'save only the weights in PyTorch: torch.save(model.state_dict(), FILE)',
      { cause },
    );
  }
}

/** @throws WeightsUnsupportedError */
export function assertLittleEndian(path: string, order: string): void {
  if (order === 'little') return;
  throw new WeightsUnsupportedError(
    path,
    `has byte order ${order}`,
    'save it on a little-endian machine, such as x86-64 or ARM',
  );
}
