import { messageOf } from '@circlet/common';
import { callPlugin, type Definition, pluginFailure } from '@circlet/plugins';
import type { NamedTensorMap, Tensor, Variable } from '@tensorflow/tfjs-core';
import { tf } from '../runtime.ts';

/** These members of tfjs's engine are private only in its type declarations. Every op passes through `runKernelFunc`. */
interface Engine {
  runKernelFunc: (this: Engine, call: { inputs: NamedTensorMap | Tensor[] }) => unknown;
  readonly state: { readonly activeTape?: readonly TapeNode[] | null };
}

interface TapeNode {
  readonly kernelName: string;
  gradient?: (dys: Tensor[]) => Record<string, () => Tensor>;
}

/**
 * Runs a plugin's forward pass or loss like `callPlugin`, and watches its ops. A `tf.variable` would otherwise become a
 * constant of the graph, and an error in the backward pass would come long after the line that caused it has returned.
 *
 * @param valueOf Returns the tensor that an op reads in place of a variable, or throws if the variable is not allowed.
 */
export function callTraced<T>(definition: Definition, call: () => T, valueOf: (variable: Variable) => Tensor): T {
  const isBuiltIn = definition.file === undefined;
  if (isBuiltIn) return call();
  const engine = tf.engine() as unknown as Engine;
  const { runKernelFunc } = engine;
  const resolved = (x: Tensor): Tensor => (x instanceof tf.Variable ? valueOf(x as Variable) : x);
  engine.runKernelFunc = ({ inputs: rawInputs, ...rest }) => {
    const inputs = Array.isArray(rawInputs)
      ? rawInputs.map(resolved)
      : Object.fromEntries(Object.entries(rawInputs).map(([name, x]) => [name, resolved(x)]));
    // While gradients are recorded, the op appends its node to the autograd tape at this index.
    const numNodes = engine.state.activeTape?.length ?? 0;
    const outputs = runKernelFunc.call(engine, { ...rest, inputs });
    const node = engine.state.activeTape?.[numNodes];
    if (node !== undefined) blameCaller(definition, node);
    return outputs;
  };
  try {
    return callPlugin(definition, call);
  } finally {
    engine.runKernelFunc = runKernelFunc;
  }
}

/** Makes the errors of an op's gradient name the line that called the op, like PyTorch's anomaly detection. */
function blameCaller(definition: Definition, node: TapeNode): void {
  const { kernelName, gradient } = node;
  const caller = new Error(`${kernelName} was called here`);
  const fail = (problem: string): never => {
    const remedy = "Use other ops, or detach its result with stopGradient from 'circlet'.";
    throw pluginFailure(definition, `needs the gradient of ${kernelName}, ${problem}. ${remedy}`, caller);
  };
  const attempt = <Result>(compute: () => Result): Result => {
    try {
      return compute();
    } catch (error) {
      return fail(`which failed: ${messageOf(error).replace(/\.$/, '')}`);
    }
  };
  node.gradient = (dys) => {
    if (gradient === undefined) return fail('which has none');
    const byInput = Object.entries(attempt(() => gradient(dys)));
    return Object.fromEntries(byInput.map(([input, compute]) => [input, () => attempt(compute)]));
  };
}
