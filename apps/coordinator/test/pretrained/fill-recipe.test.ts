import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { applyOverrides, formatRecipe, presetText } from '@circlet/recipe';
import { usageError } from '@circlet/testing/matchers';
import { type MockHub, startMockHub } from '@circlet/testing/mock-hub';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { effectiveRecipe } from '../../src/cluster/settings/effective-recipe.ts';
import type { RecipeFlags } from '../../src/cluster/settings/recipe-overrides.ts';
import { namedPlugins } from '../../src/cluster/settings/recipe-plugins.ts';
import { forwardedVariables } from '../../src/cluster/launchers/ssh/launch.ts';
import { recipeWithPretrained } from '../../src/operations/pretrained/fill-recipe.ts';
import { pretrainedSections } from '../../src/operations/pretrained/pretrained-model.ts';

const [mean, std] = [
  [0.485, 0.456, 0.406],
  [0.229, 0.224, 0.225],
];
const IMAGENET = { mean: [123.675, 116.28, 103.53], deviation: [58.395, 57.12, 57.375] };
const TIMM = {
  architecture: 'resnet18',
  pretrained_cfg: { input_size: [3, 224, 224], interpolation: 'bicubic', crop_pct: 0.95, mean, std },
};
const TRAINING = `name: t
losses: [{ kind: softmax }]
batch: { global: 8 }
optimizer: { kind: sgd, learningRate: 0.1 }
epochs: 1
`;
const PINNED = `hf://acme/net@${'a'.repeat(40)}`;

const home = mkdtempSync(join(tmpdir(), 'circlet-pretrained-'));
let hub: MockHub;
let warnings: string[];
beforeAll(async () => {
  hub = await startMockHub({ 'config.json': Buffer.from(JSON.stringify(TIMM)), 'model.safetensors': Buffer.alloc(8) });
});
beforeEach(() => {
  warnings = [];
  hub.requests.length = 0;
});
afterAll(async () => {
  await hub[Symbol.asyncDispose]();
  rmSync(home, { recursive: true });
});

const options = () => ({
  log: (level: string, text: string) => void (level === 'warn' && warnings.push(text)),
  env: { HF_ENDPOINT: hub.endpoint, HF_HOME: home, HF_HUB_ETAG_TIMEOUT: '120', HF_HUB_DOWNLOAD_TIMEOUT: '120' },
});
const fill = (text: string, flags: RecipeFlags = {}, resumed?: string) =>
  recipeWithPretrained(text, { pretrained: 'acme/net', ...flags }, { ...options(), resumed });

function folderWith(config: object, preprocessor?: object): string {
  const folder = mkdtempSync(join(home, 'model-'));
  writeFileSync(join(folder, 'config.json'), JSON.stringify(config));
  if (preprocessor !== undefined) writeFileSync(join(folder, 'preprocessor_config.json'), JSON.stringify(preprocessor));
  return folder;
}

const DECODING = { shrinkOnLoad: true, valueRange: 'auto' };

