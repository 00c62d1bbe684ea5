import { createRequire } from 'node:module';
import { flatten, type Pixels } from '@circlet/pixels';
import { HeicDecoderMissingError } from '../errors.ts';
import { MAX_HEIC_PIXELS } from '../limits.ts';
import { assertPixelCount } from './read-file.ts';

/** A pointer into the module's memory. */
type Handle = object;

interface Failure {
  readonly code: { readonly value: number };
  readonly message: string;
}

interface Decoded {
  readonly image: Handle;
  readonly channels: readonly [{ width: number; height: number; stride: number; data: Uint8Array }];
}

/** The part of libheif's WebAssembly build that is used. Its `HeifDecoder` class prints errors instead of returning them. */
interface Libheif {
  heif_context_alloc(): Handle;
  heif_context_free(context: Handle): void;
  heif_context_read_from_memory(context: Handle, bytes: Uint8Array): Failure;
  heif_js_context_get_primary_image_handle(context: Handle): Handle | Failure;
  heif_image_handle_get_width(handle: Handle): number;
  heif_image_handle_get_height(handle: Handle): number;
  heif_image_handle_has_alpha_channel(handle: Handle): number;
  heif_image_handle_release(handle: Handle): void;
  heif_js_decode_image2(handle: Handle, colourSpace: unknown, chroma: unknown): Decoded | Failure;
  heif_image_release(image: Handle): void;
  readonly heif_colorspace_RGB: unknown;
  readonly heif_chroma_interleaved_RGB: unknown;
  readonly heif_chroma_interleaved_RGBA: unknown;
}

let loaded: Libheif | undefined;

/**
 * Decodes the primary image of a HEIC file to RGB, with transparent parts on white. libheif applies the file's rotation,
 * mirroring and crop, which the EXIF orientation only repeats. sharp's prebuilt libvips has no HEVC decoder.
 *
 * @throws Error if the file is corrupt or too large; HeicDecoderMissingError
 */
export function decodeHeic(bytes: Uint8Array): Pixels {
  loaded ??= loadLibheif();
  const heif = loaded;
  const context = heif.heif_context_alloc();
  let handle: Handle | undefined;
  let decoded: Decoded | undefined;
  try {
    const status = heif.heif_context_read_from_memory(context, bytes);
    if (status.code.value !== 0) throw failureOf(status);
    handle = unwrap(heif.heif_js_context_get_primary_image_handle(context));
    const size = { height: heif.heif_image_handle_get_height(handle), width: heif.heif_image_handle_get_width(handle) };
    assertPixelCount(size, MAX_HEIC_PIXELS);
    const hasAlpha = heif.heif_image_handle_has_alpha_channel(handle) !== 0;
    const chroma = hasAlpha ? heif.heif_chroma_interleaved_RGBA : heif.heif_chroma_interleaved_RGB;
    decoded = unwrap(heif.heif_js_decode_image2(handle, heif.heif_colorspace_RGB, chroma));
    const [{ height, width, stride, data }] = decoded.channels;
    const rowBytes = width * (hasAlpha ? 4 : 3);
    const values = new Uint8Array(height * rowBytes);
    for (let row = 0; row < height; row++)
      values.set(data.subarray(row * stride, row * stride + rowBytes), row * rowBytes);
    // `flatten` blends RGBA onto a white background, which gives RGB.
    return hasAlpha ? flatten(height, width, values) : { height, width, channels: 3, values };
  } catch (error) {
    // A WebAssembly trap leaves the module's memory in an unknown state, so the next image gets a new module.
    if ((error as Error).name === 'RuntimeError') loaded = undefined;
    throw error;
  } finally {
    if (loaded !== undefined) {
      if (decoded !== undefined) heif.heif_image_release(decoded.image);
      if (handle !== undefined) heif.heif_image_handle_release(handle);
      heif.heif_context_free(context);
    }
  }
}

function unwrap<Result extends object>(result: Result | Failure): Result {
  if ('code' in result) throw failureOf(result);
  return result;
}

function failureOf({ message }: Failure): Error {
  return new Error(`libheif cannot decode this HEIC image (${message.trim()})`);
}

function loadLibheif(): Libheif {
  try {
    const load = createRequire(import.meta.url)('libheif-js/libheif-wasm/libheif-bundle.js') as (
      options: object,
    ) => Libheif;
    return load({ print: () => undefined, printErr: () => undefined });
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code !== 'MODULE_NOT_FOUND') throw cause;
    throw new HeicDecoderMissingError({ cause });
  }
}
