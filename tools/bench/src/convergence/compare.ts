import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { formatRecipe, parseRecipe, type Recipe } from '@circlet/recipe';
import { type Curves, trainCirclet, trainDdp } from './curves.ts';
import { writeImages } from './images.ts';

export interface ConvergenceOptions {
  readonly recipe: Recipe;
  readonly peerPython: string;
  /** The number of DDP's runs, each with another seed. */
  readonly seeds: number;
  /** The killed worker's replacement joins after this time. */
  readonly awaySeconds: number;
  readonly out: string;
}

export interface Comparison {
  /** The number of DDP's ranks, and of the elastic run's workers. Each has one micro-batch. */
  readonly workers: number;
  readonly ddp: readonly Curves[];
  readonly oneWorker: Curves;
  /** This run loses one of its workers for a while. */
  readonly elastic: Curves;
}

export function convergenceRecipe(): Recipe {
  return parseRecipe(readFileSync(join(import.meta.dirname, '../../src/convergence/recipe.yaml'), 'utf8'));
}

/** Trains the recipe with Circlet and with DDP. A run that an earlier call has finished in `out` is not repeated. */
export async function compare({
  recipe,
  peerPython,
  seeds,
  awaySeconds,
  out,
}: ConvergenceOptions): Promise<Comparison> {
  const folder = join(out, createHash('sha256').update(JSON.stringify(recipe)).digest('hex').slice(0, 8));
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

  // DDP comes first, so that a Python without PyTorch fails at once.
  const ddp: Curves[] = [];
  for (let seed = 1; seed <= seeds; seed++) {
    const train = (path: string): Promise<Curves> => {
      writeFileSync(`${path}.json`, JSON.stringify({ ...recipe, seed, numSteps }));
      return trainDdp(peerPython, `${path}.json`, images);
    };
    ddp.push(await stored(`ddp-${seed}`, train));
  }
  const workers = recipe.batch.global / (recipe.batch.shardSize ?? recipe.batch.global);
  const fault = { killAfter: Math.ceil(numSteps / 3), awaySeconds };
  return {
    workers,
    ddp,
    oneWorker: await stored('one-worker', (path) => trainCirclet({ recipeFile, folder: path, workers: 1 })),
    elastic: await stored('elastic', (path) => trainCirclet({ recipeFile, folder: path, workers, ...fault })),
  };
}

/** Lists the final Recall@1 of every run. */
export function formatComparison({ ddp, oneWorker, elastic }: Comparison): string {
  const final = ({ recalls }: Curves): number => recalls.at(-1)?.recallAt1 ?? NaN;
  const peers = ddp.map(final);
  const mean = peers.reduce((sum, recall) => sum + recall, 0) / peers.length;
  const beside = (curves: Curves): string =>
    `${final(curves).toFixed(3)}, which differs from DDP's mean by ${(final(curves) - mean).toFixed(3)}`;
  return [
    'Recall@1 on held-out classes after the last step:',
    `DDP: ${peers.map((recall) => recall.toFixed(3)).join(', ')}, with a mean of ${mean.toFixed(3)}`,
    `Circlet, one worker: ${beside(oneWorker)}`,
    `Circlet, with a killed worker: ${beside(elastic)}`,
    ...elastic.resizes.map(({ step, workers }) => `  ${workers} workers trained from step ${step}`),
  ].join('\n');
}
