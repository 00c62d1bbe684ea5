// A network that gets pixels in the wrong range runs without any error, and gives every picture the same embedding.
import { unitEmbeddings } from '@circlet/evaluation';
import type { Recipe } from '@circlet/recipe';
import { locateTensorflow } from '@circlet/tensorflow';
import type { Trainer } from '@circlet/training';
import { findModel, loadFrozen, readEmbeddingTensors } from './open-model.ts';

/** The test images are a gradient, a checkerboard, a disc and stripes. x, y and the brightness go from 0 to 1. */
const PICTURES: readonly ((x: number, y: number, channel: number) => number)[] = [
  (x, y, channel) => [x, y, 1 - x][channel] as number,
  (x, y) => (Math.floor(6 * x) + Math.floor(6 * y)) % 2,
  (x, y, channel) => (Math.hypot(x - 0.5, y - 0.5) < 0.3 ? 0.9 - 0.3 * channel : 0.1 * channel),
  (x, y, channel) => 0.6 + 0.4 * Math.sin(40 * x + 25 * channel * y),
];
/** The pictures use this many grey levels around the middle. At full contrast, even a wrongly fed network tells them apart. */
const CONTRAST = 76;
/** If even the two least similar pictures are this similar, the network does not tell pictures apart. */
const MAX_SIMILARITY = 0.95;

const REMEDY =
  'It probably expects another range of pixels, or its output is no embedding. Check --mean, --std and --onnx-output against its documentation (docs/train/weights-and-export.md#check-an-import).';

/** Embeds the test images, and returns a warning if their embeddings are almost equal or not finite. */
export async function tryPictures(trainer: Pick<Trainer, 'embed'>, model: Recipe['model']): Promise<string | null> {
  const [height, width, channels] = model.inputShape;
  const [count, length, dimension] = [PICTURES.length, height * width * channels, model.embeddingDimension];
  const pixels = new Uint8Array(count * length).map((_, at) => {
    const pixel = Math.floor((at % length) / channels);
    const picture = PICTURES[Math.floor(at / length)] as (typeof PICTURES)[number];
    const brightness = picture((pixel % width) / width, Math.floor(pixel / width) / height, at % channels);
    return 127.5 + CONTRAST * (brightness - 0.5);
  });
  const rows_BD = await trainer.embed(pixels, count, count);
  if (!rows_BD.every(Number.isFinite)) return `The model gives test pictures embeddings that are not finite. ${REMEDY}`;
  const { values, numZero } = unitEmbeddings(rows_BD, dimension);
  const row = (index: number): Float32Array => values.subarray(index * dimension, (index + 1) * dimension);
  const cosine = (a: number, b: number): number =>
    row(a).reduce((sum, value, at) => sum + value * (row(b)[at] as number), 0);
  const lowest =
    numZero === count ? 1 : Math.min(...PICTURES.flatMap((_, a) => PICTURES.slice(0, a).map((_, b) => cosine(a, b))));
  if (lowest < MAX_SIMILARITY) return null;
  return `The model gives ${count} different pictures almost the same embedding, with similarities of ${lowest.toFixed(4)} or more. ${REMEDY}`;
}

/** Works like {@link tryPictures} on a stored model. @throws as `findModel` and `loadFrozen` */
export async function tryModel({ model }: { readonly model: string }): Promise<string | null> {
  const found = findModel(model);
  const engine = { directory: locateTensorflow().directory, threads: 1 };
  using network = await loadFrozen(found, await readEmbeddingTensors(found), engine);
  // The graph for one image is the one that a loaded model starts with, which then finds its kernels in XLA's cache.
  return await tryPictures({ embed: (pixels, count) => network.embed(pixels, count, 1) }, found.recipe.model);
}
