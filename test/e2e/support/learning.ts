import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { keyedRandom } from '@circlet/data';
import type { Place } from './place.ts';
import { launch, reportOf, succeeded } from './runs.ts';

/** The recipe schema takes no learning rate of 0. This one changes no float32 weight. */
export const RATE_OF_ZERO = '--lr=1e-20';

const [NUM_CLASSES, CLASS_SIZE, SIDE] = [64, 4, 16];

/**
 * Writes images whose class is a faint pattern in the green channel, beside strong patterns in red and blue that differ
 * from image to image. Raw pixels and untrained networks mostly see the latter, so only training finds the class.
 *
 * @param isShuffled - Whether the training images get the patterns of random classes.
 */
export function writeHiddenPatterns(path: string, isShuffled = false): string {
  const blocks = (...key: number[]): number[] => {
    const random = keyedRandom(...key);
    return Array.from({ length: 16 }, () => random.between(-1, 1));
  };
  for (let label = 0; label < NUM_CLASSES; label++) {
    const isTrained = label < NUM_CLASSES / 2;
    const folder = join(path, isTrained ? 'train' : 'val', `class-${label}`);
    mkdirSync(folder, { recursive: true });
    for (let image = 0; image < CLASS_SIZE; image++) {
      const shown = isShuffled && isTrained ? keyedRandom(label, image).below(NUM_CLASSES / 2) : label;
      const channels = [blocks(1, label, image), blocks(2, shown).map((value) => value / 2), blocks(3, label, image)];
      const pixels = Uint8Array.from({ length: SIDE * SIDE * 3 }, (_, at) => {
        const [x, y] = [Math.floor(at / 3) % SIDE, Math.floor(at / 3 / SIDE)];
        return 128 + 120 * (channels[at % 3]?.[4 * (y >> 2) + (x >> 2)] ?? 0);
      });
      writeFileSync(join(folder, `${image}.ppm`), Buffer.concat([Buffer.from(`P6\n${SIDE} ${SIDE}\n255\n`), pixels]));
    }
  }
  return path;
}

export function writeLearningRecipe(place: Place): string {
  const path = join(place.path, 'learning.yaml');
  writeFileSync(
    path,
    `name: learning
model: { backbone: iresnet, depth: 10, width: 0.125, inputShape: [16, 16, 3], embeddingDimension: 32, embeddingBias: 1 }
losses: [{ kind: pair-circle, gamma: 32, margin: 0.4 }]
data: { sampler: { P: 8, K: 4 } }
batch: { global: 32 }
optimizer: { kind: sgd, learningRate: 0.1, momentum: 0.9, clipNorm: 5 }
schedule: { kind: cosine, warmupSteps: 5 }
checkpoints: { everySteps: 1000 }
epochs: 15
precision: fp32
`,
  );
  return path;
}

/** Trains on the hidden patterns, and returns the held-out Recall@1 of the model and of raw pixels. */
export async function recallAfter(place: Place, flags: readonly string[]): Promise<Record<'model' | 'pixels', number>> {
  await using program = launch(place, [`--recipe=${writeLearningRecipe(place)}`, '--skip-embeddings', ...flags]);
  await succeeded(program);
  const { scores, rawPixels } = reportOf(program) as unknown as Record<'scores' | 'rawPixels', { recallAt1: number }>;
  return { model: scores.recallAt1, pixels: rawPixels.recallAt1 };
}

/** A model has learned if its Recall@1 is this far above those of the untrained network and of raw pixels. */
export const CLEAR_LEAD = 0.3;
