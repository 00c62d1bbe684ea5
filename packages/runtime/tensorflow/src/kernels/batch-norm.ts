import * as tf from '@tensorflow/tfjs-core';
import type { TfjsBackend } from '../backend/backend-contract.ts';
import { boolAttribute, floatAttribute, stringAttribute, typeAttribute } from '../compile/graph.ts';
import { DT } from '../dtypes.ts';
import type { OpAttribute } from '../native-binding.ts';
import { FusibleBatchNorm } from './fusible-batch-norm.ts';
import { type Kernel, kernelFunction, overrideKernel } from './kernel.ts';

type Tensors = Record<'x' | 'scale' | 'offset' | 'dy' | 'reserve1' | 'reserve2', tf.Tensor>;

export function batchNormAttributes(epsilon: number, training: boolean): OpAttribute[] {
  return [
    typeAttribute('T', DT.FLOAT),
    typeAttribute('U', DT.FLOAT),
    floatAttribute('epsilon', epsilon),
    stringAttribute('data_format', 'NHWC'),
    boolAttribute('is_training', training),
  ];
}

/** Returns y, the mean, the unbiased variance, and three reserve tensors that FusedBatchNormGradV3 needs. */
const training: Kernel = ({ x, scale, offset }, attributes, backend) => {
  const empty = tf.tensor1d([]);
  const inputs = [x, scale, offset, empty, empty] as tf.TensorInfo[];
  const opAttributes = batchNormAttributes(attributes['epsilon'] as number, true);
  return backend.executeMultipleOutputs('FusedBatchNormV3', opAttributes, inputs, 6);
};

const trainingGradient: Kernel = ({ dy, x, scale, reserve1, reserve2, reserve3 }, attributes, backend) => {
  const inputs = [dy, x, scale, reserve1, reserve2, reserve3] as tf.TensorInfo[];
  const opAttributes = batchNormAttributes(attributes['epsilon'] as number, true);
  return backend.executeMultipleOutputs('FusedBatchNormGradV3', opAttributes, inputs, 5).slice(0, 3);
};

const inference: Kernel = ({ x, scale, offset, mean, variance }, attributes, backend) => {
  const inputs = [x, scale, offset, mean, variance] as tf.TensorInfo[];
  const opAttributes = batchNormAttributes(attributes['epsilon'] as number, false);
  return backend.executeMultipleOutputs('FusedBatchNormV3', opAttributes, inputs, 6)[0] as tf.Tensor;
};

/** TensorFlow's fused batch norm takes one pass over memory, not five, and takes 16-bit data with fp32 statistics. */
export function batchNormKernels(tfjs: TfjsBackend): Record<string, Kernel> {
  return {
    CircletBatchNormTraining(inputs, attributes, backend) {
      const trace = tfjs.activeProgram()?.trace;
      if (trace?.xla !== true) return training(inputs, attributes, backend);
      return new FusibleBatchNorm(trace, backend).forward(inputs as Tensors, attributes['epsilon'] as number);
    },
    CircletBatchNormTrainingGradient(inputs, attributes, backend) {
      const trace = tfjs.activeProgram()?.trace;
      const fusible = trace === undefined ? null : new FusibleBatchNorm(trace, backend);
      return fusible?.hasComputed(inputs['reserve2'] as tf.Tensor) === true
        ? fusible.backward(inputs as Tensors)
        : trainingGradient(inputs, attributes, backend);
    },
    CircletBatchNormInference: inference,
  };
}

/** Lets XLA fuse the gradient of a ReLU with that of the batch norm before it. */
export function fuseReluWithBatchNorm({ activeProgram, backend }: TfjsBackend): void {
  const fusible = (): FusibleBatchNorm | null => {
    const trace = activeProgram()?.trace;
    return trace?.xla === true ? new FusibleBatchNorm(trace, backend) : null;
  };
  overrideKernel(tf.Relu, (original) => (call) => {
    const y = original(call) as tf.Tensor;
    fusible()?.noteRelu(call.inputs['x'] as tf.Tensor, y);
    return y;
  });
  overrideKernel('CircletReluGradient', (original) => (call) => {
    const { dy, y } = call.inputs as Record<'dy' | 'y', tf.Tensor>;
    return kernelFunction(() => fusible()?.reluGradient(dy, y) ?? (original(call) as tf.Tensor))(call);
  });
}
