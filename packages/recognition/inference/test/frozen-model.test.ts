import { parseRecipe } from '@circlet/recipe';
import { tensorflowEngine } from '@circlet/tensorflow';
import { failure } from '@circlet/testing/matchers';
import { testRuntime } from '@circlet/testing/runtime';
import { createTrainer, frozenEmbedder, HEAD, modelTensors } from '@circlet/training';
import { expect, it } from 'vitest';

it('embeds as a trainer does, with folded batch norms, a whitening and a padded last batch', async () => {
  const recipe = parseRecipe(`
name: frozen
model: { backbone: iresnet, depth: 18, width: 0.0625, inputShape: [16, 16, 3], embeddingDimension: 4, whitening: true }
losses: [{ kind: softmax }]
batch: { global: 8 }
optimizer: { kind: sgd, learningRate: 0.1 }
epochs: 1
`);
  const engine = tensorflowEngine(testRuntime());
  await using trainer = createTrainer({
    engine,
    recipe,
    group: null,
    numClasses: 1,
    numMicroBatches: 1,
    totalSteps: 1,
    stepsPerEpoch: 1,
  });
  const tensors = modelTensors(await trainer.snapshot());
  tensors.delete(HEAD);
  for (const { values } of tensors.values())
    values.forEach((value, at) => (values[at] = value + 0.05 * Math.sin(at + 1)));
  trainer.loadWeights(tensors);
  const images = Uint8Array.from({ length: 3 * 16 * 16 * 3 }, (_, at) => (at * at) % 251);

  using frozen = await frozenEmbedder(engine, recipe, tensors, 'model');
  const expected = [...(await trainer.embed(images, 3, 3))].map((value) => expect.closeTo(value, 5) as number);
  expect([...(await frozen.embed(images, 3, 2))]).toEqual(expected);
  using sideBySide = await frozenEmbedder(engine, recipe, tensors, 'model', 2);
  expect([...(await sideBySide.embed(images, 3))]).toEqual(expected);
  tensors.delete('probe.bias');
  await expect(frozenEmbedder(engine, recipe, tensors, 'model')).rejects.toEqual(
    failure('CIRCLET_CHECKPOINT_ARCHITECTURE', 'probe.bias'),
  );
});
