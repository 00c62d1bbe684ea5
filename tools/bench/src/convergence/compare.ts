import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { formatRecipe, parseRecipe, type Recipe } from '@circlet/recipe';
import { type Curves, trainCirclet, trainDdp } from './curves.ts';
import { differenceOfMeans, meanOf } from './difference.ts';
import { writeImages } from './images.ts';

export interface ConvergenceOptions {
  readonly recipe: Recipe;
  readonly peerPython: string;
  /** The number of undisturbed runs of DDP and of Circlet, each with another seed. */
  readonly seeds: number;
  /** The killed worker's replacement joins after this time. */
  readonly awaySeconds: number;
  readonly out: string;
}

export interface Comparison {
  /** The number of DDP's ranks, and of Circlet's workers. Each has one micro-batch. */
  readonly workers: number;
  readonly ddp: readonly Curves[];
  readonly circlet: readonly Curves[];
  /** This run loses one of its workers for a while. */
  readonly elastic: Curves;
}

const BENCH = join(import.meta.dirname, '../..');

export function convergenceRecipe(file: string = join(BENCH, 'src/convergence/recipe.yaml')): Recipe {
  return parseRecipe(readFileSync(file, 'utf8'));
}

function digestOf(...parts: readonly (string | Buffer)[]): string {
  return parts
    .reduce((hash, part) => hash.update(part), createHash('sha256'))
    .digest('hex')
    .slice(0, 8);
}

/**
 * Trains the recipe with Circlet and with DDP. A run that an earlier call has finished in `out` is not repeated, unless
 * the code of its trainer has changed since.
 */
export async function compare({
  recipe,
  peerPython,
  seeds,
  awaySeconds,
  out,
}: ConvergenceOptions): Promise<Comparison> {
  const folder = join(out, digestOf(JSON.stringify(recipe)));
  mkdirSync(folder, { recursive: true });
  const [recipeFile, images] = [join(folder, 'recipe.yaml'), join(folder, 'images')];
  writeFileSync(recipeFile, formatRecipe(recipe));
  const numSteps = await writeImages(recipe, images);
  const stored = async (name: string, train: (path: string) => Promise<Curves>): Promise<Curves> => {
    const [path, file] = [join(folder, name), join(folder, `${name}.curves.json`)];
    if (!existsSync(file)) {
      console.log(`Training ${name} for ${numSteps} steps in ${folder}.`);
      rmSync(path, { recursive: true, force: true });
      writeFileSync(file, JSON.stringify(await train(path)));
    }
    return JSON.parse(readFileSync(file, 'utf8')) as Curves;
  };

  const contentsOf = (...files: string[]): Buffer[] => files.map((file) => readFileSync(file));
  const peerFiles = ['torch_ddp', 'networks', 'pair_circle'].map((name) => join(BENCH, `peers/${name}.py`));
  const peerCode = digestOf(...contentsOf(...peerFiles, ...readdirSync(images).map((name) => join(images, name))));
  // The build writes the digest of the worker's sources into this file.
  const ownCode = digestOf(...contentsOf(join(BENCH, '../../apps/worker/dist/code.json')));

  const workers = recipe.batch.global / (recipe.batch.shardSize ?? recipe.batch.global);
  const ddp: Curves[] = [];
  const circlet: Curves[] = [];
  for (let seed = 1; seed <= seeds; seed++) {
    const trainPeer = (path: string): Promise<Curves> => {
      writeFileSync(`${path}.json`, JSON.stringify({ ...recipe, seed, numSteps }));
      return trainDdp(peerPython, `${path}.json`, images);
    };
    // DDP comes first, so that a Python without PyTorch fails at once.
    ddp.push(await stored(`ddp-${peerCode}-${seed}`, trainPeer));
    const trainOwn = (path: string): Promise<Curves> => trainCirclet({ recipeFile, folder: path, workers, seed });
    circlet.push(await stored(`circlet-${ownCode}-${seed}`, trainOwn));
  }
  const fault = { killAfter: Math.ceil(numSteps / 3), awaySeconds };
  const elastic = await stored(`elastic-${ownCode}`, (path) =>
    trainCirclet({ recipeFile, folder: path, workers, seed: 1, ...fault }),
  );
  return { workers, ddp, circlet, elastic };
}

/** Lists the final Recall@1 of every run, and compares the two trainers' means. */
export function formatComparison({ workers, ddp, circlet, elastic }: Comparison): string {
  const final = ({ recalls }: Curves): number => recalls.at(-1)?.recallAt1 ?? NaN;
  const peer = ddp.map(final);
  const own = circlet.map(final);
  const list = (recalls: readonly number[]): string =>
    `${recalls.map((recall) => recall.toFixed(3)).join(', ')}, with a mean of ${meanOf(recalls).toFixed(3)}`;
  const { value, margin } = differenceOfMeans(own, peer);
  const interval = Number.isNaN(margin) ? '' : ` ± ${margin.toFixed(3)} (95% confidence interval)`;
  return [
    'Recall@1 on held-out classes after the last step:',
    `DDP, ${workers} ranks: ${list(peer)}`,
    `Circlet, ${workers} workers: ${list(own)}`,
    `Circlet's mean minus DDP's: ${value.toFixed(3)}${interval}`,
    `Circlet, with a killed worker: ${final(elastic).toFixed(3)}`,
    ...elastic.resizes.map((resize) => `  ${resize.workers} workers trained from step ${resize.step}`),
  ].join('\n');
}
