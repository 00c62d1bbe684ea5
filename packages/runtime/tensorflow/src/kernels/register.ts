import { conv2d, registerMissingGradients } from '@circlet/ops';
import * as tf from '@tensorflow/tfjs-core';
import { BACKEND_NAME, type TfjsBackend } from '../backend/backend-contract.ts';
import {
  boolAttribute,
  type GraphNode,
  intAttribute,
  operationOf,
  stringAttribute,
  typeAttribute,
} from '../compile/graph.ts';
import { DT } from '../dtypes.ts';
import { gpusOf, type Runtime } from '../runtime.ts';
import { batchNormKernels, fuseReluWithBatchNorm } from './batch-norm.ts';
import { bitHashKernel } from './bit-hash.ts';
import { collectiveKernels } from './collectives.ts';
import { explicitPaddingKernels } from './explicit-padding.ts';
import { filterGradientKernel } from './filter-gradient.ts';
import { fusedReluKernels } from './fused-relu.ts';
import { backendType, type Kernel, kernelFunction, overrideKernel } from './kernel.ts';
import { winogradKernels } from './winograd.ts';

/** Registers TensorFlow's fast kernels for @circlet/ops, and replaces tfjs-node's kernels that cannot be traced. */
export function registerKernels(runtime: Runtime, tfjs: TfjsBackend): void {
  const kernels: Record<string, Kernel> = {
    ...batchNormKernels(tfjs),
    CircletBiasAdd: biasAdd,
    CircletBitHash: bitHashKernel(tfjs),
    CircletMatMul: matMul,
    CircletReluGradient: reluGradient,
    CircletSecondsUntil: secondsUntilKernel(runtime, tfjs),
    CircletSoftmaxCrossEntropy: softmaxCrossEntropy,
    CircletStatelessUniform: statelessUniform,
    CircletSumOfSquares: sumOfSquares,
    Round: round,
    ...collectiveKernels(tfjs),
  };
  for (const [kernelName, kernel] of Object.entries(kernels)) {
    if (tf.getKernel(kernelName, BACKEND_NAME) !== undefined) {
      tf.unregisterKernel(kernelName, BACKEND_NAME);
    }
    tf.registerKernel({ kernelName, backendName: BACKEND_NAME, kernelFunc: kernelFunction(kernel) });
  }
  for (const [kernelName, kernel] of Object.entries({ GatherV2: gather, UnsortedSegmentSum: unsortedSegmentSum })) {
    const traced = kernelFunction(kernel);
    overrideKernel(kernelName, (eager) => (call) => (tfjs.activeProgram() === undefined ? eager(call) : traced(call)));
  }
  // `tf.stridedSlice` documents strides of 1 as its default, but tfjs-node's kernel has none.
  overrideKernel(tf.StridedSlice, (original) => ({ attrs = {}, ...call }) => {
    const strides = attrs['strides'] ?? (attrs['begin'] as number[]).map(() => 1);
    return original({ ...call, attrs: { ...attrs, strides } });
  });
  // PadV2 takes its fill value in host memory, so a GPU would first copy that constant back and wait for it.
  overrideKernel(tf.PadV2, (original) => (call) => {
    const trace = tfjs.activeProgram()?.trace;
    const isGpuOp = trace !== undefined && !trace.xla && gpusOf(runtime).length > 0;
    return isGpuOp && Object.is(call.attrs?.['constantValue'], 0) ? kernelFunction(padWithZeros)(call) : original(call);
  });
  // Each of these calls registers wrappers around the kernels so far, so the last one's wrappers run first.
  overrideDepthwiseKernel();
  filterGradientKernel(runtime, tfjs);
  explicitPaddingKernels();
  winogradKernels(runtime, tfjs);
  fusedReluKernels(tfjs);
  fuseReluWithBatchNorm(tfjs);
  registerMissingGradients();
}

/** Measures the time until x is computed, from a timestamp that waits for nothing and one that waits for x. */
function secondsUntilKernel(runtime: Runtime, tfjs: TfjsBackend): Kernel {
  return ({ x }, _attributes, backend) => {
    const trace = tfjs.activeProgram()?.trace;
    // TensorFlow reads this variable itself, and then refuses to run Timestamp.
    const isDeterministic = /^(1|true)$/i.test(process.env['TF_DETERMINISTIC_OPS'] ?? '');
    if (trace === undefined || gpusOf(runtime).length > 0 || isDeterministic) return tf.scalar(NaN);
    const { graph } = trace;
    const [id] = backend.getInputTensorIds([x as tf.TensorInfo]);
    // Each op has no inputs or attributes, and one output. The last argument is a control dependency.
    const [begin] = graph.add('Timestamp', [], [], 1);
    const [end] = graph.add('Timestamp', [], [], 1, [operationOf(trace.node(id as number))]);
    // The subtraction needs float64, because float32 resolves the time since 1970 only to minutes.
    // `add1` adds an op that has one output to the graph.
    const seconds = graph.add1('Sub', [end, begin] as GraphNode[], [typeAttribute('T', DT.DOUBLE)]);
    return backend.createOutputTensor(trace.register(graph.cast(seconds, DT.FLOAT)));
  };
}

