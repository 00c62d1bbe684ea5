import { wasm, WASM_PAGE_BYTES } from '@circlet/common/wasm';
import { initialSum, type Neighbours, type PixelLoops, type Pixels, type Taps } from '@circlet/pixels';
import compile from 'watr/compile';
import type { ImageShape } from '../contract.ts';
import { type KernelName, kernelText, LOW_BITS } from './simd-kernels.ts';

type Kernel = (...addressesAndSizes: number[]) => void;

type WebAssemblyApi = NonNullable<typeof wasm>;

/** A WebAssembly memory never shrinks, so one that a large photo has grown beyond this is dropped. */
const MAX_KEPT_BYTES = 64 * 2 ** 20;
/** This many rows stay in the CPU's cache while the kernel walks along them. */
const STRIP_ROWS = 16;
/** The kernels work on blocks, which may reach this far beyond an image. */
const [SPARE_ROWS, SPARE_BYTES] = [3, 16];

const modules = new Map<string, object>();
let current:
  { readonly memory: InstanceType<WebAssemblyApi['Memory']>; readonly kernels: Map<string, Kernel> } | undefined;

function instance(): NonNullable<typeof current> {
  return (current ??= { memory: new (wasm as WebAssemblyApi).Memory({ initial: 1 }), kernels: new Map() });
}

/** Compiles a kernel when it is first needed, which takes a few milliseconds. */
function kernelOf(name: KernelName, channels: 1 | 3): Kernel {
  const { Module, Instance } = wasm as WebAssemblyApi;
  const { memory, kernels } = instance();
  const key = name + channels;
  return kernels.getOrInsertComputed(key, () => {
    const module = modules.getOrInsertComputed(
      key,
      () => new Module(compile(kernelText(name, channels)) as Uint8Array),
    );
    return (new Instance(module, { env: { memory } }).exports as { run: Kernel }).run;
  });
}

/** Returns the start of the kernels' memory, from which they read an image without copying it. The next use overwrites it. */
export function workspace(numBytes: number): Uint8Array {
  const { memory } = instance();
  const numMissing = numBytes - memory.buffer.byteLength;
  if (numMissing > 0) memory.grow(Math.ceil(numMissing / WASM_PAGE_BYTES));
  return new Uint8Array(memory.buffer, 0, numBytes);
}

/** Returns values that stay as they are. They are copied if they lie in the workspace. */
export function ownValues(values: Uint8Array): Uint8Array {
  if (values.buffer !== current?.memory.buffer) return values;
  if (values.buffer.byteLength > MAX_KEPT_BYTES) current = undefined;
  return values.slice();
}

interface Pass {
  /** The addresses of the input and of the two tables. */
  readonly source: number;
  readonly tables: readonly [number, number];
  readonly result: Pixels;
}

/** Puts an image and two tables into the workspace, unless the image is there already, and finds room for the result. */
function prepare(image: Pixels, height: number, width: number, first: Int32Array, second: Int32Array): Pass {
  const { channels, values } = image;
  const isInside = values.buffer === instance().memory.buffer;
  const source = isInside ? values.byteOffset : 0;
  const sourceEnd = source + values.length + SPARE_ROWS * image.width * channels + SPARE_BYTES;
  const numBytes = first.byteLength + second.byteLength + (height + SPARE_ROWS) * width * channels + SPARE_BYTES;
  const begin = numBytes <= source ? 0 : 16 * Math.ceil(sourceEnd / 16);
  const memory = workspace(Math.max(sourceEnd, begin + numBytes));
  if (!isInside) memory.set(values);
  const words = new Int32Array(memory.buffer, begin, first.length + second.length);
  words.set(first);
  words.set(second, first.length);
  const target = begin + words.byteLength;
  const result = { height, width, channels, values: memory.subarray(target, target + height * width * channels) };
  return { source, tables: [begin, begin + first.byteLength], result };
}

interface Filter {
  readonly isWide: boolean;
  /** The weights as the kernels read them. An odd last tap is paired with a weight of zero. */
  readonly paired: Int32Array;
  /** The kernel's arguments after its tables. */
  readonly numbers: readonly number[];
}

