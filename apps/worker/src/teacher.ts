import type { RunFolder } from '@circlet/checkpoint';
import { typicalImageSize } from '@circlet/data';
import { readEmbeddingTensors } from '@circlet/inference';
import { parseStoredRecipe, type Recipe } from '@circlet/recipe';
import type { Engine } from '@circlet/tensorflow';
import { frozenEmbedder } from '@circlet/training';
import type { TrainingData } from '@circlet/training/loader';

/** The teacher embeds at most this many images at a time, so that it needs little memory beside the student. */
const BATCH_SIZE = 16;

/**
 * Loads the model that the run distills, and adds its embeddings to the batches of `data`.
 *
 * @throws CheckpointError if the teacher's files have changed or are damaged
 */
export async function attachTeacher(
  data: TrainingData,
  student: Recipe,
  runFolder: RunFolder,
  engine: Engine,
): Promise<Disposable & { readonly warning: string | null }> {
  await using files = await runFolder.openTeacher(student.teacher?.sha256);
  // The teacher never runs in fp16, whose range is narrow: it uses bf16 if the student does, and otherwise fp32.
  const precision = student.precision === 'bf16' ? 'bf16' : 'fp32';
  const recipe: Recipe = { ...parseStoredRecipe(files.recipe), precision };
  const network = await frozenEmbedder(engine, recipe, await readEmbeddingTensors(files.path), files.path);
  // The last bits of an embedding may depend on its place in a batch.
  const batchSize = student.deterministic ? 1 : BATCH_SIZE;
  data.useTeacher({
    recipe,
    async embed(images, count) {
      // `data` caches the embeddings, so after the first epoch `count` is small. A remainder of up to half a batch runs
      // image by image, because padding would waste time: 19 images run as 16 + 1 + 1 + 1, and 29 as two batches.
      const remainder = count % batchSize;
      const numBatched = remainder > batchSize / 2 ? count : count - remainder;
      const rest = images.subarray((numBatched * images.length) / count);
      const batched = await network.embed(images, numBatched, batchSize);
      const embeddings = new Float32Array(count * recipe.model.embeddingDimension);
      embeddings.set(batched);
      if (numBatched < count) embeddings.set(await network.embed(rest, count - numBatched, 1), batched.length);
      return embeddings;
    },
  });
  const [height, width] = recipe.model.inputShape;
  const stored = await typicalImageSize(data.split.train);
  // The warning applies if the images have at most a quarter of the pixels that the teacher takes.
  const isEnlarged = stored !== null && 4 * stored.height * stored.width <= height * width;
  return {
    warning: isEnlarged
      ? `The images have only ${stored.height}×${stored.width} pixels, and the teacher takes ${height}×${width}. If prepare has shrunk them, train on the originals.`
      : null,
    [Symbol.dispose]: () => network[Symbol.dispose](),
  };
}
