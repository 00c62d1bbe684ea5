import { type Threshold, thresholdFromMetadata } from '@circlet/common/threshold';
import { templateOfAnySize } from '@circlet/data';
import type { Recipe } from '@circlet/recipe';

type Metadata = Readonly<Record<string, string>>;

const BGR = 'circlet.bgr';
const CROP_FRACTION = 'circlet.cropFraction';
export const FACES = 'circlet.faces';
const VALUE_RANGE = 'circlet.valueRange';
const SHRINK_ON_LOAD = 'circlet.shrinkOnLoad';

/** Returns the metadata entries that tell the user of an export how to prepare images. */
export function preprocessingMetadata({ normalization, resize, faces }: Recipe['data']): Metadata {
  return {
    ...(faces === true && { [FACES]: 'aligned' }),
    'circlet.mean': normalization.mean.join(','),
    'circlet.deviation': normalization.deviation.join(','),
    ...(normalization.bgr === true && { [BGR]: 'true' }),
    'circlet.kernel': resize.kernel,
    'circlet.fit': resize.fit,
    ...(resize.cropFraction !== undefined && { [CROP_FRACTION]: String(resize.cropFraction) }),
    ...(resize.valueRange !== undefined && { [VALUE_RANGE]: String(resize.valueRange) }),
    ...(resize.shrinkOnLoad === true && { [SHRINK_ON_LOAD]: 'true' }),
  };
}

/** Reads those entries back, or returns null if there is no normalization. A recipe's schema checks the values. */
export function statedPreprocessing(metadata: Metadata): Pick<Recipe['data'], 'normalization' | 'resize'> | null {
  const numbers = (key: string): number[] | undefined => metadata[key]?.split(',').map(Number);
  const [mean, deviation] = [numbers('circlet.mean'), numbers('circlet.deviation')];
  if (mean === undefined || deviation === undefined) return null;
  const resize = {
    kernel: metadata['circlet.kernel'] ?? 'linear',
    fit: metadata['circlet.fit'] ?? 'fill',
    cropFraction: numbers(CROP_FRACTION)?.[0],
    shrinkOnLoad: metadata[SHRINK_ON_LOAD] === 'true' || undefined,
    valueRange: metadata[VALUE_RANGE] === 'auto' ? 'auto' : numbers(VALUE_RANGE),
  };
  const given = Object.entries(resize).filter(([, value]) => value !== undefined);
  return {
    normalization: { mean, deviation, ...(metadata[BGR] === 'true' && { bgr: true }) },
    resize: Object.fromEntries(given) as unknown as Recipe['data']['resize'],
  };
}

/** Returns the entry that says where a face model expects the x and y of both eyes, the nose and both mouth corners. */
export function landmarkMetadata({
  data,
  model: {
    inputShape: [height, width],
  },
}: Recipe): Metadata {
  if (data.faces !== true) return {};
  return {
    'circlet.faceTemplate': templateOfAnySize({ height, width })
      .map((at) => at.toFixed(4))
      .join(','),
  };
}

/** Leaves out the settings that new models get by default, which change ordinary photos by a few grey levels at most. */
function withoutMinorDefaults(metadata: Metadata): Metadata {
  const isDefault = ([key, value]: [string, string]): boolean =>
    key === SHRINK_ON_LOAD || (key === VALUE_RANGE && value === 'auto');
  return Object.fromEntries(Object.entries(metadata).filter((entry) => !isDefault(entry)));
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
  const [inRecipe, inFile] = [withoutMinorDefaults(preprocessingMetadata(data)), withoutMinorDefaults(metadata)];
  // An export states its preprocessing, and a run's own model does not.
  const statesPreprocessing = 'circlet.mean' in metadata;
  // The optional keys are listed too, because the file may have one that the recipe lacks.
  const comparedKeys = [...Object.keys(inRecipe), BGR, CROP_FRACTION, VALUE_RANGE, FACES];
  if (statesPreprocessing && comparedKeys.some((key) => inFile[key] !== inRecipe[key])) {
    return dropped('the recipe prepares images differently');
  }
  return {
    threshold,
    note: `The file's threshold ${threshold.value} is kept. It holds only if the recipe has the network and input of the original.\n`,
  };
}
