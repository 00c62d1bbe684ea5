import { isCount, numElements } from '@circlet/common';
import {
  isArray,
  OpaqueObject,
  type PickleFunction,
  type PickleNames,
  type PickleObject,
  type PickleValue,
} from '@circlet/data/pickle';
import { MAX_TENSOR_RANK } from '@circlet/onnx/format';

// A PyTorch file is a pickle that names Python classes and functions. These stand-ins describe its tensors without
// running any code. `build` is pickle's BUILD opcode, which Python answers with `__setstate__`.

/** Describes a `torch.Storage`: the raw values that the file keeps outside the pickle. */
export interface TorchStorage {
  /** Its name in the file. */
  readonly key: string;
  /** The dtype as safetensors names it, or null if it is not decoded. */
  readonly dtype: string | null;
  readonly bytesPerValue: number;
  readonly numValues: number;
}

/** A tensor is a view of a storage. Its offset and strides count elements. */
export class TorchTensor implements PickleObject {
  readonly kind = 'object';
  readonly storage: TorchStorage;
  readonly offset: number;
  readonly shape: readonly number[];
  readonly strides: readonly number[];

  constructor(storage: TorchStorage, offset: number, shape: readonly number[], strides: readonly number[]) {
    this.storage = storage;
    this.offset = offset;
    this.shape = shape;
    this.strides = strides;
  }

  /** Ignores the attributes that a program set on the tensor. */
  build(): void {
    return;
  }
}

/** A tensor whose values cannot be read. It is an error only if it belongs to the weights. */
export class UnreadableTensor implements PickleObject {
  readonly kind = 'object';
  /** What it is, such as `a sparse tensor`. */
  readonly description: string;

  constructor(description: string) {
    this.description = description;
  }

  build(): void {
    return;
  }
}

/** Python's OrderedDict. `build` ignores the `_metadata` attribute that a state_dict carries. */
class OrderedDictionary extends Map<PickleValue, PickleValue> implements PickleObject {
  readonly kind = 'object';

  build(): void {
    return;
  }
}

export class StorageReference implements PickleObject {
  readonly kind = 'object';
  readonly storage: TorchStorage;

  constructor(storage: TorchStorage) {
    this.storage = storage;
  }

  build(): void {
    throw new Error('a storage has an unexpected state');
  }
}

/** The keys look alike, but each is a distinct object: the stand-in that a pickle passes to `loadStorage`. */
const STORAGES: ReadonlyMap<PickleFunction, readonly [dtype: string | null, bytes: number, name: string]> = new Map(
  (
    [
      ['FloatStorage', 'F32', 4],
      ['DoubleStorage', 'F64', 8],
      ['HalfStorage', 'F16', 2],
      ['BFloat16Storage', 'BF16', 2],
      ['LongStorage', 'I64', 8],
      ['IntStorage', 'I32', 4],
      ['ShortStorage', 'I16', 2],
      ['CharStorage', 'I8', 1],
      ['ByteStorage', 'U8', 1],
      ['BoolStorage', 'BOOL', 1],
      // These are not decoded, but files from before PyTorch 1.6 need their sizes to locate the storages after them.
      ['ComplexFloatStorage', null, 8],
      ['ComplexDoubleStorage', null, 16],
      ['QInt8Storage', null, 1],
      ['QUInt8Storage', null, 1],
      ['QInt32Storage', null, 4],
      ['storage.UntypedStorage', null, 1],
    ] as const
  ).map(([name, dtype, bytes]) => [{ kind: 'function', call: refuseEmbeddedStorage }, [dtype, bytes, name]]),
);

function refuseEmbeddedStorage(): PickleValue {
  throw new Error('a storage is embedded in the pickle');
}

const orderedDictionary: PickleFunction = {
  kind: 'function',
  call([entries]) {
    const dictionary = new OrderedDictionary();
    if (entries === undefined) return dictionary;
    if (!isArray(entries)) throw new Error('a dictionary has entries that are not key-value pairs');
    for (const entry of entries) {
      if (!isArray(entry) || entry.length !== 2)
        throw new Error('a dictionary has entries that are not key-value pairs');
      dictionary.set(entry[0] as PickleValue, entry[1] as PickleValue);
    }
    return dictionary;
  },
};

