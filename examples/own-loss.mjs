// A loss of your own: supervised contrastive loss. Select it with `losses: [{ kind: sup-con, temperature: 0.1 }]`.
import { defineLoss, tf, z } from 'circlet';

export default defineLoss({
  name: 'sup-con',
  options: { temperature: z.number().positive().default(0.1) },
  build({ options }) {
    // The three inputs are [B, B] over the global batch. The masks leave the diagonal out.
    return ({ cosines, positives, negatives }) => {
      // Subtracting the largest cosine keeps the exponentials from overflowing.
      const logits = cosines.sub(1).div(options.temperature);
      const total = logits.exp().mul(positives.add(negatives)).sum(1, true);
      const logProbabilities = logits.sub(total.add(1e-30).log());
      // The result has one loss for each anchor, and Circlet takes their mean.
      return tf.div(logProbabilities.mul(positives).sum(1).neg(), positives.sum(1).maximum(1));
    };
  },
});
