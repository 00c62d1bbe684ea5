import type { DeviceTensor } from '@circlet/tensorflow';
import type { AnchorSimilarities } from '../trainer.ts';

/** Once a second is enough for a plot, and each read of the 4,096 pairs makes the host wait for the device. */
const INTERVAL_MS = 1_000;

export interface SimilaritySampling {
  /** Reads a step's similarities of R anchors to K partners at most once a second, and always disposes the tensor. */
  take(sample_2RK: DeviceTensor | undefined): Promise<readonly AnchorSimilarities[] | null>;
}

/** Samples the similarities that the dashboard plots. Every step outputs them, but only reading them takes time. */
export function similaritySampling(nowMs: () => number): SimilaritySampling {
  let lastMs = -Infinity;
  return {
    async take(sample_2RK) {
      if (sample_2RK === undefined) return null;
      using sample = sample_2RK;
      if (nowMs() - lastMs < INTERVAL_MS) return null;
      lastMs = nowMs();
      const [, numAnchors = 0, numPartners = 0] = sample.spec.shape;
      return anchorsOf((await sample.read()) as Float32Array, numAnchors, numPartners);
    },
  };
}

/**
 * Groups a sample by anchor.
 *
 * @param sample - Its shape is [2, anchors, partners]. The first half holds the similarities, and the second marks each
 * as a positive (1), a negative (−1) or neither.
 */
function anchorsOf(sample: Float32Array, numAnchors: number, numPartners: number): AnchorSimilarities[] {
  const kinds = sample.subarray(numAnchors * numPartners);
  return Array.from({ length: numAnchors }, (_, anchor) => {
    const positive: number[] = [];
    const negative: number[] = [];
    for (let index = anchor * numPartners; index < (anchor + 1) * numPartners; index++) {
      if (kinds[index] === 1) positive.push(sample[index] as number);
      else if (kinds[index] === -1) negative.push(sample[index] as number);
    }
    return { positive, negative };
  });
}
