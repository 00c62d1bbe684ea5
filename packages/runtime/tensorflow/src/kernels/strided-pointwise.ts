import * as tf from '@tensorflow/tfjs-core';
import { kernelFunction, overrideKernel } from './kernel.ts';

/** oneDNN processes this many channels at once with AVX-512. */
const CHANNEL_BLOCK = 16;

/**
 * Works around a bug of oneDNN 3.7 in the filter gradient of a strided 1 × 1 convolution. If the channels do not fill
 * its blocks, it writes past the end of a buffer, and the process crashes then or later. Such a convolution reads only
 * one of every stride² pixels, so this kernel selects those pixels first and then uses a stride of 1, which is safe.
 */
export function stridedPointwiseKernels(): void {
  overrideKernel(tf.Conv2DBackpropFilter, (original) => {
    const subsampledKernel = kernelFunction(({ x, dy }, attributes, backend) => {
      const { shape } = x as tf.Tensor4D;
      const [rows = 1, columns = rows] = [attributes['strides']].flat() as number[];
      const subsampled = tf.stridedSlice(x as tf.Tensor, [0, 0, 0, 0], shape, [1, rows, columns, 1]);
      const inputs = { x: subsampled, dy: dy as tf.TensorInfo };
      return original({ inputs, attrs: { ...attributes, strides: [1, 1] }, backend }) as tf.Tensor;
    });
    return (call) => (triggersOneDnnBug(call.attrs) ? subsampledKernel(call) : original(call));
  });
}

function triggersOneDnnBug(attributes: tf.NamedAttrMap = {}): boolean {
  const { strides, pad, dataFormat } = attributes;
  const [height, width, channels = 0] = attributes['filterShape'] as number[];
  return (
    height === 1 &&
    width === 1 &&
    channels % CHANNEL_BLOCK !== 0 &&
    [strides].flat().some((stride) => stride !== 1) &&
    typeof pad === 'string' &&
    (dataFormat ?? 'NHWC') === 'NHWC'
  );
}
