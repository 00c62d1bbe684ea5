import type { OpenDatasetOptions } from '@circlet/data';
import type { DataRecipe } from '@circlet/recipe';

/** Returns the options with which a recipe's own data is opened. */
export function datasetOptionsOf({ kind, outsideLinks, readerVersion }: DataRecipe): OpenDatasetOptions {
  return { kind, outsideLinks, readerVersion };
}