describe('recipeWithPretrained', () => {
  it("prefers the recipe's std to that of the weights", async () => {
    const { data } = await fill(`${TRAINING}data: { normalization: { std: [50] } }`);
    expect(data.normalization).toEqual({ mean: IMAGENET.mean, deviation: [50] });
  });

  it('fills the network and the preprocessing, and pins the commit', async () => {
    const { model, data } = effectiveRecipe(await fill(TRAINING), { check: true });
    expect(model).toMatchObject({
      backbone: 'resnet18',
      lastStride: 2,
      inputShape: [224, 224, 3],
      initialWeights: PINNED,
    });
    expect(data.normalization).toEqual(IMAGENET);
    expect(data.resize).toEqual({ kernel: 'pil-bicubic', fit: 'cover', cropFraction: 0.95, ...DECODING });
    expect(warnings).toEqual([]);
    writeFileSync(join(home, 'own.yaml'), TRAINING);
    expect(namedPlugins({ recipe: join(home, 'own.yaml') })).toEqual([]);
  });

  it('keeps what the recipe and the flags set, and warns of each contradiction', async () => {
    const text = `${TRAINING}data: { normalization: { mean: [127.5] } }`;
    const { data } = await fill(text, { set: ['data.resize.cropFraction=0.5'] });
    expect(data.normalization).toEqual({ mean: [127.5], deviation: IMAGENET.deviation });
    expect(data.resize).toEqual({ kernel: 'pil-bicubic', fit: 'fill', cropFraction: 0.5, ...DECODING });
    expect(warnings).toEqual([expect.stringMatching(/data\.normalization\.mean.*data\.resize\.fit/)]);
  });

  it('leaves the stride and the whole image to a re-identification recipe', async () => {
    const { model, data } = await fill(presetText('reid-r50'), { set: ['model.backbone=resnet18'] });
    expect([model.lastStride, model.inputShape, data.resize.fit]).toEqual([1, [256, 128, 3], 'fill']);
    expect(warnings).toEqual([]);
  });

  it('gives a restarted run its stored commit and keys without a request', async () => {
    const first = await fill(TRAINING);
    mkdirSync(join(home, 'run'));
    const stored = join(home, 'run', 'recipe.yaml');
    writeFileSync(stored, formatRecipe(applyOverrides(first, {})));
    hub.requests.length = 0;
    expect(await fill(TRAINING, {}, stored)).toEqual(first);
    expect(hub.requests).toEqual([]);
  });

  it('adds no preprocessing to a resumed run that began without it', async () => {
    const folder = folderWith(TIMM);
    const text = `${TRAINING}model: { backbone: resnet50, inputShape: [64, 64, 3], initialWeights: ${folder} }`;
    const stored = join(folder, 'recipe.yaml');
    writeFileSync(stored, text);
    const { data } = await recipeWithPretrained(text, {}, { ...options(), resumed: stored });
    expect([data.normalization.mean, data.resize]).toEqual([[127.5], { kernel: 'linear', fit: 'fill' }]);
  });

  it("takes a ViT's options from its weights when the recipe names only the backbone", async () => {
    const pretrained = folderWith({ model_type: 'vit' }, { size: 224, image_mean: mean, image_std: std });
    const { model } = applyOverrides(await fill(`${TRAINING}model: { backbone: vit }`, { pretrained }), {});
    expect(model).toMatchObject({ embeddingDimension: 768, vit: { size: 'base', patchSize: 16, layerScale: false } });
    expect(warnings).toEqual([]);
  });

  it('warns when a folder describes no preprocessing', async () => {
    await fill(presetText('retrieval'), { pretrained: folderWith({ model_type: 'resnet' }) });
    expect(warnings).toEqual([expect.stringContaining('data.normalization')]);
  });
});

describe('pretrainedSections', () => {
  const normalized = { image_mean: mean, image_std: std };
  const small = { hidden_size: 384, num_attention_heads: 6, patch_size: 14, image_size: 518 };

  it.each([
    [
      { model_type: 'dinov2', ...small },
      {
        image_processor_type: 'BitImageProcessor',
        size: { shortest_edge: 256 },
        crop_size: { height: 224, width: 224 },
      },
      { backbone: 'vit', embeddingDimension: 384, vit: { size: 'small', pretrainedImageSize: 518, layerScale: true } },
      { kernel: 'pil-bicubic', fit: 'cover', cropFraction: 0.875, shrinkOnLoad: true },
    ],
    [
      { model_type: 'vit' },
      { size: 224 },
      { backbone: 'vit', vit: { size: 'base', patchSize: 16, layerScale: false, layerNormEpsilon: 1e-12 } },
      { kernel: 'pil-bilinear', fit: 'fill', cropFraction: 1, shrinkOnLoad: true },
    ],
    [
      { model_type: 'resnet' },
      { feature_extractor_type: 'ConvNextFeatureExtractor', size: 224, crop_pct: 0.875, resample: 3 },
      { backbone: 'resnet50', embeddingDimension: 2048, lastStride: 2 },
      { kernel: 'pil-bicubic', fit: 'cover', cropFraction: 0.875, shrinkOnLoad: true },
    ],
  ])('reads %j of transformers', async (config, preprocessor, model, resize) => {
    const sections = await pretrainedSections(folderWith(config, { ...preprocessor, ...normalized }), options());
    expect(sections).toMatchObject({
      model: { ...model, inputShape: [224, 224, 3] },
      data: { resize, normalization: IMAGENET },
    });
  });

  it('refuses a network that Circlet does not have', async () => {
    const folder = folderWith({ ...TIMM, architecture: 'resnet18d' });
    await expect(pretrainedSections(folder, options())).rejects.toEqual(usageError(folder, '--recipe'));
  });
});

it('forwards the token to other hosts only when a flag names the hub', () => {
  const environment = { HF_TOKEN: 't', HF_TOKEN_PATH: '/here' };
  expect(forwardedVariables(environment, { pretrained: 'hf://a/b' })).toEqual({ HF_TOKEN: 't' });
  expect(forwardedVariables(environment, { pretrained: 'b.pth' })).toEqual({});
});
