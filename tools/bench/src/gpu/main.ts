import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { installNullGpu, KERNEL_KINDS } from '@circlet/null-gpu';
import { applyOverrides, type Recipe } from '@circlet/recipe';
import { chooseGpus } from '@circlet/tensorflow/hardware';
import { readFlags, runBench } from '../command-line.ts';
import { writeRecordIo } from '../large-run/made-up-faces.ts';
import { chosenRecipes, RECIPES_HELP } from '../recipes/families.ts';
import { timeLaunch } from '../recipes/time-launch.ts';
import { columns } from '../report.ts';
import { countBytes, countPeerBytes, type StepBytes } from './bytes.ts';

const USAGE = `Times real launches on one GPU and on all visible GPUs, through the host and through NCCL. bench:recipes compares with PyTorch.
face-r100 trains on made-up images of MS1MV2's 85,742 classes, so that its head is sharded.

  npx nx run bench:gpu --data=Market-1501

  --data=FOLDER       images with thousands of test images, such as Market-1501
  --bytes             count the bytes that the kernels of a step in bf16 move instead, which needs no GPU and no data
  --peer-python=PATH  a Python with torch, whose compiled step --bytes then counts too
  --recipes=A,B       ${RECIPES_HELP}
  --help              this text`;

interface Options {
  readonly recipes: ReadonlyMap<string, Recipe>;
  /** Without data, the bytes are counted. */
  readonly data: string | undefined;
  readonly python: string | undefined;
}

function parseOptions(args: readonly string[]): Options | null {
  const flags = readFlags(args, { texts: ['data', 'peer-python', 'recipes'], switches: ['bytes'], usage: USAGE });
  if (flags === null) return null;
  if (flags.isSet('bytes') === flags.isSet('data')) flags.problems.push('give either --data or --bytes');
  const recipes = chosenRecipes(flags);
  flags.mustBeRight();
  return { recipes, data: flags.text('data'), python: flags.text('peer-python') };
}

async function printBytes({ recipes, python }: Options): Promise<void> {
  const kinds = [...KERNEL_KINDS, 'optimizer'];
  const print = (title: string, bytes: StepBytes): void => {
    const gigabytes = kinds.map((kind) => (bytes[kind] ?? 0) / 1e9);
    console.log(title.padEnd(24) + columns([gigabytes.reduce((sum, each) => sum + each), ...gigabytes], 2));
  };
  console.log(`GB that one step reads and writes: in all, and in ${kinds.join(', ')}`);
  for (const [name, shipped] of recipes) {
    const recipe = applyOverrides(shipped, { precision: 'bf16', 'head.sharded': false, 'freezeBackbone.steps': 0 });
    print(`${name}, Circlet`, await countBytes(installNullGpu(), recipe));
    if (python !== undefined) print(`${name}, PyTorch`, await countPeerBytes(python, recipe));
  }
}

async function printScaling({ recipes }: Options, data: string): Promise<void> {
  const { length: numGpus } = (await chooseGpus('gpu', process.env)).gpus;
  if (numGpus < 2) throw new Error('This host has only one GPU. Time it with bench:recipes.');
  using faces = mkdtempDisposableSync(join(tmpdir(), 'circlet-faces-'));
  // A timed launch holds out every second class.
  if (recipes.has('iresnet')) await writeRecordIo(faces.path, 2 * 85_742, /* imagesPerClass */ 2);
  const speedOf = async (recipe: Recipe, workers: number, nccl: boolean): Promise<number | null> => {
    const source = recipe.model.backbone === 'iresnet' ? faces.path : data;
    const hardware = { device: 'gpu', workers, threads: null } as const;
    return (await timeLaunch(applyOverrides(recipe, { 'collective.nccl': nccl }), source, hardware)).training;
  };
  console.log(`Images per second: on one GPU, on ${numGpus} through the host, and on ${numGpus} through NCCL`);
  for (const [name, recipe] of recipes) {
    // Each GPU gets face-r100's 64 images. The other recipes divide their own batch.
    const global = recipe.batch.global * (name === 'iresnet' ? numGpus : 1);
    const shared = applyOverrides(recipe, { 'batch.global': global });
    const one = await speedOf(recipe, 1, false);
    const several = [await speedOf(shared, numGpus, false), await speedOf(shared, numGpus, true)];
    console.log(name.padEnd(14) + columns([one, ...several], 0));
  }
}

await runBench(parseOptions, USAGE, (options) =>
  options.data === undefined ? printBytes(options) : printScaling(options, resolve(options.data)),
);
