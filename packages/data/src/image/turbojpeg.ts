import { createRequire } from 'node:module';
import type { Pixels } from '@circlet/pixels';
import type Koffi from 'koffi';
import type { Box } from '../transforms/random-resized-crop.ts';
import { workspace } from './simd-loops.ts';

/**
 * Decodes a box of a grey or three-channel JPEG of a known size to RGB. The pixels lie in the `workspace`. It returns
 * null on any error or warning of libjpeg.
 */
export type NativeJpegDecoder = (bytes: Uint8Array, size: Pick<Pixels, 'height' | 'width'>, box?: Box) => Pixels | null;

/**
 * The npm package has this library for Linux. Its own functions are of no use, because they choose the inexact IDCT.
 */
const PACKAGED_LIBRARY = `@julusian/jpeg-turbo/prebuilds/jpeg-turbo-${process.platform}-${process.arch}/libturbojpeg.so.0`;

/** These constants are from turbojpeg.h. Its defaults are the accurate IDCT and upsampling. */
const TJINIT_DECOMPRESS = 1;
const TJPF_RGB = 0;
const [TJPARAM_STOPONWARNING, TJPARAM_JPEGWIDTH, TJPARAM_JPEGHEIGHT] = [0, 5, 6];

/** A region must begin at a block's first column, and the width of every kind of block divides this. */
const BLOCK_COLUMNS = 32;
/** Upsampling the chroma reads its neighbours, so this many columns at a region's sides differ from the whole image's. */
const INEXACT_COLUMNS = 4;

/** Opens libjpeg-turbo, whose SIMD code WebAssembly lacks. It returns null on a system for which there is no build. */
export function maybeOpenTurboJpeg(library: string = PACKAGED_LIBRARY): NativeJpegDecoder | null {
  try {
    const require = createRequire(import.meta.url);
    // Loading koffi takes time, which a decoder that reads no JPEG should not spend.
    const exported = require('koffi') as typeof Koffi & { readonly default?: typeof Koffi };
    return decoderOf(exported.default ?? exported, require.resolve(library));
  } catch {
    return null;
  }
}

function decoderOf(koffi: typeof Koffi, path: string): NativeJpegDecoder {
  const turbo = koffi.load(path);
  const create = turbo.func('void *tj3Init(int type)');
  const destroy = turbo.func('void tj3Destroy(void *handle)');
  const set = turbo.func('int tj3Set(void *handle, int parameter, int value)');
  const get = turbo.func('int tj3Get(void *handle, int parameter)');
  const readHeader = turbo.func('int tj3DecompressHeader(void *handle, const uint8_t *file, size_t numBytes)');
  const regionType = koffi.struct({ x: 'int', y: 'int', w: 'int', h: 'int' });
  const setRegion = turbo.func('tj3SetCroppingRegion', 'int', ['void *', regionType]);
  const decompress = turbo.func(
    'int tj3Decompress8(void *handle, const uint8_t *file, size_t numBytes, uint8_t *pixels, int pitch, int format)',
  );
  return (bytes, size, [left, top, right, bottom] = [0, 0, size.width, size.height]) => {
    const x = BLOCK_COLUMNS * Math.floor(Math.max(0, left - INEXACT_COLUMNS) / BLOCK_COLUMNS);
    // The region includes the last row, so that whether a file counts as damaged does not depend on the box.
    const region = { x, y: top, w: Math.min(size.width, right + INEXACT_COLUMNS) - x, h: size.height - top };
    const isWhole = region.w === size.width && top === 0;
    const values = workspace(region.h * region.w * 3);
    // A handle keeps the tables of its last file, with which it would decode a file that lacks its own.
    const handle: unknown = create(TJINIT_DECOMPRESS);
    const isDecoded =
      set(handle, TJPARAM_STOPONWARNING, 1) === 0 &&
      readHeader(handle, bytes, bytes.length) === 0 &&
      // The library writes as many pixels as it finds.
      get(handle, TJPARAM_JPEGWIDTH) === size.width &&
      get(handle, TJPARAM_JPEGHEIGHT) === size.height &&
      (isWhole || setRegion(handle, region) === 0) &&
      decompress(handle, bytes, bytes.length, values, 0, TJPF_RGB) === 0;
    destroy(handle);
    if (!isDecoded) return null;
    const [height, width] = [bottom - top, right - left];
    for (let row = 0; row < height && width < region.w; row++) {
      const from = 3 * (row * region.w + left - x);
      values.copyWithin(3 * row * width, from, from + 3 * width);
    }
    return { height, width, channels: 3, values: values.subarray(0, height * width * 3) };
  };
}
