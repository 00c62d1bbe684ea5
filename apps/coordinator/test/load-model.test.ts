// Only the model's process is replaced, by one that embeds an image as its last byte.
import { setImmediate as nextTurn } from 'node:timers/promises';
import { usageError } from '@circlet/testing/matchers';
import { expect, it, vi } from 'vitest';
import * as modelProcess from '../src/cluster/processes/model-process.ts';
import { loadModel } from '../src/operations/load-model.ts';

it('embeds the bytes that each call was given, although their buffer is filled again', async () => {
  using _start = vi.spyOn(modelProcess, 'startModelProcess').mockResolvedValue({
    info: { sha256: 'a' },
    async call({ images }: { images: Uint8Array[] }) {
      await nextTurn();
      return images.map((image) => Float32Array.of(image.at(-1)!));
    },
    close: () => Promise.resolve(),
  } as never);
  await using model = await loadModel({ model: 'model', device: 'cpu' } as never);
  const frame = Buffer.alloc(4);
  const embeddings = await Promise.all([1, 2, 3].map((person) => model.embed(frame.fill(person))));
  expect(embeddings.map((embedding) => [...embedding])).toEqual([[1], [2], [3]]);
  await expect(model.embed(frame, { box: [0, 0, 1, 1] } as never)).rejects.toThrow(usageError("'box'"));
});
