import { inWritableCache } from '@circlet/common/internal/folders';
import { fingerprintOf, imageDataset, type ImageDataset } from '../../core/image-dataset.ts';
import type { ProgressOptions } from '../../core/walk-progress.ts';
import { readCatalogue } from './catalogue.ts';
import { defaultCacheDir } from '../../core/cache-dir.ts';
import { type Known, warnOfUnknown } from '../../known-options.ts';
import { cachedPixels } from './pixel-cache.ts';
import { emojiImageBytes, emojiSets, emojiSide } from './sets.ts';

export interface EmojiOptions extends ProgressOptions {
  /** Folder for the rasterised images (25 MB). Default: `$XDG_CACHE_HOME/circlet/data` or `~/.cache/circlet/data`. */
  readonly cacheDir?: string;
}

export const EMOJI_OPTIONS: Known<EmojiOptions> = { cacheDir: true, onProgress: true };

/**
 * Opens the quick-start data set: 8,161 emoji of 32×32 RGB on white, in 1,219 classes with one drawing per vendor.
 * An item's `sourceIndex` indexes the vendors (`sources`). The standard split holds out every second class.
 *
 * The first call renders and caches the images, in about 20 s on two cores. Several processes may call it at once.
 *
 * @throws EmojiSetsError, DataCacheError
 */
export async function openEmoji(options: EmojiOptions = {}): Promise<ImageDataset> {
  warnOfUnknown('openEmoji', options, EMOJI_OPTIONS);
  const { classes, items, drawings } = await readCatalogue();
  const path = await inWritableCache(options.cacheDir ?? defaultCacheDir(), (folder) =>
    cachedPixels(drawings, folder, (numDone) => options.onProgress?.(numDone, drawings.length)),
  );
  return imageDataset({
    name: 'emoji',
    classes,
    items,
    sources: emojiSets.map((set) => set.name),
    notes: [
      `emoji: ${classes.length} classes, ${items.length} images, ${emojiSide}×${emojiSide} RGB on white, from the @iconify-json packages`,
      `licences: ${emojiSets.map((set) => `${set.name} ${set.version} (${set.author}, ${set.license})`).join('; ')}`,
    ],
    fingerprint: fingerprintOf(classes, items, () => emojiImageBytes),
    locate: (itemIndex) => ({
      kind: 'pixels',
      path,
      offset: itemIndex * emojiImageBytes,
      height: emojiSide,
      width: emojiSide,
      channels: 3,
    }),
  });
}
