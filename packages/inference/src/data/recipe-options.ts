import type { OpenDatasetOptions } from '@circlet/data';
import type { DataRecipe } from '@circlet/recipe';

/** Returns the options with which a recipe's own data is opened. */
export function datasetOptionsOf(data: DataRecipe): OpenDatasetOptions {
  const { kind, outsideLinks, readerVersion, layout, columns, namePattern, cameraPattern, imageRoot } = data;
  return {
    ...{ kind, outsideLinks, readerVersion, layout, columns, pluginOptions: data.options },
    ...(namePattern !== null && { namePattern }),
    ...(cameraPattern !== null && { sourcePattern: cameraPattern }),
    ...(imageRoot !== null && { imageRoot }),
  };
}

/** Other data of the same kind as a model's training data is opened with the same plugin options. */
export function pluginOptionsOf(data: DataRecipe, kind: string): OpenDatasetOptions['pluginOptions'] {
  return kind === data.kind ? data.options : undefined;
}
