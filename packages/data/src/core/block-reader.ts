import { PassThrough, type Readable } from 'node:stream';
import { RandomAccessReader } from 'yauzl';
import type { FileWindow } from './window.ts';

const blockBytes = 2 ** 20;

/**
 * Reads a zip file for yauzl in blocks of 1 MB. yauzl's own reader makes two small system calls for each entry, which
 * takes minutes instead of seconds for a million entries. Closing the reader closes the file.
 */
export class BlockReader extends RandomAccessReader {
  readonly #file: FileWindow;
  #start = 0;
  #block: Buffer = Buffer.alloc(0);

  constructor(file: FileWindow) {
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
    this.#file[Symbol.asyncDispose]().then(
      () => done(null),
      (error: unknown) => done(error as Error),
    );
  }

  /** yauzl calls this only for an entry's contents, which this package reads without it. */
  override _readStreamForRange(): Readable {
    return new PassThrough().destroy(new Error('a directory reader has no contents'));
  }

  /** Loads a block that covers the range, or as much of it as the file has. */
  async #cover(position: number, length: number): Promise<void> {
    if (position >= this.#start && position + length <= this.#start + this.#block.length) return;
    this.#block = await this.#file.read(position, Math.max(blockBytes, length));
    this.#start = position;
  }
}
