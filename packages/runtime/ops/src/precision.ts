import * as tf from '@tensorflow/tfjs-core';

/** A backend with mixed precision adds this method to tfjs's interface. */
export interface PrecisionBackend {
  /** Runs the body with every op in float32. */
  fp32Scope<T>(body: () => T): T;
}

interface TapeNode {
  gradient?: (dys: tf.Tensor[]) => Record<string, () => tf.Tensor>;
}

/**
 * Computes `body` and its gradients in float32 whatever the graph's precision, like `torch.autocast(enabled=False)`.
 * Class heads and losses need it, because bf16 has only three digits. It changes nothing on a backend without mixed
 * precision.
 */
export function fp32<T>(body: () => T): T {
  const scope = (tf.backend() as Partial<PrecisionBackend>).fp32Scope?.bind(tf.backend());
  if (scope === undefined) {
    return body();
  }
  // These ops' gradients are computed later, so their functions on tfjs's tape are wrapped to enter the scope again.
  const tape = () => (tf.engine().state as { activeTape?: TapeNode[] | null }).activeTape ?? [];
  const first = tape().length;
  const result = scope(body);
  for (const node of tape().slice(first)) {
    const gradient = node.gradient;
    if (gradient !== undefined) {
      node.gradient = (dys) => {
        const lazy = scope(() => gradient(dys));
        return Object.fromEntries(Object.entries(lazy).map(([name, compute]) => [name, () => scope(compute)]));
      };
    }
  }
  return result;
}
