// The PyTorch twin takes Circlet's random draws as given, so a bias or a dependence in them would pass it unseen.
import { describe, expect, it } from 'vitest';
import { pkSampler, shuffledSampler } from '../src/index.ts';
import { augmentImage, type PositionKey } from '../src/transforms/augment.ts';
import { imagelessDataset } from './support/images.ts';

/** Expects each of `numOutcomes` outcomes about equally often, by Pearson's χ² within four standard deviations. */
function expectUniform(outcomes: readonly string[], numOutcomes: number): void {
  const counts = new Map<string, number>();
  for (const outcome of outcomes) counts.set(outcome, (counts.get(outcome) ?? 0) + 1);
  expect(counts.size).toBe(numOutcomes);
  const expected = outcomes.length / numOutcomes;
  const chiSquare = [...counts.values()].reduce((sum, count) => sum + (count - expected) ** 2 / expected, 0);
  // Wilson and Hilferty: the cube root of χ² / df is normal.
  const variance = 2 / (9 * (numOutcomes - 1));
  const z = (Math.cbrt(chiSquare / (numOutcomes - 1)) - 1 + variance) / Math.sqrt(variance);
  expect(Math.abs(z)).toBeLessThan(4);
}

const draws = (count: number, draw: (index: number) => unknown): string[] =>
  Array.from({ length: count }, (_, index) => String(draw(index)));

describe.each([
  ['epoch', (index: number) => ({ seed: 1, epoch: index })],
  ['seed', (index: number) => ({ seed: index, epoch: 0 })],
])('from one %s to the next', (_, keyOf) => {
  const [NUM_CLASSES, CLASS_SIZE] = [6, 4];
  const dataset = imagelessDataset(Array.from({ length: NUM_CLASSES }, () => CLASS_SIZE));
  const classOf = (item: number): number => dataset.items.at(item)!.classIndex;
  const pkBatch = (index: number, step: number): number[] => {
    const { seed, epoch } = keyOf(index);
    const plan = { seed, classesPerBatch: 3, imagesPerClass: 2, shardSize: 6 };
    return [...pkSampler(dataset, plan).shard(epoch, step, 0)];
  };

  it.each([0, 3])('step %d of the P×K sampler draws every ordered choice of classes equally often', (step) => {
    expectUniform(
      draws(3000, (index) => pkBatch(index, step).map(classOf)),
      6 * 5 * 4,
    );
  });

  it("the P×K sampler draws every ordered pair of a class's images, whatever it draws of another class", () => {
    expectUniform(
      draws(3000, (index) =>
        pkBatch(index, 0)
          .slice(0, 4)
          .map((item) => item % CLASS_SIZE),
      ),
      (4 * 3) ** 2,
    );
  });

  it('the shuffled sampler draws every permutation equally often', () => {
    const five = imagelessDataset([5]);
    const permutation = (index: number): Int32Array => {
      const { seed, epoch } = keyOf(index);
      return shuffledSampler(five, { seed, globalBatch: 5, shardSize: 5 }).shard(epoch, 0, 0);
    };
    expectUniform(draws(3000, permutation), 120);
  });
});

describe('augmentation', () => {
  /** A red pixel off the centre shows the crop and the grey. A green one to its right shows the flip. */
  function outcome(key: PositionKey, pixels: number): string {
    const [side, values] = [6, new Uint8Array(6 * 6 * 3)];
    values.set([255, 0, 0, 0, 255, 0], 3 * (2 * side + 2));
    const options = { padCrop: { pixels }, flip: 0.5, grey: 0.5 };
    augmentImage(values, { height: side, width: side, channels: 3 }, options, key);
    return values.join();
  }

  it('draws the crop, the flip and the grey independently', () => {
    expectUniform(
      draws(3000, (index) => outcome([1, 0, index >> 4, (index >> 2) & 3, index & 3], 1)),
      3 * 3 * 2 * 2,
    );
  });

  it.each(['seed', 'epoch', 'step', 'micro-batch', 'image'].map((name, part) => [name, part] as const))(
    'is independent from one %s to the next',
    (_, part) => {
      const keyAt = (value: number) => [1, 2, 3, 4, 5].with(part, value) as unknown as PositionKey;
      expectUniform(
        draws(800, (index) => [outcome(keyAt(2 * index), 0), outcome(keyAt(2 * index + 1), 0)]),
        4 * 4,
      );
    },
  );
});
