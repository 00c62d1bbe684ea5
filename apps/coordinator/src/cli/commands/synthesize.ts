import { commandLine, EXIT, UsageError } from '@circlet/common';
import { assertUnused, pathsIn } from '@circlet/common/internal';
import type { SyntheticKind, SyntheticSize } from '@circlet/data';
import { paperNames, type Recipe } from '@circlet/recipe';
import type { Command } from '../command.ts';
import { readRecipe } from '../../cluster/settings/effective-recipe.ts';

/** Flags of `synthesize`, as text. */
export interface SynthesizeFlags {
  readonly recipe: string;
  readonly out: string;
}

export const command: Command<SynthesizeFlags> = {
  group: 'Prepare and examine',
  summary: 'Generate images to try one of the paper’s recipes',
  description:
    'Generates one batch of images in the layout of the data set that one of the paper’s recipes trains on, so that you can try the recipe before you have the real data (docs/train/paper.md).',
  flags: [
    {
      name: 'recipe',
      value: 'NAME',
      help: 'One of the paper’s recipes, such as paper/table5-cub-circle',
      isRequired: true,
    },
    { name: 'out', value: 'FOLDER', help: 'New or empty folder that receives the images', isRequired: true },
  ],
  examples: [
    'synthesize --recipe=paper/table5-cub-circle --out=data/made-up',
    'launch --recipe=paper/table5-cub-circle --data=data/made-up --steps=3 --set=model.initialWeights=null',
  ],
  run: synthesize,
};

/** The kind of data that each of the paper's recipes trains on, by recipe name. */
const DATA_SETS: readonly (readonly [names: RegExp, kind: SyntheticKind])[] = [
  [/table[123]-/, 'recordio'],
  [/-market-/, 'market1501'],
  [/-msmt17-/, 'msmt17'],
  [/-cub-/, 'cub'],
  [/-cars-/, 'cars196'],
  [/-sop-/, 'sop'],
];

/** Writes synthetic images in the layout that one of the paper's recipes expects. @throws UsageError */
export async function synthesize({ recipe: name, out }: SynthesizeFlags): Promise<number> {
  const kind = paperNames().includes(name) ? DATA_SETS.find(([names]) => names.test(name))?.[1] : undefined;
  if (kind === undefined) {
    throw new UsageError(
      `--recipe: expected one of the paper's recipes, got '${name}'. circlet launch --recipe=paper lists them.`,
    );
  }
  assertUnused('--out', pathsIn(out));
  const recipe = readRecipe(name);
  const size = sizeFor(recipe);
  const start = recipe.model.pretrainedOn === null ? '' : ' --set=model.initialWeights=null';
  const { writeSynthetic } = await import('@circlet/data');
  await writeSynthetic(out, kind, size);
  process.stdout.write(
    `${out} now holds ${size.train} synthetic training classes with ${size.imagesPerClass} images each. ` +
      `Try them with:\n${commandLine('launch')} --recipe=${name} --data=${out} --steps=3${start}\n`,
  );
  return EXIT.OK;
}

/** Returns the smallest data set that fills one batch: P training classes of K images, and 4 held-out classes. */
function sizeFor({ batch, data: { sampler } }: Recipe): SyntheticSize {
  const { P, K } = typeof sampler === 'object' ? sampler : { P: Math.ceil(batch.global / 4), K: 4 };
  return { train: P, unseen: 4, imagesPerClass: K };
}
