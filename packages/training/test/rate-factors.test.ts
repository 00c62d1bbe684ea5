import { failure } from '@circlet/testing/matchers';
import { describe, expect, it } from 'vitest';
import { cluster } from './support/cluster.ts';
import { tinyRecipe } from './support/tiny-recipe.ts';

describe('a layer with a rate factor', () => {
  it('must exist in the network', () => {
    const optimizer = { kind: 'sgd', learningRate: 0.1, rateFactors: [{ layer: 'bn', factor: 2 }] };
    expect(() => cluster({ recipe: tinyRecipe({ optimizer }), numWorkers: 1, numMicroBatches: 1 })).toThrow(
      failure('CIRCLET_TRAINING_PLAN', 'optimizer.rateFactors', 'bn', 'fc', 'bn3', 'head'),
    );
  });

  it("may be a loss's, which a trainer that only embeds does not have", async () => {
    const optimizer = { kind: 'sgd', learningRate: 0.1, rateFactors: [{ layer: 'loss/0', factor: 2 }] };
    await using embedder = cluster({
      recipe: tinyRecipe({ optimizer }),
      numWorkers: 1,
      numMicroBatches: 1,
      numClasses: 1,
    });
    expect(embedder.trainers[0]?.numParameters).toBeGreaterThan(0);
  });
});
