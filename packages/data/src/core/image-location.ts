/**
 * How an image file becomes pixels.
 *
 * - `viewer`: as an image viewer shows it, with the EXIF orientation applied.
 * - `reference`: as the loaders of published benchmarks read it, which ignore the EXIF orientation.
 * - `version-1`: as the first version of the file-reading rules does, which older runs keep. It ignores the
 *   orientation, treats BMP and AVIF as corrupt, and converts CMYK by a generic print profile.
 */
export type Decoding = 'viewer' | 'reference' | 'version-1';

/** This is everything that a decoder process needs to read an image. It is a plain object, so that it can be sent there. */
export type ImageLocation = StoredAt & {
  /** The image is rotated clockwise by this many quarter turns, after it is resized to a square. Default: none. */
  readonly quarterTurns?: 1 | 2 | 3;
  /** Default: `viewer`. */
  readonly decoding?: Decoding;
  /**
   * `withFaces` sets this for face models: five landmarks to align by, `aligned` if that is done, or null for no face.
   * It usually comes from the detector, whereas `landmarks` are the data set's own and count in the image's digest.
   */
  readonly face?: readonly number[] | 'aligned' | null | undefined;
};

type StoredAt =
  | {
      readonly kind: 'file';
      readonly path: string;
      /** The face is aligned by these pixel coordinates: x and y of both eyes, the nose and both mouth corners, left before right. */
      readonly landmarks?: readonly number[];
      /** Left, top, right and bottom in pixels: the image is cropped to this box, unless it has landmarks. */
      readonly box?: readonly number[];
    }
  | {
      readonly kind: 'zip';
      readonly path: string;
      /** Byte offset of the entry's local header. */
      readonly headerOffset: number;
      readonly compressedBytes: number;
      readonly bytes: number;
      readonly deflated: boolean;
      readonly crc32: number;
    }
  | {
      /** This is an image file inside another file, such as a tar file. */
      readonly kind: 'bytes';
      readonly path: string;
      readonly offset: number;
      /** This is the stored length in the containing file. */
      readonly bytes: number;
      /** Whether each byte is stored as a character from U+0000 to U+00FF, in UTF-8. Default: false. */
      readonly isLatin1Text?: boolean;
    }
  | {
      /** A record of MXNet's RecordIO with an image header. */
      readonly kind: 'recordio';
      readonly path: string;
      readonly offset: number;
    }
  | {
      /** This is one image's record in the shard files that `circlet prepare` writes (docs/use/file-formats.md). */
      readonly kind: 'prepared';
      readonly path: string;
      readonly offset: number;
      /** This is the size of the full record, including header and padding. */
      readonly bytes: number;
      /** Downloads the record of a set in object storage. */
      readonly fetch?: () => Promise<Buffer>;
      /** The downloaded record. A decoder process gets this in place of `fetch`. */
      readonly record?: Buffer;
    }
  | {
      /** An image that the `read` function of a plugin's data set returns. */
      readonly kind: 'plugin';
      /** This is the value of `--data`, which `read` receives. */
      readonly path: string;
      readonly dataset: string;
      readonly options: Readonly<Record<string, unknown>>;
      readonly id: string;
    }
  | {
      /** An image file that is in memory already. */
      readonly kind: 'memory';
      /** Its name in messages. It is never opened. */
      readonly path: string;
      readonly contents: Buffer;
    }
  | {
      /** These are raw pixels, [height, width, channels] in row-major order. */
      readonly kind: 'pixels';
      readonly path: string;
      readonly offset: number;
      readonly height: number;
      readonly width: number;
      readonly channels: 1 | 3;
    };
