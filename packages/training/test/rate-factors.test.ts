import { batchOf } from '@circlet/testing/images';
import { failure } from '@circlet/testing/matchers';
import { describe, expect, it } from 'vitest';
import { cluster } from './support/cluster.ts';
import { LOSSES, tinyRecipe } from './support/tiny-recipe.ts';

async function afterOneStep(optimizer: Parameters<typeof tinyRecipe>[0] & object) {
  const recipe = tinyRecipe({ losses: [LOSSES.softmax], optimizer: { weightDecay: 0.01, ...optimizer } });
  await using workers = cluster({ recipe, numWorkers: 1, numShards: 1 });
  const [before] = await workers.snapshots();
  await workers.step(batchOf({ size: 16, numClasses: 4 }));
  const [after] = await workers.snapshots();
  return { before: before?.tensors, after: after?.tensors };
}

describe('a layer with a rate factor', () => {
  it.each(['sgd', 'adamw'])('is the only one whose learning rate is scaled: %s', async (kind) => {
    const rateFactors = [
      { layer: 'bn3', factor: 8 },
      { layer: 'head', factor: 8 },
      { layer: 'bn3.bias', factor: 0 },
    ];
    const mixed = await afterOneStep({ kind, learningRate: 1 / 64, rateFactors });
    const slow = await afterOneStep({ kind, learningRate: 1 / 64 });
    const fast = await afterOneStep({ kind, learningRate: 1 / 8 });
    const expected = {
      'fc.weight': slow.after,
      'bn3.weight': fast.after,
      'head.weight': fast.after,
      'bn3.bias': slow.before,
    };
    for (const [name, tensors] of Object.entries(expected)) {
      expect(slow.after?.get(name), name).not.toEqual(fast.after?.get(name));
      const values = Array.from(tensors?.get(name)?.values ?? [], (value): unknown => expect.closeTo(value, 6));
      expect([...(mixed.after?.get(name)?.values ?? [])], name).toEqual(values);
    }
  });

  it('must exist in the network', async () => {
    const optimizer = { kind: 'sgd', learningRate: 0.1, rateFactors: [{ layer: 'bn', factor: 2 }] };
    await expect(afterOneStep(optimizer)).rejects.toThrow(
      failure('CIRCLET_TRAINING_PLAN', 'optimizer.rateFactors', 'bn', 'fc', 'bn3', 'head'),
    );
  });

  it("may be a loss's, which a trainer that only embeds does not have", async () => {
    const optimizer = { kind: 'sgd', learningRate: 0.1, rateFactors: [{ layer: 'loss/0', factor: 2 }] };
    await using embedder = cluster({ recipe: tinyRecipe({ optimizer }), numWorkers: 1, numShards: 1, numClasses: 1 });
    expect(embedder.trainers[0]?.numParameters).toBeGreaterThan(0);
  });
});
