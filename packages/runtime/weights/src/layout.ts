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
  if (shape.length === 2) return shape.toReversed();
  if (shape.length !== 4) return [...shape];
  const [height = 0, width = 0, inputs = 0, outputs = 0] = shape;
  return [outputs, inputs, height, width];
}

/** Converts values from PyTorch's layout to Circlet's. */
export function fromTorch(values: Float32Array, { shape, channels }: Layout): Float32Array {
  return permuted(values, axesOf(shape, channels), 'from-torch');
}

/** Converts a tensor from Circlet's layout to PyTorch's. */
export function toTorch({ shape, values }: NamedTensor, channels: number): NamedTensor {
  return { shape: torchShape(shape), values: permuted(values, axesOf(shape, channels), 'to-torch') };
}

/** Reverses the input channels of a filter [H, W, I, O], which converts between BGR and RGB. */
export function withInputsReversed({ shape, values }: NamedTensor): NamedTensor {
  const [, , inputs = 0, outputs = 0] = shape;
  const reversed = values.map((_, at) => {
    // The flat index is at = (position · I + input) · O + output, where a position is one of the H · W.
    const [position, input] = [Math.floor(at / (inputs * outputs)), Math.floor(at / outputs) % inputs];
    const reversedInput = inputs - 1 - input;
    return values[(position * inputs + reversedInput) * outputs + (at % outputs)] as number;
  });
  return { shape, values: reversed };
}

/**
 * Returns the channels of the feature map that is flattened into a parameter's input, or 0. Only IResNet flattens a
 * map, which is the output of its `bn2`. A linear probe, the optional layer after a backbone, takes embeddings instead.
 */
export function flattenedChannels(network: Network, parameter: string): number {
  if (!network.name.startsWith('iresnet') || parameter.startsWith(PROBE_PREFIX)) return 0;
  return network.parameters.find(({ name }) => name === 'bn2.weight')?.shape[0] ?? 0;
}

/** An axis of Circlet's tensor, with the stride that the same axis has in PyTorch's tensor. */
interface Axis {
  readonly length: number;
  readonly torchStride: number;
}

/** Returns a tensor's axes in Circlet's order, or null if both layouts are equal. */
function axesOf(shape: readonly number[], channels: number): readonly Axis[] | null {
  if (shape.length === 4) {
    const [height = 0, width = 0, inputs = 0, outputs = 0] = shape;
    return [
      { length: height, torchStride: width },
      { length: width, torchStride: 1 },
      { length: inputs, torchStride: height * width },
      { length: outputs, torchStride: inputs * height * width },
    ];
  }
  if (shape.length !== 2) return null;
  const [inFeatures = 0, outFeatures = 0] = shape;
  // The input features are positions × channels in Circlet, and channels × positions in PyTorch.
  const numChannels = channels === 0 ? inFeatures : channels;
  const numPositions = inFeatures / numChannels;
  return [
    { length: numPositions, torchStride: 1 },
    { length: numChannels, torchStride: numPositions },
    { length: outFeatures, torchStride: inFeatures },
  ];
}

/** Visits the elements in Circlet's order, with one nested loop for each axis, and copies each to the other layout. */
function permuted(
  values: Float32Array,
  axes: readonly Axis[] | null,
  direction: 'from-torch' | 'to-torch',
): Float32Array {
  if (axes === null) return values;
  const result = new Float32Array(values.length);
  let circletIndex = 0;
  const walk = (axis: number, torchOffset: number): void => {
    const { length, torchStride } = axes[axis] as Axis;
    for (let i = 0; i < length; i += 1) {
      const torchIndex = torchOffset + i * torchStride;
      if (axis + 1 < axes.length) walk(axis + 1, torchIndex);
      else if (direction === 'from-torch') result[circletIndex++] = values[torchIndex] as number;
      else result[torchIndex] = values[circletIndex++] as number;
    }
  };
  walk(0, 0);
  return result;
}
