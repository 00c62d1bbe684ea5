import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { applyOverrides } from '@circlet/recipe';
import { readFlags, runBench } from '../command-line.ts';
import { compare, type ConvergenceOptions, convergenceRecipe, formatComparison } from './compare.ts';
import { convergencePicture } from './picture.ts';

const USAGE = `Trains a narrow IResNet100 on the quick start's emoji with PyTorch's DDP and with Circlet, with one worker for each micro-batch.
In one more run of Circlet, a worker is killed and returns. One picture shows the loss and the held-out Recall@1 of all runs.

  npx nx run bench:convergence --peer-python=PYTHON

  --peer-python=PATH Python that can import torch (default python3)
  --seeds=N          runs of DDP and of Circlet, each with another seed (default 3)
  --recipe=FILE      another recipe of an IResNet with pair-level Circle loss, such as quick-start.yaml beside the default one
  --epochs=N         length of each run (default: the recipe's)
  --away=N           seconds for which the killed worker stays away (default 60)
  --out=FOLDER       folder for the runs; finished ones of the same code are not repeated (default runs/convergence)
  --picture=FILE     the SVG file to write (default convergence.svg in that folder)
  --help             this text`;

function parseOptions(args: readonly string[]): (ConvergenceOptions & { readonly picture: string }) | null {
  const texts = ['peer-python', 'seeds', 'recipe', 'epochs', 'away', 'out', 'picture'];
  const flags = readFlags(args, { texts, switches: [], usage: USAGE });
  if (flags === null) return null;
  const recipe = convergenceRecipe(flags.text('recipe'));
  const [epochs, seeds, awaySeconds] = [
    flags.count('epochs', recipe.epochs),
    flags.count('seeds', 3),
    flags.count('away', 60),
  ];
  flags.mustBeRight();
  const out = flags.text('out') ?? 'runs/convergence';
  return {
    recipe: applyOverrides(recipe, { epochs }),
    peerPython: flags.text('peer-python') ?? 'python3',
    seeds,
    awaySeconds,
    out,
    picture: flags.text('picture') ?? join(out, 'convergence.svg'),
  };
}

await runBench(parseOptions, USAGE, async (options) => {
  const comparison = await compare(options);
  writeFileSync(options.picture, convergencePicture(comparison, options.recipe.description));
  console.log(`${formatComparison(comparison)}\nThe picture is in ${options.picture}.`);
});
