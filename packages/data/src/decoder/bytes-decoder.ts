import type { ImageShape } from '../contract.ts';
import type { Decoding } from '../core/image-dataset.ts';
import { CorruptImageError, DecoderCrashedError } from '../errors.ts';
import { RESIZE_OPTIONS, type ResizeOptions } from '../image/resize.ts';
import { isLargePhoto } from '../image/small-jpeg.ts';
import { type Known, SHAPE_KEYS, warnOfUnknown } from '../known-options.ts';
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

const DECODER_OPTIONS: Known<BytesDecoderOptions> = { shape: SHAPE_KEYS, resize: RESIZE_OPTIONS, processes: true };

/**
 * Starts the decoder processes. While they work on a large image, small images go to one extra process instead of
 * waiting. That process starts when it is first needed.
 *
 * @throws DecoderStartError
 */
export function bytesDecoder(options: BytesDecoderOptions): BytesDecoder {
  warnOfUnknown('bytesDecoder', options, DECODER_OPTIONS);
  const { height, width, channels } = options.shape;
  const startPool = (processes: number): DecoderPool =>
    decoderPool({
      ...options,
      processes,
      augment: {},
      seed: 0,
      threads: 1,
      decodeTimeoutMs: 30_000,
    });
  const mainPool = startPool(options.processes);
  let extraPool: DecoderPool | undefined;
  let numLargeInFlight = 0;
  const poolFor = (isLarge: boolean): DecoderPool => {
    if (isLarge || numLargeInFlight === 0) return mainPool;
    extraPool ??= startPool(1);
    return extraPool;
  };
  return {
    async decode(bytes, name, decoding = 'viewer') {
      const pixels = new Uint8Array(height * width * channels);
      const location = { kind: 'memory', path: name, contents: bytes, decoding } as const;
      // This is a batch of one image. A null `position` disables augmentation.
      const job = { location, itemIndex: 0, position: null, item: { id: name, classIndex: 0 }, slot: 0 };
      const isLarge = isLargePhoto(bytes);
      const pool = poolFor(isLarge);
      if (isLarge) numLargeInFlight++;
      // The pool fills `pixels` and returns the jobs that failed.
      const [failure] = await pool
        .decode([job], pixels)
        .finally(() => {
          if (isLarge) numLargeInFlight--;
        })
        .catch((error: unknown) => {
          if (error instanceof DecoderCrashedError) return [{ reason: 'it crashes or stalls the decoder' }];
          throw error;
        });
      if (failure !== undefined) throw new CorruptImageError(name, failure.reason);
      return pixels;
    },
    async [Symbol.asyncDispose]() {
      // The alias keeps a late `decode` from starting a process that nothing would stop. Disposing twice is harmless.
      extraPool ??= mainPool;
      await Promise.all([mainPool[Symbol.asyncDispose](), extraPool[Symbol.asyncDispose]()]);
    },
  };
}
