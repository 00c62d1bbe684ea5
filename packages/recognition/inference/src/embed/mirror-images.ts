import { isInstance } from '@circlet/common/internal/realms';
import { type ImageShape, mirror } from '@circlet/data';
import type { Trainer } from '@circlet/training';

/** Wraps a model so that it adds or appends the unnormalized embedding of an image's horizontal flip to the image's own. */
export function withMirrorImages(
  trainer: Pick<Trainer, 'embed'>,
  shape: ImageShape,
  join: 'add' | 'append' = 'add',
): Pick<Trainer, 'embed'> {
  return {
    async embed(images, count, batchSize) {
      // Float input is not pixels, but the cached output of a frozen backbone, which a linear probe trains on.
      if (isInstance(images, Float32Array)) throw new TypeError('Cached features cannot be mirrored; pass the pixels.');
      const original = await trainer.embed(images, count, batchSize);
      const mirrored = await trainer.embed(mirrorImages(images, shape), count, batchSize);
      if (join === 'add') return original.map((value, position) => value + (mirrored[position] as number));
      const dimension = original.length / count;
      const joined = new Float32Array(2 * original.length);
      for (let begin = 0; begin < original.length; begin += dimension) {
        joined.set(original.subarray(begin, begin + dimension), 2 * begin);
        joined.set(mirrored.subarray(begin, begin + dimension), 2 * begin + dimension);
      }
      return joined;
    },
  };
}

/** Flips a batch of shape [B, height, width, channels] horizontally. */
export function mirrorImages(images: Uint8Array, shape: Pick<ImageShape, 'width' | 'channels'>): Uint8Array {
  const { width, channels } = shape;
  const mirrored = new Uint8Array(images);
  // The batch is treated as one tall image.
  mirror(mirrored, { height: images.length / (width * channels), width, channels });
  return mirrored;
}
