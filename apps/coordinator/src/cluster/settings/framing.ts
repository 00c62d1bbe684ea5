import type { ImageSize } from '@circlet/data';
import type { DataRecipe, ModelRecipe } from '@circlet/recipe';

type Resize = DataRecipe['resize'];

/** Returns the resizing that stretches the whole picture to the network's input. */
export function wholePicture({ cropFraction: _crop, ...resize }: Resize): Resize {
  return { ...resize, fit: 'fill' };
}

/** Tells whether a resizing keeps the whole picture, whatever its shape. */
export function keepsWholePicture({ fit, cropFraction = 1 }: Resize): boolean {
  return fit === 'fill' && cropFraction === 1;
}

/**
 * Says how much of a picture the network sees, in a phrase such as "a centre crop, which keeps 49% of the width and
 * 88% of the height of a 16:9 photo".
 *
 * @param typical - The size of the user's images, if it is known.
 */
export function describeFraming(
  resize: Resize,
  [inputHeight, inputWidth]: ModelRecipe['inputShape'],
  typical?: ImageSize,
): string {
  if (keepsWholePicture(resize)) return 'the whole picture, without a crop';
  const { height, width } = typical ?? { height: 9, width: 16 };
  const excessWidth = resize.fit === 'fill' ? 1 : (width * inputHeight) / (height * inputWidth);
  const percent = (share: number): string => `${Math.round(100 * Math.min(1, share) * (resize.cropFraction ?? 1))}%`;
  const image = typical === undefined ? 'a 16:9 photo' : 'a typical image';
  return `a centre crop, which keeps ${percent(1 / excessWidth)} of the width and ${percent(excessWidth)} of the height of ${image}`;
}

/** Returns a note that says how much a model's crop cuts off and how to avoid it, or null if it has no crop. */
export function cropNote(resize: Resize, inputShape: ModelRecipe['inputShape']): string | null {
  if (keepsWholePicture(resize)) return null;
  return `The model sees ${describeFraming(resize, inputShape)}. --set=data.resize.fit=fill --set=data.resize.cropFraction=1 keeps the whole picture.`;
}
