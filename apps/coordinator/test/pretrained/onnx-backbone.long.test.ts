import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { applyOverrides, formatRecipe, presetText } from '@circlet/recipe';
import { failure, naming, usageError } from '@circlet/testing/matchers';
import { startMockHub } from '@circlet/testing/mock-hub';
import { afterAll, beforeEach, describe, expect, it, vi } from 'vitest';
import { graphTraits, lowerLayers } from '../../src/operations/auto-recipe/graph-traits.ts';
import { exportModel } from '../../src/cli/commands/export.ts';
import { convertWeights } from '../../src/operations/import-weights.ts';
import { needsExport } from '../../src/operations/pretrained/export-lines.ts';
import { recipeWithPretrained } from '../../src/operations/pretrained/fill-recipe.ts';
import { pretrainedSections } from '../../src/operations/pretrained/pretrained-model.ts';
import { readStoredRecipe } from '../../src/cluster/settings/effective-recipe.ts';
import type { RecipeFlags } from '../../src/cluster/settings/recipe-overrides.ts';

const GOLDEN = join(import.meta.dirname, '../../../../packages/runtime/weights/test/golden/imported');
const IMAGENET = { mean: [123.675, 116.28, 103.53], deviation: [58.395, 57.12, 57.375] };
const HALF = { mean: [127.5, 127.5, 127.5], deviation: [127.5, 127.5, 127.5] };
const TIMM = { architecture: 'other_net', pretrained_cfg: { input_size: [3, 12, 8], mean: 0.5, std: 0.5 } };
const TRAINING = `name: t
losses: [{ kind: softmax }]
batch: { global: 8 }
optimizer: { kind: sgd, learningRate: 0.1 }
epochs: 1
`;

const home = mkdtempSync(join(tmpdir(), 'circlet-onnx-'));
const printed = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
let warnings: string[];
beforeEach(() => void (warnings = []));
afterAll(() => {
  printed.mockRestore();
  rmSync(home, { recursive: true });
});

const log = (level: string, text: string): void => void (level === 'warn' && warnings.push(text));
const fill = async (text: string, flags: RecipeFlags, resumed?: string) =>
  applyOverrides(await recipeWithPretrained(text, flags, { log, resumed }), {});

/** Returns a copy of the file that has external data, in a folder with these JSON files. */
function onnxFile(configs: Readonly<Record<string, object>> = {}): string {
  const folder = mkdtempSync(join(home, 'model-'));
  cpSync(GOLDEN, folder, { recursive: true });
  for (const [name, config] of Object.entries(configs)) writeFileSync(join(folder, name), JSON.stringify(config));
  return join(folder, 'dynamo.onnx');
}

