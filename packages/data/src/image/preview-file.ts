import { decodeImage } from './decode.ts';
import { loadSharp } from './sharp.ts';

const SHAPE = { height: 112, width: 112, channels: 3 } as const;

/** Returns a small square JPEG of an image, or of the face with these landmarks. @throws Error if it cannot be read */
export async function previewFile(bytes: Uint8Array, landmarks?: readonly number[]): Promise<Buffer> {
  const values = await decodeImage(bytes, SHAPE, { fit: 'cover', isPreview: true }, landmarks);
  return await loadSharp()(values, { raw: SHAPE }).jpeg({ quality: 82 }).toBuffer();
}
