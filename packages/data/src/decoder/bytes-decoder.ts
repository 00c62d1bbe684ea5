import type { ImageShape } from '../contract.ts';
import type { Decoding } from '../core/image-dataset.ts';
import { CorruptImageError, DecoderCrashedError } from '../errors.ts';
import type { ResizeOptions } from '../image/decode.ts';
import { isLargePhoto } from '../image/small-jpeg.ts';
import { type DecoderPool, decoderPool } from './pool.ts';

/** Decodes image files that are in memory, to the same pixels as the loader does for evaluation. */
export interface BytesDecoder extends AsyncDisposable {
  /**
   * @param name - The name of the image in error messages.
   * @param decoding - `viewer` (the default) applies the EXIF orientation; the others ignore it, as benchmarks do.
   * @returns The pixels, [height, width, channels].
   * @throws CorruptImageError, which affects no other call even if the image crashed its decoder; DecoderStartError
   */
  decode(bytes: Buffer, name: string, decoding?: Decoding): Promise<Uint8Array>;
}

export interface BytesDecoderOptions {
  readonly shape: ImageShape;
  readonly resize: ResizeOptions;
  /** The number of decoder processes. Each decodes one image at a time. */
  readonly processes: number;
}

/** Starts the decoder processes. @throws DecoderStartError */
export function bytesDecoder(options: BytesDecoderOptions): BytesDecoder {
  const { height, width, channels } = options.shape;
  const start = (processes: number): DecoderPool =>
    decoderPool({
      ...options,
      processes,
      augment: {},
      seed: 0,
      threads: 1,
      cachesImages: false,
      decodeTimeoutMs: 30_000,
    });
  const main = start(options.processes);
  /** This decodes the small photos while large ones occupy the others. It starts when it is first needed. */
  let spare: DecoderPool | undefined;
  let numLargeInWork = 0;
  return {
    async decode(bytes, name, decoding = 'viewer') {
      const pixels = new Uint8Array(height * width * channels);
      const location = { kind: 'memory', path: name, contents: bytes, decoding } as const;
      // This is a batch of one image. A null `position` disables augmentation.
      const job = { location, position: null, item: { id: name, classIndex: 0 }, slot: 0 };
      const isLarge = isLargePhoto(bytes);
      const pool = isLarge || numLargeInWork === 0 ? main : (spare ??= start(1));
      if (isLarge) numLargeInWork++;
      const [broken] = await pool
        .decode([job], pixels)
        .finally(() => {
          if (isLarge) numLargeInWork--;
        })
        .catch((error: unknown) => {
          if (error instanceof DecoderCrashedError) return [{ reason: 'it crashes or stalls the decoder' }];
          throw error;
        });
      if (broken !== undefined) throw new CorruptImageError(name, broken.reason);
      return pixels;
    },
    async [Symbol.asyncDispose]() {
      await Promise.all([main, (spare ??= main)].map((pool) => pool[Symbol.asyncDispose]()));
    },
  };
}
