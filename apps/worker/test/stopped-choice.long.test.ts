import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Group, memoryGroups } from '@circlet/collective';
import { writeSynthetic } from '@circlet/data';
import { parseRecipe } from '@circlet/recipe';
import { locateTensorflow, startTensorflow, tensorflowEngine } from '@circlet/tensorflow';
import { temporaryFolder } from '@circlet/testing/folders';
import { createTrainer, saveModel } from '@circlet/training';
import { openTrainingData } from '@circlet/training/loader';
import { expect, it } from 'vitest';
import { type FinishContext, finishTraining } from '../src/loop/finish.ts';
import { initialProgress } from '../src/loop/progress.ts';
import { sharedRunFolder } from './support/run-folder.ts';

it('leaves the trained model, wherever a stop interrupts the comparison of candidates', async () => {
  await using folder = await temporaryFolder();
  const [images, pretrained] = [join(folder.path, 'images'), join(folder.path, 'pretrained.safetensors')];
  await writeSynthetic(images, 'sop', { train: 12, unseen: 4, imagesPerClass: 4 });
  const recipe = parseRecipe(`
name: fine-tuning
model:
  { backbone: iresnet, depth: 10, width: 0.125, inputShape: [16, 16, 3], embeddingDimension: 8, whitening: true,
    initialWeights: ${pretrained} }
losses: [{ kind: pair-circle, gamma: 32, margin: 0.25 }]
data: { sampler: { P: 4, K: 2 } }
batch: { global: 8 }
optimizer: { kind: sgd, learningRate: 0.1 }
validation: { keepPretrained: true, interpolate: true, classEvery: 3 }
precision: fp32
epochs: 1
`);
  await using data = await openTrainingData(recipe, images, 1);
  data.deal({ first: 0, count: 1 });
  const engine = tensorflowEngine(startTensorflow({ directory: locateTensorflow().directory, threads: 1 }));
  const sizes = { numClasses: data.split.train.classes.length, numMicroBatches: 1, totalSteps: 1, stepsPerEpoch: 1 };
  await using trainer = createTrainer({ engine, recipe, group: null, ...sizes });
  const group = memoryGroups(1, { generation: 1 })[0] as Group;
  await saveModel(trainer, group, pretrained);
  await trainer.apply(await trainer.gradients(await data.batches(0)));
  const trained = join(folder.path, 'trained.safetensors');
  await saveModel(trainer, group, trained);

  /** Ends the run, and asks it to stop when it begins its `stopAt`-th pass over images. */
  const finish = async (stopAt: number) => {
    const run = join(folder.path, `run-${stopAt}`);
    mkdirSync(run);
    let numPasses = 0;
    const link = {
      stopRequested: false,
      send: () => undefined,
      setPhase: () => void (link.stopRequested = ++numPasses >= stopAt),
    };
    const model = await finishTraining({
      verification: { hasSets: false, scored: new Map() },
      trainer,
      data,
      recipe,
      group,
      link,
      runFolder: sharedRunFolder(run),
      progress: initialProgress(),
      memory: { features: new Map() },
      complete: true,
      signal: new AbortController().signal,
      log: (_level: string, text: string) => expect.fail(text),
      onProgress: () => undefined,
      onRestore: () => undefined,
      onEvaluated: () => Promise.resolve(),
    } as unknown as FinishContext);
    return { model, numPasses };
  };

  for (let stopAt = 1; ; stopAt++) {
    const { model, numPasses } = await finish(stopAt);
    if (numPasses < stopAt) {
      expect(model.complete).toBe(true);
      // Three backbones are validated, one is whitened, and the winner is tested.
      expect(numPasses).toBeGreaterThanOrEqual(5);
      break;
    }
    expect(numPasses, 'no further pass begins after the stop').toBe(stopAt);
    expect(model).toEqual({ path: model.path, step: 1, bestStep: 0, complete: false });
    expect(readFileSync(model.path).equals(readFileSync(trained))).toBe(true);
  }
});
