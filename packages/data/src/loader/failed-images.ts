import type { ImageLocation } from '../core/image-location.ts';
import type { Skips } from '../core/read-or-skip.ts';
import { NO_FACE, TooManyBrokenImagesError } from '../errors.ts';

interface SkippedImage {
  readonly id: string;
  readonly reason: string;
}

/** Remembers the images that a loader has replaced. `ImageReads` keeps `unread`, and decides how long they are awaited. */
export class FailedImages implements Skips {
  /** Lists each image once, with the reason of its first failure. */
  readonly skipped: SkippedImage[] = [];
  readonly unread: Map<string, ImageLocation> = new Map();
  readonly corrupt: SkippedImage[] = [];
  readonly limit: number;
  /** Says of each listed image whether it is unusable for good, because it is corrupt or shows no face. */
  readonly #isUnusable = new Map<number, boolean>();

  constructor(maxBroken: number) {
    this.limit = maxBroken;
  }

  isUnusable(itemIndex: number): boolean {
    return this.#isUnusable.get(itemIndex) === true;
  }

  /** @throws TooManyBrokenImagesError */
  noteFailed(itemIndex: number, image: SkippedImage, wasRead: boolean): void {
    if (this.isUnusable(itemIndex)) return;
    if (!this.#isUnusable.has(itemIndex)) this.skipped.push(image);
    this.#isUnusable.set(itemIndex, wasRead);
    // Most photos of a collection may show no face, and those do not count.
    if (wasRead && image.reason !== NO_FACE) this.corrupt.push(image);
    this.assertFewCorrupt();
  }

  assertFewCorrupt(): void {
    if (this.corrupt.length > this.limit) throw new TooManyBrokenImagesError(this.limit, this.corrupt);
  }
}
