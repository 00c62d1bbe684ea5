// `firstWeights` runs this program as `node write-first-weights.js FOLDER TASK`. It writes a benchmark's initial
// weights in PyTorch's layout. It is a separate process, so that those arrays do not count in the measured memory.
import { join } from 'node:path';
import { drawParameters, initialBuffers } from '@circlet/backbone';
import { initialClassWeights } from '@circlet/loss';
import { buildNetwork, writeSafetensors } from '@circlet/training';
import { usualNames, writeWeights } from '@circlet/weights';
import type { FirstWeightsTask } from './first-weights.ts';
import { stepRecipe } from './training-step.ts';

const [folder = '', task = ''] = process.argv.slice(2);
const { configuration, classes } = JSON.parse(task) as FirstWeightsTask;
const { model, seed, losses } = stepRecipe(configuration);
const network = buildNetwork(model);
const drawn = new Map([...drawParameters(network, seed), ...initialBuffers(network)]);
const tensors = new Map(
  [...network.parameters, ...network.buffers].map(
    ({ name, shape }) => [name, { shape, values: drawn.get(name) as Float32Array }] as const,
  ),
);
const names = configuration.network === 'vit' ? 'timm' : usualNames(network.name);
await writeWeights(join(folder, 'network.safetensors'), network, tensors, names);
if (losses.some(({ kind }) => kind === 'class-circle')) {
  const dimension = network.embeddingDimension;
  const values = initialClassWeights({ dimension, numClasses: classes, seed });
  await writeSafetensors(
    join(folder, 'head.safetensors'),
    new Map([['head', { shape: [classes, dimension], values }]]),
  );
}
