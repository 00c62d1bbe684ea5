// Tries each case of a JSON file with the built packages, and prints the outcomes. Vitest would bypass Node's module loader.
import { readFileSync } from 'node:fs';
import { imageLoader, openDataset } from '@circlet/data';
import { usePlugins } from '@circlet/plugins';
import { applyOverrides, overrideWritten, parseWrittenRecipe, resolvePlugins } from '@circlet/recipe';
import { eagerEngine } from '@circlet/tensorflow';
import { createTrainer } from '@circlet/training';

const RECIPE = `
name: try
model: { backbone: iresnet, depth: 10, width: 0.125, inputShape: [16, 16, 1], embeddingDimension: 4 }
losses: [{ kind: pair-circle, gamma: 8, margin: 0.4 }]
batch: { global: 4 }
optimizer: { kind: sgd, learningRate: 0.1 }
epochs: 1`;

async function attempt({ files, set }) {
  const plugins = await usePlugins(files);
  if (set === undefined) return { hash: plugins.hash, names: plugins.definitions.map(({ name }) => name) };
  const recipe = applyOverrides(resolvePlugins(overrideWritten(parseWrittenRecipe(RECIPE, files), set), plugins), {});
  return recipe.data.kind === 'auto' ? step(recipe) : load(recipe);
}

async function step(recipe) {
  const sizes = { numClasses: 2, numMicroBatches: 1, totalSteps: 1, stepsPerEpoch: 1 };
  const trainer = createTrainer({ engine: eagerEngine('cpu'), group: null, recipe, ...sizes });
  const images = Uint8Array.from({ length: 4 * 256 }, (_, at) => Math.imul(at * at, 0x9e3779b1) >>> 24);
  const labels = Int32Array.of(0, 0, 1, 1);
  const { loss, gradientNorm, statistics } = await trainer.gradients([{ images, labels, items: labels }]);
  return { loss, gradientNorm, statistics, losses: recipe.losses };
}

async function load({ data: { kind, source, options, transforms } }) {
  const dataset = await openDataset(source ?? '', { kind, pluginOptions: options });
  const loader = imageLoader(dataset, { shape: { height: 1, width: 2, channels: 1 }, seed: 1, transforms });
  const pixels = async (augment) => [...(await loader.load({ items: Int32Array.of(0, 1), augment })).images];
  try {
    const steps = await Promise.all([0, 0, 1].map((step) => pixels({ epoch: 0, step, shard: 0 })));
    return { classes: dataset.classes, plain: await pixels(null), steps, skipped: loader.skipped };
  } finally {
    await loader[Symbol.asyncDispose]();
  }
}

const outcomes = {};
for (const [name, task] of Object.entries(JSON.parse(readFileSync(process.argv[2], 'utf8')))) {
  outcomes[name] = await attempt(task).catch(({ code, message }) => ({ code, message }));
}
console.log(JSON.stringify(outcomes));
