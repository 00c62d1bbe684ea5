// A plugin's loss may create `tf.variable`s, such as a learned temperature or running class centres. The trainer must
// hold their values to optimize and save them, so the plugin's variables serve only as handles:
//
// 1. `collectVariables` finds the variables when the loss is built, and gives the trainer their initial values.
// 2. `withLossTensors` evaluates the loss on the trainer's tensors, like `torch.func.functional_call`. Meanwhile,
//    a variable reads as the trainer's tensor, and `variable.assign` only records a change for the trainer to apply.
import type { ParameterSpec } from '@circlet/backbone';
import { fp32, stopGradient } from '@circlet/ops';
import { describeValue } from '@circlet/plugins';
import * as tf from '@tensorflow/tfjs-core';

type Tensors = Readonly<Record<string, tf.Tensor>>;

/** The names of the losses' parameters and buffers begin with this. They are in checkpoints, and not in a model file. */
export const LOSS_PREFIX = 'loss/';

/** The parameters and buffers of one loss. */
export interface LossState {
  /** A buffer is listed as a parameter that is not trainable. */
  readonly specs: readonly ParameterSpec[];
  /** The name of each variable that the loss's `build` created. */
  readonly names: ReadonlyMap<tf.Variable, string>;
}

/** Runs a loss's `build`, and adopts the float32 variables that it creates. Those that are not trainable are buffers. */
export function collectVariables<T>(path: string, build: () => T): { readonly built: T; readonly state: LossState } {
  const registered = tf.engine().registeredVariables;
  const earlier = new Set(Object.values(registered));
  const built = build();
  const created = Object.values(registered).filter((variable) => !earlier.has(variable));
  // tfjs refuses a name that is registered, and a loss may be built again.
  for (const { name } of created) delete registered[name];
  // tfjs's automatic names hold counters that differ between workers, so such a variable is named by its index.
  const isNamedByUser = ({ name }: tf.Variable): boolean => /^[a-z_][\w.-]*$/i.test(name);
  const floats = created.filter(({ dtype }) => dtype === 'float32');
  for (const variable of created.filter(({ dtype }) => dtype !== 'float32')) {
    variable.assign = (): never => {
      throw new Error(
        `it assigns a variable of ${variable.dtype}, which the trainer would not keep. Create buffers as float32. ` +
          'In place of crossBatchMemory, set the option `memory` of a built-in loss in the recipe.',
      );
    };
  }
  const names = new Map(floats.map((each, index) => [each, `${path}.${isNamedByUser(each) ? each.name : index}`]));
  const specs = [...names].map(([variable, name]): ParameterSpec => {
    const { shape, trainable } = variable;
    const values = Float32Array.from(variable.dataSync());
    overrideMethods(variable, name, values.every(Number.isFinite));
    // The role decides on weight decay. As is usual in PyTorch, scalars and vectors are treated like biases.
    const role = shape.length > 1 ? 'weight' : 'bias';
    return { name, shape, role, trainable, initializer: { kind: 'values', values } };
  });
  return { built, state: { specs, names } };
}

/** These are the current values of the losses' parameters and buffers while {@link withLossTensors} runs. */
let current: Record<string, tf.Tensor> = {};
/** These are the values in `current` that a loss has assigned. This module owns them, and must dispose them. */
const assigned = new Set<tf.Tensor>();

/** What one evaluation of some losses has done to their buffers: the new value minus the old one, by name. */
export type BufferChanges = Tensors;

/** Evaluates losses on the given values of their parameters and buffers. This changes no state. */
export function withLossTensors<T>(tensors: Tensors, evaluate: () => T): { result: T; changes: BufferChanges } {
  current = { ...tensors };
  try {
    const result = evaluate();
    const changes = Object.entries(current)
      .filter(([, value]) => assigned.has(value))
      .map(([name, value]) => [name, fp32(() => tf.sub(value, tensors[name] as tf.Tensor))] as const);
    return { result, changes: Object.fromEntries(changes) };
  } finally {
    tf.dispose([...assigned]);
    assigned.clear();
    current = {};
  }
}

/** Returns a variable's current value. The tracer passes it to every op that is given the variable. */
export function lossTensor(name: string): tf.Tensor {
  return current[name] as tf.Tensor;
}

/** Makes a variable's methods read and write `current`. In the errors, "it" is the loss, which the caller names. */
function overrideMethods(variable: tf.Variable, name: string, startsFinite: boolean): void {
  Object.assign(variable, {
    dataSync: () => lossTensor(name).dataSync(),
    data: () => lossTensor(name).data(),
    assign(value: tf.Tensor): void {
      if (variable.trainable) {
        throw new Error(`it assigns the trained variable ${name}. Create a buffer with tf.variable(initial, false).`);
      }
      if (!startsFinite) {
        throw new Error(
          `it assigns the buffer ${name}, which starts as infinity or NaN. Workers average the changes of a buffer, so start it at a number of the size of its later values.`,
        );
      }
      if (describeValue(value) !== describeValue(variable)) {
        throw new Error(`it assigns ${describeValue(value)} to ${name}, which is ${describeValue(variable)}.`);
      }
      // The value must outlive the `tidy` scopes around the loss.
      const detached = tf.keep(stopGradient(value));
      const wasAssignedBefore = assigned.delete(lossTensor(name));
      if (wasAssignedBefore) lossTensor(name).dispose();
      assigned.add(detached);
      current[name] = detached;
    },
  });
}
