import { type Threshold, thresholdFromMetadata } from '@circlet/common/threshold';
import type { Recipe } from '@circlet/recipe';

type Metadata = Readonly<Record<string, string>>;

const CROP_FRACTION = 'circlet.cropFraction';
const VALUE_RANGE = 'circlet.valueRange';

/** Returns the metadata entries that tell the user of an export how to prepare images. */
export function preprocessingMetadata({ normalization, resize }: Recipe['data']): Metadata {
  return {
    'circlet.mean': normalization.mean.join(','),
    'circlet.deviation': normalization.deviation.join(','),
    'circlet.kernel': resize.kernel,
    'circlet.fit': resize.fit,
    ...(resize.cropFraction !== undefined && { [CROP_FRACTION]: String(resize.cropFraction) }),
    ...(typeof resize.valueRange === 'object' && { [VALUE_RANGE]: resize.valueRange.join(',') }),
  };
}

/**
 * Decides whether imported weights keep the threshold in their metadata, which is the cosine from which two images
 * count as the same class. Returns it, or null, with a line that tells the user.
 *
 * @param hasNewTensors - Whether the network has tensors that the file did not have.
 */
export function importedThreshold(
  metadata: Metadata,
  data: Recipe['data'],
  hasNewTensors: boolean,
): { readonly threshold: Threshold | null; readonly note: string } {
  const dropped = (reason: string) => ({
    threshold: null,
    note: `The file's threshold is not kept, because ${reason}. Calibrate one with evaluate's --save-threshold.\n`,
  });
  let threshold: Threshold | null;
  try {
    threshold = thresholdFromMetadata(metadata);
  } catch {
    return dropped('it is damaged');
  }
  if (threshold === null) return { threshold, note: '' };
  if (hasNewTensors) return dropped('the network has new layers');
  const own = preprocessingMetadata(data);
  // An export states its preprocessing, and a run's own model does not.
  if (
    'circlet.mean' in metadata &&
    [...Object.keys(own), CROP_FRACTION, VALUE_RANGE].some((key) => metadata[key] !== own[key])
  ) {
    return dropped('the recipe prepares images differently');
  }
  return {
    threshold,
    note: `The file's threshold ${threshold.value} is kept. It holds only if the recipe has the network and input of the original.\n`,
  };
}
