import { type Network, PROBE_PREFIX } from '@circlet/backbone';
import type { NamedTensor } from '@circlet/checkpoint';

// Converts weights between PyTorch's memory layout and Circlet's. PyTorch stores filters as OIHW, and linear layers as
// [out, in] over features flattened in CHW order. Circlet uses HWIO, [in, out] and HWC.

interface Layout {
  /** The tensor's shape in Circlet. */
  readonly shape: readonly number[];
  /** The channels of the feature map that is flattened into a linear layer's input, or 0 if there is none. */
  readonly channels: number;
}

/** Returns PyTorch's shape for one of Circlet's. */
export function torchShape(shape: readonly number[]): number[] {
  const [a = 0, b = 0, c = 0, d = 0] = shape;
  if (shape.length === 4) return [d, c, a, b];
  return shape.length === 2 ? [b, a] : [...shape];
}

/** Converts values from PyTorch's layout to Circlet's. */
export function fromTorch(values: Float32Array, { shape, channels }: Layout): Float32Array {
  return permuted(values, torchOrder(shape, channels), 'gather');
}

/** Converts a tensor from Circlet's layout to PyTorch's. */
export function toTorch({ shape, values }: NamedTensor, channels: number): NamedTensor {
  return { shape: torchShape(shape), values: permuted(values, torchOrder(shape, channels), 'scatter') };
}

/** Reverses the input channels of a filter [H, W, I, O], which converts between BGR and RGB. */
export function withInputsReversed({ shape, values }: NamedTensor): NamedTensor {
  const [, , inputs = 0, outputs = 0] = shape;
  const reversed = values.map((_, at) => {
    const [position, input] = [Math.floor(at / (inputs * outputs)), Math.floor(at / outputs) % inputs];
    return values[(position * inputs + inputs - 1 - input) * outputs + (at % outputs)] as number;
  });
  return { shape, values: reversed };
}

/**
 * Returns the channels of the feature map that is flattened into a parameter's input, or 0. Only IResNet flattens its last map, and
 * a linear probe's input is an embedding.
 */
export function flattenedChannels(network: Network, parameter: string): number {
  if (!network.name.startsWith('iresnet') || parameter.startsWith(PROBE_PREFIX)) return 0;
  return network.parameters.find(({ name }) => name === 'bn2.weight')?.shape[0] ?? 0;
}

/** Returns the length of each of Circlet's axes and its stride in PyTorch's tensor, or null for equal layouts. */
function torchOrder(shape: readonly number[], channels: number): readonly (readonly [number, number])[] | null {
  const [a = 0, b = 0, c = 0, d = 0] = shape;
  if (shape.length === 4) return [[a, b], [b, 1], [c, a * b], [d, c * a * b]]; // prettier-ignore
  if (shape.length !== 2) return null;
  // The input features are positions × channels in Circlet, and channels × positions in PyTorch.
  const numChannels = channels === 0 ? a : channels;
  const numPositions = a / numChannels;
  return [[numPositions, 1], [numChannels, numPositions], [b, a]]; // prettier-ignore
}

function permuted(
  values: Float32Array,
  order: readonly (readonly [number, number])[] | null,
  direction: 'gather' | 'scatter',
): Float32Array {
  if (order === null) return values;
  const result = new Float32Array(values.length);
  let circletIndex = 0;
  const walk = (axis: number, torchOffset: number): void => {
    const [length, stride] = order[axis] as readonly [number, number];
    for (let i = 0; i < length; i += 1) {
      const at = torchOffset + i * stride;
      if (axis + 1 < order.length) walk(axis + 1, at);
      else if (direction === 'gather') result[circletIndex++] = values[at] as number;
      else result[at] = values[circletIndex++] as number;
    }
  };
  walk(0, 0);
  return result;
}
