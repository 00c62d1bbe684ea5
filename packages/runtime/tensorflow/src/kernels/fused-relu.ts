// A residual block ends in relu(a + b), and its backward pass begins with ReLU's gradient of a sum of two gradients. In a
// CPU's training graph, each is one fused layer instead of two passes over memory. TensorFlow drops the unused sum.
import * as tf from '@tensorflow/tfjs-core';
import type { TfjsBackend } from '../backend/backend-contract.ts';
import type { GraphNode } from '../compile/graph.ts';
import { overrideKernel } from './kernel.ts';

const termsOfSums = new WeakMap<GraphNode, readonly GraphNode[]>();

export function fusedReluKernels(tfjs: TfjsBackend): void {
  overrideKernel(tf.Add, (original) => (call) => {
    const sum = original(call) as tf.TensorInfo;
    const { a, b } = call.inputs as Record<'a' | 'b', tf.TensorInfo>;
    const trace = tfjs.activeProgram()?.trace;
    // A graph without cancellation points evaluates, and TensorFlow fuses its sums and ReLUs into the convolutions.
    if (trace?.cancellation.isEnabled !== true || !tf.util.arraysEqual(a.shape, b.shape)) return sum;
    const [node, ...terms] = tfjs.backend.getInputTensorIds([sum, a, b]).map((id) => trace.node(id));
    // The fused layer's result has its first input's type, which must therefore be the sum's.
    if (terms.every(({ dtype }) => dtype === node?.dtype)) termsOfSums.set(node as GraphNode, terms);
    return sum;
  });
  fuseWithSum(tfjs, tf.Relu, 'x', (x) => tf.relu(x));
  fuseWithSum(tfjs, 'CircletReluGradient', 'dy', (dy, y) => tf.where(tf.greater(y, 0), dy, tf.zerosLike(dy)));
}

/** Makes a kernel compute the input `sumName` itself if that is a sum. `body` takes that input, and then the others. */
function fuseWithSum(
  tfjs: TfjsBackend,
  kernelName: string,
  sumName: string,
  body: (sum: tf.Tensor, other: tf.Tensor) => tf.Tensor,
): void {
  overrideKernel(kernelName, (original) => (call) => {
    const { backend } = tfjs;
    const trace = tfjs.activeProgram()?.trace;
    const { [sumName]: sum, ...others } = call.inputs as Record<string, tf.Tensor>;
    const terms = trace && termsOfSums.get(trace.node(backend.getInputTensorIds([sum as tf.Tensor])[0] as number));
    if (trace === undefined || terms === undefined) return original(call);
    return tf.tidy(() => {
      const inputs = [
        ...terms.map((node) => backend.createOutputTensor(trace.register(node))),
        ...Object.values(others),
      ];
      const fused = backend.compileLayer({
        name: `${kernelName}_of_sum`,
        inputs,
        feedsProducts: true,
        body: (a, b, other) => [body(tf.add(a, b), other)],
      });
      return fused?.[0] ?? (original(call) as tf.Tensor);
    });
  });
}
