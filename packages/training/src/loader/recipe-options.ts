import type { AugmentOptions, ImageShape, OpenDatasetOptions } from '@circlet/data';
import type { DataRecipe, Recipe } from '@circlet/recipe';

/** Converts the `data` section of a recipe to the options with which its data set is opened. */
export function datasetOptionsOf(data: DataRecipe): OpenDatasetOptions {
  const { kind, outsideLinks, readerVersion, layout, columns, namePattern, cameraPattern, imageRoot } = data;
  return {
    ...{ kind, outsideLinks, readerVersion, layout, columns, pluginOptions: data.options },
    ...rememberedLabels(data),
    ...(namePattern !== null && { namePattern }),
    ...(cameraPattern !== null && { sourcePattern: cameraPattern }),
    ...(imageRoot !== null && { imageRoot }),
    ...(data.unlabeled === true && { allowLooseImages: true, allowEmptyClasses: true }),
  };
}

/** Returns the label flags that a model was trained with and that also hold for other data, unless the user gives them. */
export function rememberedLabels({
  classLevel,
  unknownLabels,
}: DataRecipe): Pick<OpenDatasetOptions, 'classLevel' | 'unknownLabels'> {
  return { ...(classLevel !== 'auto' && { classLevel }), ...(unknownLabels !== 'auto' && { unknownLabels }) };
}

/** Returns the recipe's options for a plugin's data format, if other data to open has that same format. */
export function pluginOptionsOf(data: DataRecipe, kind: string): OpenDatasetOptions['pluginOptions'] {
  return kind === data.kind ? data.options : undefined;
}

/** Converts a recipe's augmentation to the loader's options. By default emoji are padded with white, and photographs with black. */
export function augmentOptions(augmentation: DataRecipe['augmentation'], source: string): AugmentOptions {
  const { randomResizedCrop, colorJitter, rotation, scale, flip, cropPadding, cropFill, grey, erase } = augmentation;
  const fill = cropFill ?? (source === 'emoji' ? 255 : 0);
  return {
    resizedCrop: randomResizedCrop ?? undefined,
    colorJitter: colorJitter ?? undefined,
    warp: { degrees: rotation, scale, fill },
    flip,
    grey,
    erase: { share: erase },
    padCrop: { pixels: cropPadding, fill },
  };
}

export function shapeOf(recipe: Recipe): ImageShape {
  const [height, width, channels] = recipe.model.inputShape;
  return { height, width, channels };
}
