import { isInstance } from '@circlet/common/internal/realms';
import { flatten as flattenOntoWhite, type Pixels } from '@circlet/pixels';
import { EmbedderImageError } from './errors.ts';
import { applyOrientation, takeWebpOrientation } from './webp-orientation.ts';

/**
 * An image of any size. It is either row-major pixels with one (gray), three (RGB) or four (RGBA) channels, as
 * `ImageData` and sharp's `raw()` give them, or in a browser a file, an image element, a canvas or a video's current
 * frame.
 */
export type EmbedderImage =
  | { readonly width: number; readonly height: number; readonly data: Uint8Array | Uint8ClampedArray }
  | Blob
  | HTMLImageElement
  | HTMLVideoElement
  | HTMLCanvasElement
  | OffscreenCanvas
  | ImageBitmap;

/**
 * Decodes an image onto a white background. As in training, the EXIF orientation is applied and color profiles are
 * ignored. `index` is the image's position, for error messages. @throws EmbedderImageError
 */
export async function imagePixels(image: EmbedderImage, index: number): Promise<Pixels> {
  if (typeof image === 'object' && image !== null && 'data' in image) return fromRawPixels(image, index);
  if (typeof createImageBitmap === 'undefined') {
    const problem = 'expected pixels ({ width, height, data }) outside of a browser; decode it first';
    throw new EmbedderImageError(index, problem);
  }
  try {
    return await decodeInBrowser(image);
  } catch (cause) {
    const what = isInstance(image, Blob) ? 'a file' : 'something';
    const problem = `expected an image, got ${what} that the browser cannot decode (${(cause as Error).message})`;
    throw new EmbedderImageError(index, problem, { cause });
  }
}

function fromRawPixels(image: Extract<EmbedderImage, { data: unknown }>, index: number): Pixels {
  const { width, height, data } = image;
  const channels = data.length / (width * height);
  if (!(width > 0 && height > 0) || (channels !== 1 && channels !== 3 && channels !== 4)) {
    const problem = `expected 1, 3 or 4 values for each of ${width}×${height} pixels, got ${data.length} in all`;
    throw new EmbedderImageError(index, problem);
  }
  if (channels === 4) return flattenOntoWhite(height, width, data);
  return { height, width, channels, values: new Uint8Array(data.buffer, data.byteOffset, data.length) };
}

async function decodeInBrowser(image: Exclude<EmbedderImage, { data: unknown }>): Promise<Pixels> {
  // A WebP file's EXIF orientation is applied below, and any other by the browser. Orientation 1 means upright.
  const { file, orientation } = isInstance(image, Blob)
    ? await takeWebpOrientation(image)
    : { file: image, orientation: 1 };
  const bitmap = await createImageBitmap(file, {
    imageOrientation: 'from-image',
    premultiplyAlpha: 'none',
    colorSpaceConversion: 'none',
  });
  try {
    const { width, height } = bitmap;
    const isMaybeTransparent = isInstance(image, Blob) && image.type !== 'image/jpeg';
    const rgba = (isMaybeTransparent ? rgbaByTexture(bitmap) : null) ?? rgbaByCanvas(bitmap);
    return applyOrientation(flattenOntoWhite(height, width, rgba), orientation);
  } finally {
    bitmap.close();
  }
}

/** Reads pixels through a 2D canvas. Transparent ones may be off by one level, because a canvas premultiplies alpha. */
function rgbaByCanvas(bitmap: ImageBitmap): Uint8ClampedArray {
  const { width, height } = bitmap;
  const context = new OffscreenCanvas(width, height).getContext('2d', { willReadFrequently: true });
  if (context === null) throw new Error('no canvas');
  context.fillStyle = '#ffffff';
  context.fillRect(0, 0, width, height);
  context.drawImage(bitmap, 0, 0);
  return context.getImageData(0, 0, width, height).data;
}

/** Reads exact pixels through a WebGL texture. Returns null without WebGL, or if the image is too large for one. */
function rgbaByTexture(bitmap: ImageBitmap): Uint8Array | null {
  const { width, height } = bitmap;
  const gl = new OffscreenCanvas(1, 1).getContext('webgl2');
  if (gl === null) return null;
  try {
    if (Math.max(width, height) > (gl.getParameter(gl.MAX_TEXTURE_SIZE) as number)) return null;
    gl.bindTexture(gl.TEXTURE_2D, gl.createTexture());
    gl.pixelStorei(gl.UNPACK_COLORSPACE_CONVERSION_WEBGL, gl.NONE);
    gl.texImage2D(gl.TEXTURE_2D, 0, gl.RGBA8, gl.RGBA, gl.UNSIGNED_BYTE, bitmap);
    gl.bindFramebuffer(gl.FRAMEBUFFER, gl.createFramebuffer());
    const texture = gl.getParameter(gl.TEXTURE_BINDING_2D) as WebGLTexture;
    gl.framebufferTexture2D(gl.FRAMEBUFFER, gl.COLOR_ATTACHMENT0, gl.TEXTURE_2D, texture, 0);
    if (gl.checkFramebufferStatus(gl.FRAMEBUFFER) !== gl.FRAMEBUFFER_COMPLETE) return null;
    const rgba = new Uint8Array(width * height * 4);
    gl.readPixels(0, 0, width, height, gl.RGBA, gl.UNSIGNED_BYTE, rgba);
    return gl.getError() === gl.NO_ERROR ? rgba : null;
  } finally {
    gl.getExtension('WEBGL_lose_context')?.loseContext(); // Browsers allow only a few contexts.
  }
}
