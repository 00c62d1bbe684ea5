import { existsSync, readdirSync, statSync } from 'node:fs';
import { EXIT, UsageError } from '@circlet/common';
import type { SyntheticKind, SyntheticSize } from '@circlet/data';
import { paperNames, type Recipe } from '@circlet/recipe';
import { readRecipe } from '../cli/effective-recipe.ts';

/** Flags of `synthesize`, as text. */
export interface SynthesizeFlags {
  readonly recipe: string;
  readonly out: string;
}

/** What the recipes of the paper's tables train on, by their names. */
const DATA_SETS: readonly (readonly [names: RegExp, kind: SyntheticKind])[] = [
  [/table[123]-/, 'recordio'],
  [/-market-/, 'market1501'],
  [/-msmt17-/, 'msmt17'],
  [/-cub-/, 'cub'],
  [/-cars-/, 'cars196'],
  [/-sop-/, 'sop'],
];

/** Writes made-up images as a recipe of the paper's tables wants them. Returns the exit code. @throws UsageError */
export async function synthesize({ recipe: name, out }: SynthesizeFlags): Promise<number> {
  const kind = paperNames().includes(name) ? DATA_SETS.find(([names]) => names.test(name))?.[1] : undefined;
  if (kind === undefined) {
    throw new UsageError(
      `--recipe: expected one of the paper's tables, which --recipe=paper of coordinator:launch names, got '${name}'`,
    );
  }
  if (existsSync(out) && (!statSync(out).isDirectory() || readdirSync(out).length > 0)) {
    throw new UsageError(`--out: expected a folder that is new or empty, ${out} is neither`);
  }
  const size = sizeFor(readRecipe(name));
  const { writeSynthetic } = await import('@circlet/data');
  await writeSynthetic(out, kind, size);
  process.stdout.write(
    `${size.train} classes to train with ${size.imagesPerClass} images each, made up, in ${out}\n` +
      `npx nx run coordinator:launch --recipe=${name} --data=${out} --steps=3\n`,
  );
  return EXIT.OK;
}

/** As much as one batch takes. */
function sizeFor({ batch, data: { sampler } }: Recipe): SyntheticSize {
  const { P, K } = typeof sampler === 'object' ? sampler : { P: Math.ceil(batch.global / 4), K: 4 };
  return { train: P, unseen: 4, imagesPerClass: K };
}