const biasAdd: Kernel = ({ x, bias }, _attributes, backend) => {
  const opAttributes = [typeAttribute('T', DT.FLOAT), stringAttribute('data_format', 'NHWC')];
  return backend.executeSingleOutput('BiasAdd', opAttributes, [x, bias] as tf.TensorInfo[]);
};

const matMul: Kernel = ({ a, b }, { transposeA, transposeB }, backend) => {
  const opAttributes = [
    typeAttribute('T', DT.FLOAT),
    boolAttribute('transpose_a', transposeA as boolean),
    boolAttribute('transpose_b', transposeB as boolean),
  ];
  return backend.executeSingleOutput('MatMul', opAttributes, [a, b] as tf.TensorInfo[]);
};

const reluGradient: Kernel = ({ dy, y }, _attributes, backend) =>
  backend.executeSingleOutput('ReluGrad', [typeAttribute('T', DT.FLOAT)], [dy, y] as tf.TensorInfo[]);

/** Returns the losses and their gradient, softmax − targets, in one pass. */
const softmaxCrossEntropy: Kernel = ({ logits, targets }, _attributes, backend) => {
  const inputs = [logits, targets] as tf.TensorInfo[];
  return backend.executeMultipleOutputs('SoftmaxCrossEntropyWithLogits', [typeAttribute('T', DT.FLOAT)], inputs, 2);
};

/** TensorFlow's L2Loss computes Σ x² / 2 without storing the squares. */
const sumOfSquares: Kernel = ({ x }, _attributes, backend) =>
  tf.mul(backend.executeSingleOutput('L2Loss', [typeAttribute('T', DT.FLOAT)], [x as tf.TensorInfo]), 2);

/** StatelessRandomUniformV2 has the same generator, but needs a uint64 key, which tfjs cannot represent. */
const statelessUniform: Kernel = ({ seed }, attributes, backend) => {
  const shape = tf.tensor1d(attributes['shape'] as number[], 'int32');
  const types = [typeAttribute('T', DT.INT32), typeAttribute('dtype', DT.FLOAT), typeAttribute('Tseed', DT.INT32)];
  return backend.executeSingleOutput('StatelessRandomUniform', types, [shape, seed as tf.TensorInfo]);
};

/** TensorFlow 2.21's Round turns every integer into 0 on CPUs, so integers bypass it. */
const round: Kernel = ({ x }, _attributes, backend) => {
  const input = x as tf.Tensor;
  return input.dtype === 'int32'
    ? tf.clone(input)
    : backend.executeSingleOutput('Round', [typeAttribute('T', backendType(input.dtype))], [input]);
};

const padWithZeros: Kernel = ({ x }, attributes, backend) => {
  const input = x as tf.TensorInfo;
  const paddings = tf.tensor2d(attributes['paddings'] as number[][], [input.shape.length, 2], 'int32');
  const types = [typeAttribute('T', backendType(input.dtype)), typeAttribute('Tpaddings', DT.INT32)];
  return backend.executeSingleOutput('Pad', types, [input, paddings]);
};

/** tfjs-node's kernel reads the indices to check them, which a trace cannot. TensorFlow checks them at run time. */
const gather: Kernel = ({ x, indices }, attributes, backend) => {
  const axis = tf.scalar(attributes['axis'] as number, 'int32');
  const input = x as tf.TensorInfo;
  const opAttributes = [
    intAttribute('batch_dims', (attributes['batchDims'] as number | undefined) ?? 0),
    typeAttribute('Tparams', backendType(input.dtype)),
    typeAttribute('Tindices', DT.INT32),
    typeAttribute('Taxis', DT.INT32),
  ];
  return backend.executeSingleOutput('GatherV2', opAttributes, [input, indices as tf.TensorInfo, axis]);
};

const unsortedSegmentSum: Kernel = ({ x, segmentIds }, attributes, backend) => {
  const count = tf.scalar(attributes['numSegments'] as number, 'int32');
  const input = x as tf.TensorInfo;
  const opAttributes = [
    typeAttribute('T', backendType(input.dtype)),
    typeAttribute('Tindices', DT.INT32),
    typeAttribute('Tnumsegments', DT.INT32),
  ];
  return backend.executeSingleOutput('UnsortedSegmentSum', opAttributes, [input, segmentIds as tf.TensorInfo, count]);
};

/** TensorFlow's depthwise kernel ignores its `dilations`, so a dilated convolution is composed of undilated ones. */
function overrideDepthwiseKernel(): void {
  const dilated = kernelFunction(({ x, filter }, attributes) => {
    // A depthwise filter [H, W, C, multiplier] equals a filter [H, W, 1, C · multiplier] with C groups.
    const [height, width, groups] = (filter as tf.Tensor4D).shape;
    return conv2d(x as tf.Tensor4D, tf.reshape(filter as tf.Tensor, [height, width, 1, -1]), {
      stride: 1,
      // `explicitPaddingKernels` has already applied any other padding.
      padding: attributes['pad'] as 'same' | 'valid',
      groups,
      dilation: attributes['dilations'] as number | [number, number],
    });
  });
  overrideKernel(tf.DepthwiseConv2dNative, (original) => (call) => {
    const isDilated = [call.attrs?.['dilations'] ?? 1].flat().some((rate) => rate !== 1);
    return isDilated ? dilated(call) : original(call);
  });
}
