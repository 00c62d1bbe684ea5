import { createHash, subtle } from 'node:crypto';
import { toChannels } from '@circlet/pixels';
import { decodePixels } from './decode.ts';
import { maybeReadDeepImage } from './deep-image.ts';

/** Each image is held at full size, so only this many are in work at once. */
const lanes: Promise<unknown>[] = Array.from({ length: 4 }, () => Promise.resolve());

/**
 * Identifies a picture by its upright pixels, in 32 hex digits, whatever tags its file has. Indexes store the result, so
 * its form must not change. It is null if the file is unreadable.
 */
export function pixelDigest(bytes: Uint8Array): Promise<string | null> {
  const digest = (lanes.shift() as Promise<unknown>).then(() => hashPixels(bytes)).catch(() => null);
  lanes.push(digest);
  return digest;
}

async function hashPixels(bytes: Uint8Array): Promise<string> {
  // At 8 bits, two dark images of 16 bits could be equal.
  const { height, width, values } = (await maybeReadDeepImage(bytes, 'viewer')) ?? (await decodeRgb(bytes));
  // Unlike `createHash`, this leaves the event loop free.
  const ofValues = await subtle.digest('SHA-256', values as Uint8Array<ArrayBuffer>);
  return createHash('sha256')
    .update(`${height} ${width} `)
    .update(Buffer.from(ofValues))
    .digest()
    .toString('hex', 0, 16);
}

/** A tag can send a grey file to another decoder, and only some of them return three channels. */
async function decodeRgb(bytes: Uint8Array): Promise<{ height: number; width: number; values: Uint8Array }> {
  const pixels = await decodePixels(bytes);
  return { ...pixels, values: toChannels(pixels, 3) };
}
