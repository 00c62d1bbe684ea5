// Trains the layers model with the example recipe, from a program. Run it with: node examples/train.mjs
import { fileURLToPath } from 'node:url';
import { evaluate, train } from 'circlet';

const here = (name) => fileURLToPath(new URL(name, import.meta.url));

const run = await train({
  recipe: here('recipe.yaml'),
  plugins: [here('layers-model.mjs')],
  set: { 'model.backbone': 'layers-cnn', 'model.options': { filters: 16 } },
  workers: 2,
  onProgress: ({ step, loss }) => step % 16 === 0 && console.log(`step ${step}: loss ${loss.toFixed(3)}`),
});

// A stored model never loads code, so its backbone and its data set are named again.
const { recallAt1 } = await evaluate({
  model: run.directory,
  plugins: [here('layers-model.mjs'), here('own-dataset.mjs')],
});
console.log(`Recall@1 on held-out classes: ${recallAt1.toFixed(3)}`);
