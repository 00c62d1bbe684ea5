import { createRequire } from 'node:module';
import type { Pixels } from '@circlet/pixels';
import type Koffi from 'koffi';

/** Decodes a grey or three-channel JPEG of a known size to RGB. It returns null on any error or warning of libjpeg. */
export type NativeJpegDecoder = (bytes: Uint8Array, size: Pick<Pixels, 'height' | 'width'>) => Uint8Array | null;

/** These are TJPF_RGB and TJFLAG_STOPONWARNING of turbojpeg.h. Its defaults are the accurate IDCT and upsampling. */
const RGB = 0;
const STOP_ON_WARNING = 8192;

/** Opens the system's libjpeg-turbo, whose SIMD code WebAssembly lacks. It returns null if that is not installed. */
export function maybeOpenTurboJpeg(library = 'libturbojpeg.so.0'): NativeJpegDecoder | null {
  try {
    // Loading koffi takes time, which a decoder that reads no JPEG should not spend.
    const exported = createRequire(import.meta.url)('koffi') as typeof Koffi & { readonly default?: typeof Koffi };
    const turbo = (exported.default ?? exported).load(library);
    // This function came with version 2.0, as did the flag that stops on a warning.
    turbo.func('int tjGetErrorCode(void *handle)');
    const create = turbo.func('void *tjInitDecompress()');
    const destroy = turbo.func('int tjDestroy(void *handle)');
    const decompress = turbo.func(
      'int tjDecompress2(void *handle, const uint8_t *file, unsigned long numBytes, uint8_t *pixels, int width, int pitch, int height, int format, int flags)',
    );
    return (bytes, { height, width }) => {
      // For a side of 0, the library would write as many pixels as it finds.
      if (height * width === 0) return null;
      // A handle keeps the tables of its last file, with which it would decode a file that lacks its own.
      const handle: unknown = create();
      const values = Buffer.allocUnsafeSlow(height * width * 3);
      const status: unknown = decompress(handle, bytes, bytes.length, values, width, 0, height, RGB, STOP_ON_WARNING);
      destroy(handle);
      return status === 0 ? new Uint8Array(values.buffer) : null;
    };
  } catch {
    return null;
  }
}
