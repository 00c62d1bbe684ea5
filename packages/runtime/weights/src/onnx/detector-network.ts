import { CHANNELS_LAST, graphFunction, planGraph, tensorOf, valueOf } from '@circlet/onnx';
import { messageOf, numElements } from '@circlet/common';
import { DetectorError } from '@circlet/data';
import { yunetOutputLengths } from '@circlet/data/faces';
import { decodeOnnxGraph } from '@circlet/onnx/format';
import * as tf from '@tensorflow/tfjs-core';

interface Size {
  readonly height: number;
  readonly width: number;
}

/** The face detector YuNet as tfjs ops. */
export interface DetectorNetwork {
  /** The only size of input that the graph takes, or null if it takes any multiple of 32. */
  readonly fixedSize: Size | null;
  /** Returns all outputs as one vector, in the order of `yunetOutputLengths`, for an RGB image of values from 0 to 255. */
  forward(image_1HW3: tf.Tensor): tf.Tensor;
}

/**
 * Reads a YuNet file. Most files that declare a size take others too, as OpenCV assumes, which makes small images
 * much cheaper. @throws DetectorError if it is no such file
 */
export function detectorNetwork(bytes: Uint8Array): DetectorNetwork {
  try {
    const graph = decodeOnnxGraph(bytes);
    const names = yunetOutputLengths({ height: 32, width: 32 }).map(([name]) => name);
    const [input] = graph.inputs;
    if (input === undefined || !names.every((name) => graph.outputs.includes(name))) {
      throw new Error(`it needs one input, and the outputs ${names.join(', ')}`);
    }
    const assertTakes = (size: Size): void => {
      const type = { shape: [1, 3, size.height, size.width], dtype: 'float32' } as const;
      const { types } = planGraph(graph, new Map([[input.name, type]]), names);
      for (const [name, length] of yunetOutputLengths(size)) {
        if (numElements(types.get(name)?.shape ?? []) !== length) throw new Error(`${name} must have ${length} values`);
      }
    };
    // A graph that runs at an arbitrary trial size counts as taking any size. Otherwise its declared size must work.
    let fixedSize: Size | null = null;
    try {
      assertTakes({ height: 128, width: 256 });
    } catch (error) {
      const [, , height, width] = input.shape;
      if (height == null || width == null) throw error;
      fixedSize = { height, width };
      assertTakes(fixedSize);
    }
    const run = graphFunction(graph, names);
    return {
      fixedSize,
      forward(image_1HW3) {
        // YuNet was trained on BGR images.
        const bgr_1HW3 = tf.reverse(image_1HW3, 3);
        const outputs = run({ [input.name]: valueOf(bgr_1HW3, CHANNELS_LAST) });
        return tf.concat(outputs.map((output) => tf.reshape(tensorOf(output), [-1])));
      },
    };
  } catch (cause) {
    throw new DetectorError(
      `The face detector is not a YuNet of 2023 or later in float32: ${messageOf(cause)}. Pass face_detection_yunet_2023mar.onnx as --detector, or omit that flag.`,
      { cause },
    );
  }
}