/** `_rebuild_tensor_v2(storage, offset, size, stride, requires_grad, hooks)`. The last two arguments are ignored. */
const rebuildTensor: PickleFunction = {
  kind: 'function',
  call([reference, offset, shape, strides]) {
    if (!(reference instanceof StorageReference)) throw new Error('a tensor has no storage');
    if (!isCount(offset) || !isCounts(shape) || !isCounts(strides) || shape.length !== strides.length) {
      throw new Error('a tensor has no offset, shape or strides');
    }
    if (shape.length > MAX_TENSOR_RANK) return new UnreadableTensor(`a tensor of ${shape.length} dimensions`);
    const { storage } = reference;
    if (storage.dtype === null) return new UnreadableTensor('a tensor of complex or quantized values');
    const lastIndex = shape.reduce((sum, size, axis) => sum + (size - 1) * (strides[axis] as number), offset);
    const numValues = numElements(shape);
    // An expanded tensor (stride 0) is refused, because a small file could then demand any amount of memory.
    if (numValues > storage.numValues || (numValues > 0 && lastIndex >= storage.numValues)) {
      return new UnreadableTensor(
        `a tensor of shape [${shape.join(', ')}] in a storage of ${storage.numValues} values`,
      );
    }
    return new TorchTensor(storage, offset, shape, strides);
  },
};

const rebuildParameter: PickleFunction = {
  kind: 'function',
  call([tensor]) {
    const isTensor = tensor instanceof TorchTensor || tensor instanceof UnreadableTensor;
    return isTensor ? tensor : new UnreadableTensor('a parameter without a tensor');
  },
};

/** `_rebuild_from_type_v2(rebuild, type, arguments, state)`: a subclass of Tensor, or a tensor with attributes. */
const rebuildFromType: PickleFunction = {
  kind: 'function',
  call: ([rebuild, , args], bytesOf) =>
    rebuild === rebuildTensor && isArray(args)
      ? rebuildTensor.call(args, bytesOf)
      : new UnreadableTensor('a tensor of a subclass'),
};

function unreadable(description: string): PickleFunction {
  return { kind: 'function', call: () => new UnreadableTensor(description) };
}

const sizeAsList: PickleFunction = { kind: 'function', call: ([values]) => values ?? [] };

/** The names that a state_dict needs (torch/_utils.py). Every other name becomes an `OpaqueObject`. */
export const TORCH_NAMES: PickleNames = new Map<string, PickleFunction>([
  ['collections.OrderedDict', orderedDictionary],
  ['torch._utils._rebuild_tensor_v2', rebuildTensor],
  // Before version 0.4, as ImageNet's weights of torchvision were saved.
  ['torch._utils._rebuild_tensor', rebuildTensor],
  ['torch.nn.parameter.Parameter', rebuildParameter],
  ['torch._utils._rebuild_parameter', rebuildParameter],
  ['torch._utils._rebuild_parameter_with_state', rebuildParameter],
  ['torch.Size', sizeAsList],
  ['torch._tensor._rebuild_from_type_v2', rebuildFromType],
  ['torch._utils._rebuild_tensor_v3', unreadable('a tensor of 8-bit floats or wide unsigned integers')],
  ['torch._utils._rebuild_qtensor', unreadable('a quantized tensor')],
  ['torch._utils._rebuild_sparse_tensor', unreadable('a sparse tensor')],
  ['torch._utils._rebuild_meta_tensor_no_storage', unreadable('a meta tensor, which has no values')],
  ...[...STORAGES].map(([storage, [, , name]]): [string, PickleFunction] => [`torch.${name}`, storage]),
]);

/** Implements `persistent_load`. An id is `('storage', class, key, device, numel)`, to which old files add a view. */
export function loadStorage(id: PickleValue): StorageReference | OpaqueObject {
  const [tag, storageClass, key, , numValues, view = null] = isArray(id) ? id : [];
  // Before version 1.6, the class of a pickled module is written as ('module', class, file name, source code).
  if (tag === 'module' && storageClass instanceof OpaqueObject) return storageClass;
  const kind = STORAGES.get(storageClass as PickleFunction);
  if (tag !== 'storage' || kind === undefined || typeof key !== 'string' || !isCount(numValues)) {
    throw new Error('it refers to something other than a storage of numbers');
  }
  if (view !== null) throw new Error('a storage is a view of another storage');
  const [dtype, bytesPerValue] = kind;
  return new StorageReference({ key, dtype, bytesPerValue, numValues });
}

function isCounts(value: PickleValue | undefined): value is number[] {
  return isArray(value) && value.every(isCount);
}