describe('an ONNX file as pretrained weights', () => {
  it("gives the network and its size, and warns that the preprocessing is ImageNet's", async () => {
    const { model, data } = await fill(TRAINING, { pretrained: onnxFile() });
    expect(model).toMatchObject({ backbone: 'onnx', inputShape: [12, 8, 3], embeddingDimension: 6 });
    expect(data.normalization).toEqual(IMAGENET);
    expect(warnings).toEqual([expect.stringContaining('ImageNet')]);
  });

  it.each([
    ['timm', { 'config.json': TIMM }, {}],
    ['transformers', { 'preprocessor_config.json': { size: 12, image_mean: 0.5, image_std: 0.5 } }, {}],
    ['timm, if a flag names the graph', { 'config.json': TIMM }, { set: ['model.backbone=onnx'] }],
    ['the flags', {}, { mean: [0.5, 0.5, 0.5], std: [0.5, 0.5, 0.5] }],
  ])("replaces a preset's backbone, and takes the preprocessing from %s", async (_, configs, flags) => {
    const text = presetText('retrieval').replace('  depth: 50\n', '  width: 0.0625\n');
    const { model, data } = await fill(text, { pretrained: onnxFile(configs), ...flags });
    expect(model).toMatchObject({ backbone: 'onnx', embeddingDimension: 6, batchNorm: 'frozen', width: 1 });
    expect(data.normalization).toEqual(HALF);
    expect(warnings).toEqual([]);
  });

  it('keeps a built-in backbone that the file matches, and takes the preprocessing that it states', async () => {
    const text = `${TRAINING}model: { backbone: resnet18, width: 0.0625, inputShape: [16, 16, 3] }`;
    const { buildNetwork } = await import('@circlet/training/network');
    const { exportNetwork } = await import('@circlet/weights');
    const { plausibleTensors } = await import('@circlet/testing/network-values');
    const [written, pretrained] = [await fill(text, {}), join(home, 'resnet.onnx')];
    const network = buildNetwork(written.model);
    const options = { format: 'onnx', fold: false, version: '1', metadata: {} } as const;
    await exportNetwork(pretrained, network, plausibleTensors(network), options);
    expect(await fill(text, { pretrained })).toEqual(applyOverrides(written, { 'model.initialWeights': pretrained }));

    const metadata = { 'circlet.mean': '1,2,3', 'circlet.deviation': '4', 'circlet.bgr': 'true' };
    await exportNetwork(pretrained, network, plausibleTensors(network), { ...options, metadata });
    const first = await fill(text, { pretrained });
    expect(first.data.normalization).toEqual({ mean: [1, 2, 3], deviation: [4], bgr: true });
    expect(warnings).toEqual([]);
    await fill(text, { pretrained, mean: [0.5] });
    expect(warnings).toEqual([naming('data.normalization.mean')]);

    // A restarted run keeps whichever preprocessing it began with.
    const stored = join(home, 'resnet.yaml');
    rmSync(pretrained);
    for (const began of [first, applyOverrides(written, { 'model.initialWeights': pretrained })]) {
      writeFileSync(stored, formatRecipe(began));
      expect(await fill(text, { pretrained }, stored)).toEqual(began);
    }
  });

  it('may be named by quoted overrides, as the library writes them', async () => {
    const pretrained = onnxFile({ 'config.json': TIMM });
    const set = [`model.initialWeights=${JSON.stringify(pretrained)}`, 'model.backbone="onnx"'];
    expect(await fill(TRAINING, { set })).toEqual(await fill(TRAINING, { pretrained }));
  });

  it('lists the choices for an output that it lacks', async () => {
    await expect(fill(TRAINING, { pretrained: onnxFile(), onnxOutput: 'none' })).rejects.toEqual(
      failure('CIRCLET_BACKBONE_OPTIONS', 'none', 'LayerNormalization'),
    );
  });

  it('is not needed to resume or restart a run', async () => {
    const flags = { pretrained: onnxFile(), embeddingDim: 4 };
    const first = await fill(TRAINING, flags);
    const stored = join(home, 'stored.yaml');
    writeFileSync(stored, formatRecipe(first));
    rmSync(flags.pretrained);
    expect(await fill(formatRecipe(first), {}, stored)).toEqual(first);
    expect(await fill(TRAINING, flags, stored)).toEqual(first);
  });

  it.each(['hf://acme/net', 'hf://acme/net/onnx/model.onnx'])('comes from %s with its external data', async (url) => {
    await using hub = await startMockHub({
      'config.json': Buffer.from(JSON.stringify(TIMM)),
      'onnx/model.onnx': readFileSync(join(GOLDEN, 'dynamo.onnx')),
      'onnx/dynamo.onnx.data': readFileSync(join(GOLDEN, 'dynamo.onnx.data')),
    });
    const timeouts = { HF_HUB_ETAG_TIMEOUT: '120', HF_HUB_DOWNLOAD_TIMEOUT: '120' };
    const env = { HF_ENDPOINT: hub.endpoint, HF_HOME: mkdtempSync(join(home, 'hub-')), ...timeouts };
    expect(await pretrainedSections(url, { log, env })).toMatchObject({
      model: { backbone: 'onnx', initialWeights: `hf://acme/net@${'a'.repeat(40)}/onnx/model.onnx` },
      data: { normalization: HALF },
    });
  });

  it('tells train whether it takes other sizes, and which layers come first', async () => {
    const traitsOf = async (name: string) => graphTraits((await pretrainedSections(join(GOLDEN, name), { log })).model);
    expect((await traitsOf('dynamo.onnx'))?.takesAnySize).toBe(false);
    expect((await traitsOf('script.onnx'))?.takesAnySize).toBe(true);
    const blocks = [['stem.weight', 'stem.bias'], ['blocks.0.a.weight'], ['blocks.1.a.weight'], ['norm.weight']];
    expect(lowerLayers({ blocks, hasAttention: false, takesAnySize: true }, 1 / 2)).toEqual(['stem', 'blocks.0']);
  });
});

describe('an imported ONNX model', () => {
  it('is exported, read back and fine-tuned without its file', async () => {
    const [weights, out, exported] = [
      onnxFile({ 'config.json': TIMM }),
      join(home, 'imported'),
      join(home, 'out.onnx'),
    ];
    await convertWeights({ weights, out, names: 'auto' }, log);
    rmSync(weights);
    await expect(exportModel({ model: out, format: 'tfjs', out: exported })).rejects.toEqual(
      usageError('--format=onnx'),
    );
    await exportModel({ model: out, format: 'onnx', out: exported });
    await convertWeights({ weights: exported, out: `${out}-again`, names: 'auto' }, log);
    const [first, again] = [out, `${out}-again`].map((folder) => readStoredRecipe(join(folder, 'recipe.yaml')));
    expect(again?.data).toEqual(first?.data);
    expect(again?.model.embeddingDimension).toBe(6);
    const { model, data } = await fill(presetText('retrieval'), { pretrained: out });
    expect([model.onnx, data.normalization]).toEqual([first?.model.onnx, HALF]);
    // The network has random weights, and each import says what that does.
    expect(warnings).toEqual([naming('same embedding'), naming('same embedding')]);
  });
});

it.each([
  [TRAINING, TIMM, 'timm.create_model'],
  [`${TRAINING}model: { backbone: resnet18, width: 0.0625, inputShape: [16, 16, 3] }`, TIMM, 'timm.create_model'],
  [TRAINING, { model_type: 'clip' }, 'visual_projection'],
])('a folder with another architecture gets the lines that export it (%#)', async (text, config, line) => {
  const pretrained = mkdtempSync(join(home, 'folder-'));
  writeFileSync(join(pretrained, 'config.json'), JSON.stringify(config));
  cpSync(join(GOLDEN, 'state.safetensors'), join(pretrained, 'model.safetensors'));
  await expect(fill(text, { pretrained })).rejects.toEqual(usageError(line, 'torch.onnx.export'));
});

it('a folder with only OpenCLIP’s files gets the lines that export it', async () => {
  const pretrained = mkdtempSync(join(home, 'folder-'));
  writeFileSync(join(pretrained, 'open_clip_config.json'), '{}');
  await expect(fill(TRAINING, { pretrained })).rejects.toEqual(usageError('open_clip.create_model'));
});

it.each(['timm', 'transformers', 'open_clip'] as const)('the lines for %s load the named revision', (library) => {
  expect(needsExport(library, 'hf://acme/net@v2').message).toMatch(/acme\/net(?:@|", revision=")v2"/);
});
