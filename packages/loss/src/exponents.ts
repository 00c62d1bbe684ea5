import * as tf from '@tensorflow/tfjs-core';
import { noGrad } from './custom-gradient.ts';

/**
 * Turns similarities into logits. Circle loss, the unified loss and the softmax family all have the form L = log(1 +
 * Σ_j exp(negative(s_n^j)) · Σ_i exp(positive(s_p^i))) (Sun et al., CVPR 2020, Eq. 1, 2 and 6), and differ only in
 * these two elementwise functions. The decision boundary is where the two add up to 0.
 */
export interface Exponents {
  /** Maps similarities to the anchor's own class. The result falls as they rise. */
  positive<S extends tf.Tensor>(similarities: S): S;
  /** Maps similarities to other classes. The result rises with them. */
  negative<S extends tf.Tensor>(similarities: S): S;
}

/** The exponents −γ s_p and γ (s_n + m) of AM-Softmax and the unified loss. m = 0 gives NormFace, and with γ = 1 softmax. */
export function linearExponents(gamma: number, margin: number): Exponents {
  return {
    positive: (s) => tf.mul(s, -gamma),
    negative: (s) => (margin === 0 ? scaled(s, gamma) : tf.add(tf.mul(s, gamma), gamma * margin)),
  };
}

/**
 * The exponents of ArcFace (Deng et al., CVPR 2019, Eq. 3): −γ cos(θ + m) for the target class, and γ cos θ for the
 * others. Beyond θ + m = π the cosine would rise again, so it continues as cos θ − m sin m, as in the authors' code.
 */
export function angularExponents(gamma: number, margin: number): Exponents {
  const [cosine, sine] = [Math.cos(margin), Math.sin(margin)];
  return {
    positive: (s) => {
      // d cos(θ + m) / d cos θ = sin(θ + m) / sin θ has a pole at s = ±1; the gradient is cut off there, where a step along
      // the sphere changes nothing either.
      const inside = tf.clipByValue(s, -1 + 1e-7, 1 - 1e-7);
      const shifted = tf.sub(tf.mul(inside, cosine), tf.mul(tf.sqrt(tf.sub(1, tf.square(inside))), sine));
      const straight = tf.sub(s, margin * sine);
      const isBelowPi = noGrad([s], () => tf.greater(s, -cosine));
      return tf.mul(tf.where(isBelowPi, shifted, straight), -gamma);
    },
    negative: (s) => scaled(s, gamma),
  };
}

function scaled<S extends tf.Tensor>(s: S, gamma: number): S {
  return gamma === 1 ? s : tf.mul(s, gamma);
}
