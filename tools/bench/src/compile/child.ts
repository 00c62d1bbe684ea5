import { readFileSync } from 'node:fs';
import { applyOverrides, parseRecipe, presetText } from '@circlet/recipe';
import { locateRuntime, startTensorflow, tensorflowEngine } from '@circlet/tensorflow';
import { selectDevice } from '@circlet/tensorflow/hardware';
import { createTrainer } from '@circlet/training';

// main.ts starts this program on the null GPU, with a network and a cache folder. It prints a first step's CPU-seconds.
const [network, cache] = process.argv.slice(2);

/** Returns the CPU time of this process and of its ended children, such as ptxas: fields 14 to 17 of proc(5), in ticks. */
function cpuSeconds(): number {
  const fields = readFileSync('/proc/self/stat', 'utf8').split(') ').at(-1)?.split(' ') ?? [];
  return fields.slice(11, 15).reduce((sum, ticks) => sum + Number(ticks) / 100, 0);
}

const VIT = {
  model: { backbone: 'vit', inputShape: [224, 224, 3] },
  optimizer: { kind: 'adamw', learningRate: 1e-4, weightDecay: 0.05, clipNorm: 1 },
};
const overrides = { ...(network === 'vit' && VIT), precision: 'bf16', 'batch.global': 64 };
const recipe = applyOverrides(parseRecipe(presetText('face-r100')), overrides);
await selectDevice('gpu', { warn: console.error });
const { directory } = locateRuntime();
process.env['XDG_CACHE_HOME'] = cache;
const engine = tensorflowEngine(startTensorflow({ directory, threads: 1 }));
const length = { totalSteps: 100, stepsPerEpoch: 100 };
const trainer = createTrainer({ engine, group: null, recipe, numClasses: 100, numShards: 1, ...length });
const size = recipe.batch.global;
const images = new Uint8Array(recipe.model.inputShape.reduce((product, side) => product * side, size));
const before = cpuSeconds();
await trainer.apply(await trainer.gradients([{ images, labels: new Int32Array(size), items: new Int32Array(size) }]));
console.log((cpuSeconds() - before).toFixed(1));