function filterOf(taps: Taps): Filter {
  const { first, weights, numTaps } = taps;
  // Weights often fit in an int16 without the trailing zeros that they all have, which halves the products.
  let [bits, magnitude] = [1 << taps.shift, 0];
  for (let i = 0; i < weights.length; i++) {
    bits |= weights[i] as number;
    magnitude |= Math.abs(weights[i] as number);
  }
  const numZeros = 31 - Math.clz32(bits & -bits);
  const isWide = magnitude >> numZeros >= 2 ** 15;
  const lowMask = isWide ? (1 << LOW_BITS) - 1 : 0xffff;
  const numPairs = Math.ceil(numTaps / 2);
  const paired = new Int32Array(first.length * 2 * numPairs);
  for (let position = 0, to = 0; position < first.length; position++) {
    for (let i = position * numTaps, end = i + numTaps; i < end; i += 2) {
      const one = (weights[i] as number) >> numZeros;
      const next = i + 1 < end ? (weights[i + 1] as number) >> numZeros : 0;
      paired[to++] = (one & lowMask) | ((next & lowMask) << 16);
      paired[to++] = ((one >> LOW_BITS) & 0xffff) | ((next >> LOW_BITS) << 16);
    }
  }
  return { isWide, paired, numbers: [first.length, 8 * numPairs, initialSum(taps) >> numZeros, taps.shift - numZeros] };
}

/** Flips an image horizontally, in place. */
export function mirror(values: Uint8Array, { width, channels }: ImageShape): void {
  const rowBytes = width * channels;
  const target = SPARE_BYTES + values.length;
  const memory = workspace(2 * target);
  memory.set(values, SPARE_BYTES);
  const kernel = kernelOf('mirror', channels);
  for (let end = rowBytes; end <= values.length; end += rowBytes)
    kernel(SPARE_BYTES + end, target + end - rowBytes, target + end);
  values.set(memory.subarray(target, target + values.length));
}

/** These loops run in WebAssembly's SIMD instructions. Their results lie in the workspace, so pass the last one to `ownValues`. */
export const SIMD_LOOPS: PixelLoops = {
  filterHeight(image: Pixels, taps: Taps): Pixels {
    const { isWide, paired, numbers } = filterOf(taps);
    const pass = prepare(image, taps.first.length, image.width, taps.first, paired);
    const stride = image.width * image.channels;
    const target = pass.result.values.byteOffset;
    const kernel = kernelOf(isWide ? 'wideHeight' : 'height', image.channels);
    kernel(pass.source, stride, target, stride, Math.ceil(stride / 16), ...pass.tables, ...numbers);
    return pass.result;
  },

  filterWidth(image: Pixels, taps: Taps): Pixels {
    const { height, channels } = image;
    const { isWide, paired, numbers } = filterOf(taps);
    const pass = prepare(image, height, taps.first.length, taps.first, paired);
    const [sourceStride, targetStride] = [image.width * channels, taps.first.length * channels];
    const kernel = kernelOf(isWide ? 'wideWidth' : 'width', channels);
    const rest = [...pass.tables, ...numbers];
    for (let row = 0; row < height; row += STRIP_ROWS) {
      const target = pass.result.values.byteOffset + row * targetStride;
      const numBlocks = Math.ceil(Math.min(STRIP_ROWS, height - row) / 4);
      kernel(pass.source + row * sourceStride, sourceStride, target, targetStride, numBlocks, ...rest);
    }
    return pass.result;
  },

  bilinear(image: Pixels, rows: Neighbours, columns: Neighbours): Pixels {
    const { channels } = image;
    const [height, width] = [rows.fractions.length, columns.fractions.length];
    const offsets = new Int32Array(4 * Math.ceil(width / 4));
    const fractions = new Int32Array(offsets.length);
    for (let column = 0; column < width; column++) {
      offsets[column] = (columns.before[column] as number) * channels;
      // The kernel always reads the next pixel too. At an edge, the first must get all the weight.
      if (columns.after[column] !== columns.before[column]) fractions[column] = columns.fractions[column] as number;
    }
    const { source, tables, result } = prepare(image, height, width, offsets, fractions);
    const kernel = kernelOf('bilinear', channels);
    for (let row = 0, to = result.values.byteOffset; row < height; row++, to += width * channels) {
      const upper = source + (rows.before[row] as number) * image.width * channels;
      const lower = source + (rows.after[row] as number) * image.width * channels;
      const fraction = rows.fractions[row] as number;
      kernel(upper, 4096 - fraction, lower, fraction, tables[0], tables[1], to, to + width * channels);
    }
    return result;
  },
};
