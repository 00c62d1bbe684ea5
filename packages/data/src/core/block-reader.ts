import type { FileHandle } from 'node:fs/promises';
import { PassThrough, type Readable } from 'node:stream';
import { RandomAccessReader } from 'yauzl';

const blockBytes = 2 ** 20;

/**
 * Gives yauzl a zip file in blocks of 1 MB. Its own reader asks the system twice per entry for some fifty bytes each,
 * which makes a directory of a million entries a matter of minutes; in blocks it is seconds.
 *
 * Closes the file with itself.
 */
export class BlockReader extends RandomAccessReader {
  readonly #file: FileHandle;
  #start = 0;
  #block: Buffer = Buffer.alloc(0);

  constructor(file: FileHandle) {
    super();
    this.#file = file;
  }

  override read(
    target: Buffer,
    offset: number,
    length: number,
    position: number,
    done: (error: Error | null, bytesRead?: number) => void,
  ): void {
    this.#cover(position, length).then(
      () => done(null, this.#block.copy(target, offset, position - this.#start, position - this.#start + length)),
      (error: unknown) => done(error as Error),
    );
  }

  override close(done: (error: Error | null) => void): void {
    this.#file.close().then(
      () => done(null),
      (error: unknown) => done(error as Error),
    );
  }

  /** yauzl streams contents only; this package reads those itself. */
  override _readStreamForRange(): Readable {
    return new PassThrough().destroy(new Error('a directory reader has no contents'));
  }

  /** Makes the block hold the range, or as much of it as the file has. */
  async #cover(position: number, length: number): Promise<void> {
    if (position >= this.#start && position + length <= this.#start + this.#block.length) return;
    const block = Buffer.allocUnsafe(Math.max(blockBytes, length));
    let filled = 0;
    while (filled < block.length) {
      const { bytesRead } = await this.#file.read(block, filled, block.length - filled, position + filled);
      if (bytesRead === 0) break;
      filled += bytesRead;
    }
    this.#start = position;
    this.#block = block.subarray(0, filled);
  }
}
