import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Recipe } from '@circlet/recipe';
import { type HeldOut, openTrainingData } from '@circlet/training/loader';

/**
 * Writes the pixels and labels that a run of the recipe trains and validates on, for peers/torch_ddp.py.
 *
 * @returns The number of steps of that run.
 */
export async function writeImages(recipe: Recipe, folder: string): Promise<number> {
  mkdirSync(folder, { recursive: true });
  await using data = await openTrainingData(recipe, recipe.data.source as string, 1);
  const write = async (name: string, split: HeldOut, items: Int32Array): Promise<void> => {
    const { images, labels } = await split.load(items);
    writeFileSync(join(folder, `${name}.pixels`), images as Uint8Array);
    writeFileSync(join(folder, `${name}.labels`), labels);
  };
  await write('train', data.trainSample, Int32Array.from(data.split.train.items.keys()));
  const heldOut = data.validation ?? data.test;
  if (heldOut === null) throw new Error('The recipe holds out no classes. Set data.unseenEvery above 0.');
  // Circlet does not score duplicates, so the peer must not get them either.
  const { leftOut } = await heldOut.distinct();
  await write(
    'held-out',
    heldOut,
    heldOut.items.filter((item) => !leftOut.has(item)),
  );
  return data.totalSteps;
}
