import * as tf from '@tensorflow/tfjs-core';

/**
 * A custom op, like a `torch.autograd.Function`: a forward pass that is composed of tfjs ops, and a gradient. A backend
 * may register a faster kernel under the same name, which then replaces the composed one. `Input` names its inputs.
 */
export interface KernelDefinition<Input extends string> {
  readonly name: string;
  /** Computes the outputs from ordinary tfjs ops, on a backend that has no kernel of this name. */
  readonly composed: (inputs: Record<Input, tf.Tensor>, attributes: tf.NamedAttrMap) => tf.Tensor[];
  /**
   * Without it, tfjs refuses to differentiate through the kernel.
   *
   * Gradients that share intermediate results must be computed in `gradFunc` itself. tfjs calls each returned function
   * in a separate `tf.tidy`, which would dispose those results.
   */
  readonly gradient?: Omit<tf.GradConfig, 'kernelName'>;
}

/** Runs a kernel on the current backend. On first use it registers the composed fallback and the gradient. */
export function runKernel<Input extends string>(
  definition: KernelDefinition<Input>,
  inputs: NoInfer<Record<Input, tf.Tensor>>,
  attributes: tf.NamedAttrMap = {},
): tf.Tensor[] {
  const { name, composed, gradient } = definition;
  // This starts the default backend if none is running, so that it has a name.
  tf.backend();
  const backendName = tf.getBackend();
  if (tf.getKernel(name, backendName) === undefined) {
    // tfjs passes the tensors themselves, whatever the type says.
    const kernelFunc: tf.KernelFunc = (call) =>
      tf.tidy(() => composed(call.inputs as Record<Input, tf.Tensor>, call.attrs ?? {}));
    tf.registerKernel({ kernelName: name, backendName, kernelFunc });
  }
  if (gradient !== undefined && tf.getGradient(name) === undefined) {
    tf.registerGradient({ kernelName: name, ...gradient });
  }
  const result: tf.Tensor | tf.Tensor[] = tf.engine().runKernel(name, inputs, attributes);
  return Array.isArray(result) ? result : [result];
}

/** Returns the gradient of the first output, which tfjs passes either alone or in a list. */
export function firstGradient(dys: tf.Tensor | tf.Tensor[]): tf.Tensor {
  return Array.isArray(dys) ? (dys[0] as tf.Tensor) : dys;
}

/**
 * Runs `body`, which tfjs differentiates op by op. A backend that has a kernel of this name runs that kernel instead.
 * The model exporter uses this to record one op that works for any batch size.
 */
export function composite<X extends tf.Tensor>(
  name: string,
  inputs: tf.NamedTensorMap,
  attributes: tf.NamedAttrMap,
  body: () => X,
): X {
  tf.backend();
  return tf.getKernel(name, tf.getBackend()) === undefined
    ? body()
    : tf.engine().runKernel<X>(name, inputs, attributes);
}
