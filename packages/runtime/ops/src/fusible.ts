import * as tf from '@tensorflow/tfjs-core';
import { fp32 } from './precision.ts';

/** A backend that can compile several ops into one kernel adds these methods to tfjs's interface. */
interface FusingBackend {
  fusePreluGradient(dy: tf.Tensor, x: tf.Tensor, alpha: tf.Tensor): [dx: tf.Tensor, dAlpha: tf.Tensor] | null;
  compileLayer(layer: FusedLayer): tf.Tensor[] | null;
}

/** A chain of elementwise ops and reductions, which computes in float32 whatever the precision of its inputs. */
export interface FusedLayer {
  /** The name, `epsilon` and the inputs' shapes must determine `body`, because equal layers share one kernel. */
  readonly name: string;
  readonly epsilon?: number;
  readonly inputs: readonly tf.Tensor[];
  /** Whether matrix products read the first output, so that it may have 16 bits if the first input does. */
  readonly feedsProducts: boolean;
  body(this: void, ...inputs: tf.Tensor[]): tf.Tensor[];
}

/** Returns PReLU's gradients if the backend fuses them with that of the batch norm which computed x, or else null. */
export function fusedPreluGradient(dy: tf.Tensor, x: tf.Tensor, alpha: tf.Tensor): [tf.Tensor, tf.Tensor] | null {
  return (tf.backend() as Partial<FusingBackend>).fusePreluGradient?.(dy, x, alpha) ?? null;
}

/** Runs a layer as one kernel in a CPU graph. It returns null anywhere else, and for a layer too small to gain. */
export function compiledLayer(layer: FusedLayer): tf.Tensor[] | null {
  return (tf.backend() as Partial<FusingBackend>).compileLayer?.(layer) ?? null;
}

/** Runs a layer as one kernel if it can, and otherwise as separate ops, which XLA fuses. It has no gradient of its own. */
export function fusedLayer(layer: FusedLayer): tf.Tensor[] {
  return compiledLayer(layer) ?? fp32(() => tf.tidy(() => layer.body(...layer.inputs)));
}
