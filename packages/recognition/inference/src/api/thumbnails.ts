import { type BytesDecoder, bytesDecoder, pictureSheet } from '@circlet/data';

/** Makes the pictures of items in a decoder process, so that a client's own bytes are never served. */
export interface Thumbnails extends AsyncDisposable {
  /** Returns a small square JPEG file. @param name - What an error calls the image. */
  of(bytes: Buffer, name: string): Promise<Buffer>;
}

const SHAPE = { height: 192, width: 192, channels: 3 } as const;

export function thumbnails(): Thumbnails {
  let decoder: BytesDecoder | undefined;
  return {
    async of(bytes, name) {
      decoder ??= bytesDecoder({ shape: SHAPE, resize: { fit: 'cover', isPreview: true }, processes: 1 });
      const pixels = await decoder.decode(bytes, name);
      return (await pictureSheet(pixels, SHAPE, { pictures: [0], columns: 1, mostPixels: SHAPE.width })).jpeg;
    },
    [Symbol.asyncDispose]: async () => decoder?.[Symbol.asyncDispose](),
  };
}
