import * as tf from '@tensorflow/tfjs-core';
import type { TfjsBackend } from '../backend/backend-contract.ts';
import { addFunction } from '../compile/add-function.ts';
import { call } from '../compile/call.ts';
import { uploadTensor } from '../compile/device-values.ts';
import type { TileableConvolution } from '../compile/trace.ts';
import { traceProgram } from '../compile/traced-program.ts';
import { numElements } from '../dtypes.ts';
import type { ProgramDefinition } from '../engine.ts';
import type { Runtime } from '../runtime.ts';
import { checked } from '../status.ts';

/** The fastest of this many runs counts. The first one also compiles. */
const NUM_RUNS = 4;
/** The direct algorithm must take less than this fraction of Winograd's wall time and CPU time, so that noise does not decide. */
const MAX_DIRECT_FRACTION = 0.9;

/**
 * Times a 3×3 convolution, with its gradients if it has any, by Winograd's tiled algorithm and by TensorFlow's ordinary
 * (direct) one, like `cudnn.benchmark`. It blocks the thread meanwhile.
 */
export function isDirectFaster(runtime: Runtime, tfjs: TfjsBackend, convolution: TileableConvolution): boolean {
  const { api, context, configProto } = runtime;
  const definition = trialOf(convolution);
  // Each algorithm gets its own graph. The second one lists the convolution's size among those to compute directly.
  const trials = [/* Winograd */ [], /* direct */ [convolution.size.join('x')]].map((directSizes, index) => {
    const name = `circlet_convolution_trial_${convolution.size.join('x')}_${Number(convolution.hasGradients)}_${index}`;
    const { graph, inputs, outputs } = traceProgram(runtime, tfjs, definition, {
      directConvolutions: new Set(directSizes),
    });
    addFunction(runtime, name, { graph, inputs, outputs: outputs.map(({ node }) => node), effects: [] });
    graph.delete();
    return { name, numOutputs: outputs.length, wall: Infinity, cpu: Infinity };
  });
  const inputs = Object.values(definition.inputs).map((spec) =>
    uploadTensor(runtime, spec, new Float32Array(numElements(spec.shape)).fill(1)),
  );
  const handles = inputs.map(({ handle }) => handle);
  try {
    for (let run = 0; run < NUM_RUNS; run++) {
      for (const trial of trials) {
        const [beginMs, beginCpu] = [performance.now(), process.cpuUsage()];
        const results = call(runtime, trial.name, handles, trial.numOutputs, { configProto });
        const { user, system } = process.cpuUsage(beginCpu);
        trial.wall = Math.min(trial.wall, performance.now() - beginMs);
        trial.cpu = Math.min(trial.cpu, user + system);
        results.forEach((handle) => api.TFE_DeleteTensorHandle(handle));
      }
    }
  } finally {
    inputs.forEach((input) => input[Symbol.dispose]());
    for (const { name } of trials) checked(api, name, (status) => api.TFE_ContextRemoveFunction(context, name, status));
  }
  const [tiled, direct] = trials as [(typeof trials)[0], (typeof trials)[0]];
  return direct.wall < MAX_DIRECT_FRACTION * tiled.wall && direct.cpu < MAX_DIRECT_FRACTION * tiled.cpu;
}

function trialOf({ size, hasGradients }: TileableConvolution): ProgramDefinition {
  const [images, height, width, channels, outputs] = size;
  const convolve = (x: tf.Tensor, filter: tf.Tensor): tf.Tensor =>
    tf.conv2d(x as tf.Tensor4D, filter as tf.Tensor4D, 1, 'same');
  return {
    name: 'convolution-trial',
    precision: 'fp32',
    ports: false,
    cancellable: false,
    variables: {},
    inputs: {
      x: { shape: [images, height, width, channels], dtype: 'float32' },
      filter: { shape: [3, 3, channels, outputs], dtype: 'float32' },
      dy: { shape: [images, height, width, outputs], dtype: 'float32' },
    },
    body({ inputs }): Record<string, tf.Tensor> {
      const { x, filter, dy } = inputs as Record<'x' | 'filter' | 'dy', tf.Tensor>;
      if (!hasGradients) return { y: convolve(x, filter) };
      const { value, grads } = tf.valueAndGrads(convolve)([x, filter], dy);
      return { y: value, dx: grads[0] as tf.Tensor, dFilter: grads[1] as tf.Tensor };
    },
  };
}
