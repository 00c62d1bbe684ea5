import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { iresnet, vit, withLinearProbe, withProjection } from '@circlet/backbone';
import { plausibleTensors } from '@circlet/testing/network-values';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { matchWeights, readWeights, writeWeights } from '../src/index.ts';

const folder = mkdtempSync(join(tmpdir(), 'circlet-probe-'));
afterAll(() => rmSync(folder, { recursive: true }));

// The last map has 64 channels, so a probe that were read as a flattened map would have two cells.
const D = 128;
const backbone = iresnet({ depth: 18, widthMultiplier: 0.125, embeddingDimension: D, inputShape: [16, 16, 3] });
const network = withLinearProbe(backbone);
const weight = { shape: [D, D], values: Float32Array.from({ length: D * D }, (_, at) => at) };
const path = join(folder, 'probe.safetensors');
beforeAll(() =>
  writeWeights(path, network, new Map([...plausibleTensors(network), ['probe.weight', weight]]), 'insightface'),
);

it('writes a probe as the weight of a torch.nn.Linear, and reads it back', async () => {
  const file = await readWeights(path);
  const transposed = weight.values.map((_, at) => (at % D) * D + Math.floor(at / D));
  expect(file.tensors.get('probe.weight')?.values).toEqual(transposed);
  expect((await matchWeights(file, network)).tensors.get('probe.weight')).toEqual(weight);
});

it.each(['transformers', 'timm', 'dinov2'] as const)(
  'reads a whitened ViT back from the names of %s',
  async (names) => {
    const tiny = {
      size: 'tiny',
      widthMultiplier: 0.0625,
      patchSize: 4,
      inputShape: [12, 8, 3],
      pretrainedImageSize: 20,
    } as const;
    const whitened = withProjection(vit({ ...tiny, pooling: 'class-and-middle' }), { trainable: false });
    const tensors = plausibleTensors(whitened);
    const file = join(folder, `${names}.safetensors`);
    await writeWeights(file, whitened, tensors, names);
    expect((await matchWeights(await readWeights(file), whitened)).tensors).toEqual(tensors);
  },
);

it('names the key that a recipe needs to load a probe', async () => {
  await expect(matchWeights(await readWeights(path), backbone)).rejects.toThrow('model.linearProbe');
});
