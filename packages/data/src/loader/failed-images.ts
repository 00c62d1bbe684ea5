import { tooManyUnread } from '../core/disk-faults.ts';
import { type DiskFaultError, NO_FACE, TooManyBrokenImagesError } from '../errors.ts';

interface SkippedImage {
  readonly id: string;
  readonly reason: string;
}

/** Remembers the images that a loader has replaced, and enforces `maxBroken`. */
export class FailedImages {
  /** Lists each image once, with the reason of its first failure. */
  readonly skipped: SkippedImage[] = [];
  /** Says of each listed image whether it is unusable for good, because it is corrupt or shows no face. */
  readonly #isUnusable = new Map<number, boolean>();
  /** The images that were skipped for a fault of the disk, and have not been read since. */
  readonly #unread = new Map<number, DiskFaultError>();
  readonly #corrupt: SkippedImage[] = [];
  readonly #maxBroken: number;

  constructor(maxBroken: number) {
    this.#maxBroken = maxBroken;
  }

  isUnusable(itemIndex: number): boolean {
    return this.#isUnusable.get(itemIndex) === true;
  }

  noteLoaded(itemIndex: number): void {
    this.#unread.delete(itemIndex);
  }

  /** @throws TooManyBrokenImagesError, or DiskFaultError if images that may be intact exceed the limit */
  noteFailed(itemIndex: number, image: SkippedImage, diskFault: DiskFaultError | undefined): void {
    if (this.isUnusable(itemIndex)) return;
    if (!this.#isUnusable.has(itemIndex)) this.skipped.push(image);
    this.#isUnusable.set(itemIndex, diskFault === undefined);
    this.#unread.delete(itemIndex);
    if (diskFault !== undefined) this.#unread.set(itemIndex, diskFault);
    // Most photos of a collection may show no face, and those do not count.
    else if (image.reason !== NO_FACE) this.#corrupt.push(image);
    this.assertFewCorrupt();
    const [unread] = this.#unread.values();
    if (unread !== undefined && this.#corrupt.length + this.#unread.size > this.#maxBroken)
      throw tooManyUnread(unread.path, unread.reason, this.#maxBroken);
  }

  assertFewCorrupt(): void {
    if (this.#corrupt.length > this.#maxBroken) throw new TooManyBrokenImagesError(this.#maxBroken, this.#corrupt);
  }

  /** Returns the error of a loader that gives up. It blames the disk as long as that withholds an image. */
  blame(): Error {
    return this.#unread.values().next().value ?? new TooManyBrokenImagesError(this.#maxBroken, this.skipped);
  }
}
