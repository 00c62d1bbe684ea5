import { type DiskFaultError, NO_FACE, TooManyBrokenImagesError } from '../errors.ts';

interface SkippedImage {
  readonly id: string;
  readonly reason: string;
}

/** Remembers the images that a loader has replaced, and enforces `maxBroken`. */
export class FailedImages {
  /** Lists each image once, with the reason of its first failure. */
  readonly skipped: SkippedImage[] = [];
  /** An image is `unusable` for good if it is corrupt or shows no face. After a fault of the disk, it is tried again. */
  readonly #states = new Map<number, 'unusable' | 'recovered' | DiskFaultError>();
  readonly #corrupt: SkippedImage[] = [];
  readonly #maxBroken: number;

  constructor(maxBroken: number) {
    this.#maxBroken = maxBroken;
  }

  isUnusable(itemIndex: number): boolean {
    return this.#states.get(itemIndex) === 'unusable';
  }

  noteLoaded(itemIndex: number): void {
    if (typeof this.#states.get(itemIndex) === 'object') this.#states.set(itemIndex, 'recovered');
  }

  /** @throws TooManyBrokenImagesError, or DiskFaultError if images that may be intact exceed the limit */
  noteFailed(itemIndex: number, image: SkippedImage, diskFault: DiskFaultError | undefined): void {
    if (this.isUnusable(itemIndex)) return;
    if (!this.#states.has(itemIndex)) this.skipped.push(image);
    this.#states.set(itemIndex, diskFault ?? 'unusable');
    // Most photos of a collection may show no face, and those do not count.
    if (diskFault === undefined && image.reason === NO_FACE) return;
    if (diskFault === undefined) this.#corrupt.push(image);
    this.assertFewCorrupt();
    const faults = this.#diskFaults();
    if (this.#corrupt.length + faults.length > this.#maxBroken) throw faults[0] as DiskFaultError;
  }

  assertFewCorrupt(): void {
    if (this.#corrupt.length > this.#maxBroken) throw new TooManyBrokenImagesError(this.#maxBroken, this.#corrupt);
  }

  /** Returns the error for a batch in which no replacement could be loaded either. */
  noReplacementError(): Error {
    return this.#diskFaults()[0] ?? new TooManyBrokenImagesError(this.#maxBroken, this.skipped);
  }

  #diskFaults(): DiskFaultError[] {
    return [...this.#states.values()].filter((state) => typeof state === 'object');
  }
}
