import type { OpenDatasetOptions } from '@circlet/data';
import type { DataRecipe } from '@circlet/recipe';

/** Returns the options with which a recipe's own data is opened. */
export function datasetOptionsOf(data: DataRecipe): OpenDatasetOptions {
  const { kind, outsideLinks, readerVersion, layout, columns, namePattern, cameraPattern, imageRoot } = data;
  return {
    ...{ kind, outsideLinks, readerVersion, layout, columns },
    ...(namePattern !== null && { namePattern }),
    ...(cameraPattern !== null && { sourcePattern: cameraPattern }),
    ...(imageRoot !== null && { imageRoot }),
  };
}
