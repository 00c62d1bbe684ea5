import { join, resolve } from 'node:path';
import { numElements } from '@circlet/common';
import { applyOverrides, type Recipe } from '@circlet/recipe';
import { chooseGpus, hasNativeBf16 } from '@circlet/tensorflow/hardware';
import { buildNetwork } from '@circlet/training';
import { readFlags, runBench } from '../command-line.ts';
import { startLineProcess } from '../line-process.ts';
import { columns } from '../report.ts';
import { chosenRecipes, NUM_CLASSES, RECIPES_HELP } from './families.ts';
import { type Hardware, type Speeds, TASKS, timeLaunch } from './time-launch.ts';

const USAGE = `Times real launches of the shipped recipes in turn with the fastest PyTorch, which is eager or compiled. On a GPU, PyTorch
also tries a CUDA graph of its whole step. Without one, Circlet runs on one worker and on two. A speedup above 1 means that Circlet is faster.
CUDA_VISIBLE_DEVICES chooses the GPU, and hides it if it is empty.

  npx nx run bench:recipes --data=Market-1501 --peer-python=python3

  --data=FOLDER       images with thousands of test images, such as Market-1501
  --peer-python=PATH  a Python with torch and numpy, built with CUDA for a GPU; torch.compile needs a C++ compiler
  --recipes=A,B       ${RECIPES_HELP}
  --precision=P       fp32 or bf16 (default: bf16 if the device has it, as for a user)
  --threads=N         the threads of each side on a CPU, which two workers share (default 2)
  --help              this text`;

interface Options {
  readonly data: string;
  readonly python: string;
  readonly recipes: ReadonlyMap<string, Recipe>;
  readonly precision: string | undefined;
  readonly threads: number;
}

function parseOptions(args: readonly string[]): Options | null {
  const texts = ['data', 'peer-python', 'recipes', 'precision', 'threads'];
  const flags = readFlags(args, { texts, switches: [], usage: USAGE });
  if (flags === null) return null;
  const recipes = chosenRecipes(flags);
  for (const name of ['data', 'peer-python']) if (!flags.isSet(name)) flags.problems.push(`--${name} is required`);
  const threads = flags.count('threads', 2);
  flags.mustBeRight();
  return {
    data: resolve(flags.text('data') ?? ''),
    python: flags.text('peer-python') ?? '',
    recipes,
    precision: flags.text('precision'),
    threads,
  };
}

/** Prints a recipe's rows. PyTorch is timed before and after each launch, and idles during it. */
async function timeRecipe(
  name: string,
  recipe: Recipe,
  { data, python, threads }: Options,
  device: Hardware['device'],
): Promise<void> {
  const script = join(import.meta.dirname, '../../peers/torch_recipe.py');
  const settings = JSON.stringify({ ...recipe, threads, device, numClasses: NUM_CLASSES });
  await using peer = startLineProcess(`the peer of ${name}`, python, [script, settings]);
  const { modes, numParameters } = (await peer.next()) as { modes: Record<string, string>; numParameters: number };
  const expected = buildNetwork(recipe.model).parameters.reduce((sum, { shape }) => sum + numElements(shape), 0);
  if (numParameters !== expected) throw new Error(`The peer has ${numParameters} parameters, and Circlet ${expected}.`);
  const timePeer = async (): Promise<Record<string, number>> => {
    peer.send('time');
    return (await peer.next()) as Record<string, number>;
  };
  let before = await timePeer();
  for (const workers of device === 'cpu' && threads > 1 ? [1, 2] : [1]) {
    const hardware = { device, workers, threads: device === 'cpu' ? Math.floor(threads / workers) : null };
    const speeds: Speeds = await timeLaunch(recipe, data, hardware);
    const after = await timePeer();
    for (const task of TASKS) {
      const [own, peers] = [speeds[task], ((before[task] ?? NaN) + (after[task] ?? NaN)) / 2];
      if (own === null) continue;
      const title = `${name.padEnd(14)}${task.padEnd(12)}${String(workers).padStart(7)}`;
      console.log(`${title}${columns([own, peers], 1)}${columns([own / peers], 2)}  ${modes[task]}`);
    }
    before = after;
  }
}

await runBench(parseOptions, USAGE, async (options) => {
  const gpus = (await chooseGpus('auto', process.env)).gpus.slice(0, 1);
  const precision = options.precision ?? (hasNativeBf16(gpus) ? 'bf16' : 'fp32');
  console.log(
    `Images per second in ${precision}, on ${gpus[0]?.name ?? 'a CPU'}${hasNativeBf16(gpus) ? '' : ' without bf16'}`,
  );
  console.log('recipe        task        workers   Circlet   PyTorch   speedup  PyTorch is');
  for (const [name, recipe] of options.recipes)
    await timeRecipe(name, applyOverrides(recipe, { precision }), options, gpus.length > 0 ? 'gpu' : 'cpu');
});
