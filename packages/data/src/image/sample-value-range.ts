import { throwIfStorageFault } from '../core/disk-faults.ts';
import type { ImageDataset } from '../core/image-dataset.ts';
import { evenIndices } from '../core/pick-evenly.ts';
import { maybeReadDeepImage } from './deep-image.ts';
import { imageReader } from './read-image.ts';
import { extentOf, hasContrast, usualRange, type ValueRange } from './value-range.ts';

const NUM_SAMPLES = 64;
/** One range must leave contrast in at least this share of the images. */
const MIN_SUITED_SHARE = 0.9;

export interface SampledRange {
  readonly valueRange: ValueRange;
  /** A sentence that states the range to the user. */
  readonly reason: string;
}

/**
 * Chooses one range for a data set's images of more than 8 bits from a sample of them, so that a dark image stays dark.
 * Images on different scales keep `auto`.
 *
 * @returns null if the sample has no such image
 */
export async function sampleValueRange(dataset: ImageDataset): Promise<SampledRange | null> {
  const samples = [];
  using reader = imageReader({ images: dataset });
  for (const index of evenIndices(dataset.items.length, NUM_SAMPLES)) {
    try {
      const stored = await reader.stored(dataset.locate(index));
      const image = stored.kind === 'encoded' ? await maybeReadDeepImage(stored.bytes, 'viewer') : null;
      if (image !== null) samples.push({ type: image.type, isFloat: image.isFloat, extent: extentOf(image) });
    } catch (error) {
      throwIfStorageFault(error);
      // Training reports an unreadable image when it reads it.
    }
  }
  if (samples.length === 0) return null;
  const bounds = samples.flatMap(({ extent }) => extent);
  const all = [Math.min(...bounds), Math.max(...bounds)] as const;
  const hasFloats = samples.some(({ isFloat }) => isFloat);
  const range = usualRange(all, hasFloats) ?? all;
  const numSuited = samples.filter(({ extent }) => hasContrast(range, extent)).length;
  const isShared = range[0] < range[1] && numSuited >= MIN_SUITED_SHARE * samples.length;
  const types = [...new Set(samples.map(({ type }) => type))].join(' and ');
  const [black, white] = range.map((value) => Number(value.toPrecision(6)));
  const how = isShared ? `from ${black} (black) to ${white} (white)` : 'each in its own range, as their scales differ';
  return {
    valueRange: isShared ? range : 'auto',
    reason: `Images of ${types} are read ${how}. The model keeps that, and --set='data.resize.valueRange=[BLACK,WHITE]' changes it.`,
  };
}
