import * as tf from '@tensorflow/tfjs-core';

/**
 * Registers the gradients that tfjs-core lacks for topk, gatherND, scatterND, flipLeftRight, and einsum of one or two
 * operands. Call it once, for all backends, before differentiating through one of these ops.
 *
 * There is still no gradient for stridedSlice (use slice), for an einsum with a label that is repeated or summed alone,
 * or for integer ops.
 */
export function registerMissingGradients(): void {
  for (const [kernelName, config] of Object.entries(GRADIENTS)) {
    if (tf.getGradient(kernelName) === undefined) {
      tf.registerGradient({ kernelName, ...config });
    }
  }
}

const GRADIENTS: Readonly<Record<string, Omit<tf.GradConfig, 'kernelName'>>> = {
  // The values [..., k] were picked from [..., n], so each one's gradient is scattered back to its index.
  [tf.TopK]: {
    inputsToSave: ['x'],
    outputsToSave: [false, true],
    gradFunc: (dys, saved) => {
      const [x, indices] = saved as [tf.Tensor, tf.Tensor];
      const [dy] = dys as tf.Tensor[];
      const width = x.shape[x.rank - 1] ?? 0;
      const oneHot = () => tf.cast(tf.oneHot(tf.cast(indices, 'int32'), width), 'float32');
      return { x: () => tf.sum(tf.mul(oneHot(), tf.expandDims(dy as tf.Tensor, -1)), x.rank - 1) };
    },
  },
  [tf.GatherNd]: {
    inputsToSave: ['params', 'indices'],
    gradFunc: (dy, saved) => {
      const [params, indices] = saved as [tf.Tensor, tf.Tensor];
      return {
        params: () => tf.scatterND(indices, dy as tf.Tensor, params.shape),
        indices: () => tf.zeros(indices.shape),
      };
    },
  },
  [tf.ScatterNd]: {
    inputsToSave: ['indices'],
    gradFunc: (dy, saved) => {
      const [indices] = saved as [tf.Tensor];
      return {
        updates: () => tf.gatherND(dy as tf.Tensor, indices),
        indices: () => tf.zeros(indices.shape),
      };
    },
  },
  [tf.FlipLeftRight]: {
    gradFunc: (dy) => ({ image: () => tf.image.flipLeftRight(dy as tf.Tensor4D) }),
  },
  // For 'ab,bc->ac', the gradient of the first operand is the einsum 'ac,bc->ab' of dy and the second one.
  [tf.Einsum]: {
    saveAllInputs: true,
    gradFunc: (dy, saved, attributes) => {
      const [left, output = ''] = (attributes['equation'] as string).replaceAll(' ', '').split('->');
      const operands = (left ?? '').split(',');
      return Object.fromEntries(
        operands.map((labels, index) => [
          String(index),
          () => {
            const others = operands.filter((_, other) => other !== index);
            assertDifferentiable(labels, [output, ...others], attributes['equation'] as string);
            const tensors = [dy as tf.Tensor, ...saved.filter((_, other) => other !== index)];
            return tf.einsum(`${[output, ...others].join(',')}->${labels}`, ...tensors);
          },
        ]),
      );
    },
  },
};

function assertDifferentiable(labels: string, otherLabels: readonly string[], equation: string): void {
  const isDifferentiable =
    otherLabels.length <= 2 &&
    new Set(labels).size === labels.length &&
    [...labels].every((label) => otherLabels.some((other) => other.includes(label)));
  if (!isDifferentiable) {
    throw new Error(
      `Cannot compute gradient: gradient function not found for Einsum of '${equation}', which repeats a label or sums one alone.`,
    );
  }
}
