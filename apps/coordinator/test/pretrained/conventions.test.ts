import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { applyOverrides, presetText } from '@circlet/recipe';
import { failure, naming, usageError } from '@circlet/testing/matchers';
import { type Layer, port, standInModel } from '@circlet/testing/stand-in-model';
import { buildNetwork } from '@circlet/training/network';
import { afterAll, beforeEach, describe, expect, it } from 'vitest';
import { recipeWithPretrained } from '../../src/operations/pretrained/fill-recipe.ts';
import type { RecipeFlags } from '../../src/cluster/settings/recipe-overrides.ts';

const home = mkdtempSync(join(tmpdir(), 'circlet-conventions-'));
afterAll(() => rmSync(home, { recursive: true }));
let warnings: string[];
beforeEach(() => void (warnings = []));
const log = (level: string, text: string): void => void (level === 'warn' && warnings.push(text));

/** Returns the recipe that `launch` makes of a model with these files beside it. */
async function recipeOf(model: Buffer, files: Record<string, object | string> = {}, flags: RecipeFlags = {}) {
  const folder = mkdtempSync(join(home, 'model-'));
  writeFileSync(join(folder, 'model.onnx'), model);
  for (const [name, contents] of Object.entries(files)) {
    writeFileSync(join(folder, name), typeof contents === 'string' ? contents : JSON.stringify(contents));
  }
  const all = { ...flags, pretrained: join(folder, 'model.onnx'), set: ['model.backbone=onnx', ...(flags.set ?? [])] };
  return applyOverrides(await recipeWithPretrained(presetText('retrieval'), all, { log }), {});
}

const PLAIN = standInModel({ front: [] });
const [BYTES, UNIT] = [{ mean: [0], deviation: [1] }, { mean: [0], deviation: [255] }]; // prettier-ignore
const thrice = (value: number): number[] => [value, value, value];

describe('a graph that scales its own input', () => {
  // prettier-ignore
  it.each<[string, Layer[], object, number?]>([
    ['MXNet', [['Sub', [127.5]], ['Mul', [1 / 128]]], BYTES],
    ['fast-reid', [['Sub', [123.675, 116.28, 103.53]], ['Div', [58.395, 57.12, 57.375]]], BYTES],
    ['Keras', [['Mul', [1 / 127.5]], ['Add', [-1]]], BYTES],
    ['Caffe', [['Identity'], ['Sub', [104, 117, 123]]], BYTES],
    ['a first batch norm', [['BatchNormalization', thrice(1), thrice(0), thrice(120), thrice(3600)]], BYTES],
    ['a uint8 input', [['Cast']], BYTES, 2],
    ['torchvision’s Normalize', [['Sub', [0.485, 0.456, 0.406]], ['Div', [0.229, 0.224, 0.225]]], UNIT],
    ['2x − 1', [['Mul', [2]], ['Sub', [1]]], UNIT],
  ])('is recognized in the form of %s', async (_, front, normalization, elemType = 1) => {
    const { data, model } = await recipeOf(standInModel({ front, elemType }));
    expect(data.normalization).toEqual(normalization);
    expect(warnings).toEqual([]);
    // Only a batch norm's numbers may train.
    const scalars = buildNetwork(model).parameters.filter(({ name }) => name.startsWith('scalar_op'));
    expect(scalars).toHaveLength(front[0]?.[0] === 'BatchNormalization' ? 2 : 0);
  });

  it('is recognized behind a swap of its channels', async () => {
    const model = standInModel({
      front: [['Identity'], ['Sub', [127.5]]],
      edit({ node }) {
        const attribute = [{ name: 'axis', type: 2, i: 1 }];
        const split = { opType: 'Split', input: ['data'], output: ['r', 'g', 'b'], attribute };
        node.splice(0, 1, split, { opType: 'Concat', input: ['b', 'g', 'r'], output: ['t0'], attribute });
      },
    });
    expect([(await recipeOf(model)).data.normalization, warnings]).toEqual([BYTES, []]);
  });

  it('does not overrule the mean of its configuration in silence', async () => {
    const files = { 'preprocess_cfg.json': { mean: 0.5, std: 0.5 } };
    const { data } = await recipeOf(standInModel({ front: [['Div', [255]]] }), files);
    expect([data.normalization, warnings]).toEqual([BYTES, [naming('data.normalization')]]);
  });

  it('is recognized where its constants are computed', async () => {
    const model = standInModel({
      front: [['Mul', [255]]],
      edit({ node }) {
        const inputs = node[0]?.input as string[];
        node.unshift({ opType: 'Reciprocal', input: inputs.splice(1, 1, 'scale'), output: ['scale'] });
      },
    });
    expect([(await recipeOf(model)).data.normalization, warnings]).toEqual([BYTES, []]);
  });

  // prettier-ignore
  it.each<[string, Layer[]]>([
    ['a small correction of normalized images', [['Mul', [0.458]], ['Add', [-0.03]]]],
    ['a scale that leaves the mean to the caller', [['Mul', [0.017]]]],
  ])('is not seen in %s', async (_, front) => {
    const { data } = await recipeOf(standInModel({ front }));
    expect(data.normalization).toEqual((await recipeOf(PLAIN)).data.normalization);
  });

  it('refuses --mean and --std unless they agree, and lets --set insist with a warning', async () => {
    await expect(recipeOf(standInModel(), {}, { mean: [0.5], std: [0.5] })).rejects.toEqual(
      usageError('127.5', 'twice'),
    );
    await recipeOf(standInModel(), {}, { mean: [0], std: [0.00392] });
    expect(warnings).toEqual([]);
    const { data } = await recipeOf(standInModel(), {}, { set: ['data.normalization.mean=[9]'] });
    expect([data.normalization.mean, warnings]).toEqual([[9], [naming('data.normalization.mean')]]);
  });
});

describe('a preprocessing file', () => {
  const crop = { size: { shortest_edge: 128 }, crop_size: { height: 112, width: 112 } };
  const half = { mean: thrice(127.5), deviation: thrice(127.5) };

  it.each([
    [
      { 'preprocessor_config.json': { image_processor_type: 'MobileViTImageProcessor', ...crop } },
      { normalization: { ...UNIT, bgr: true }, resize: { kernel: 'pil-bilinear', fit: 'cover', cropFraction: 0.875 } },
    ],
    [
      {
        'preprocessor_config.json': `\uFEFF${JSON.stringify({ do_resize: false, do_normalize: false, rescale_factor: 1 / 127.5, rescale_offset: true })}`,
      },
      { normalization: { mean: [127.5], deviation: [127.5] } },
    ],
    [
      {
        'open_clip_config.json': {
          model_cfg: {},
          preprocess_cfg: { mean: thrice(0.5), std: thrice(0.5), resize_mode: 'squash' },
        },
      },
      { normalization: half, resize: { kernel: 'pil-bicubic', fit: 'fill' } },
    ],
    [
      { 'preprocess_cfg.json': { size: [112, 112], mode: 'RGB', mean: 0.5, std: 0.5, interpolation: 'bilinear' } },
      { normalization: half, resize: { kernel: 'pil-bilinear', fit: 'cover' } },
    ],
    [
      {
        'processor_config.json': { image_processor: { size: 112, image_mean: [0.5], image_std: [0.5] } },
        'preprocessor_config.json': { size: 112, image_mean: 0.1, image_std: 0.1 },
      },
      { normalization: half },
    ],
    [{ 'config.json': { input_size: [3, 112, 112], mean: 0.5, std: 0.5 } }, { normalization: half }],
    [
      {
        'preprocessor_config.json': {
          feature_extractor_type: 'DeiTFeatureExtractor',
          size: 128,
          crop_size: 112,
          image_mean: 0.5,
          image_std: 0.5,
        },
      },
      { resize: { fit: 'fill', cropFraction: 0.875 } },
    ],
  ])('is followed (%#)', async (files, data) => {
    expect((await recipeOf(PLAIN, files)).data).toMatchObject(data);
    expect(warnings).toEqual([]);
  });

  it.each([
    ['resample', 'preprocessor_config.json', { size: 112, image_mean: 0.5, image_std: 0.5, resample: 0 }],
    ['do_pad', 'preprocessor_config.json', { size: 112, image_mean: 0.5, image_std: 0.5, do_pad: true }],
    ['do_center_crop', 'preprocessor_config.json', { size: crop.size, image_mean: 0.5, image_std: 0.5 }],
    [
      'crop_mode',
      'config.json',
      { architecture: 'x', input_size: [3, 112, 112], mean: 0.5, std: 0.5, crop_mode: 'border' },
    ],
    ['resize_mode', 'preprocess_cfg.json', { mean: 0.5, std: 0.5, resize_mode: 'longest' }],
  ])('is followed apart from %s, which a warning names', async (key, file, contents) => {
    expect((await recipeOf(PLAIN, { [file]: contents })).data.normalization).toEqual(half);
    expect(warnings).toEqual([naming(file, key)]);
  });

  it('is named with its syntax error', async () => {
    await recipeOf(PLAIN, { 'preprocessor_config.json': '{"size": 112,}' });
    expect(warnings).toEqual([naming('preprocessor_config.json', 'position 13')]);
  });
});

describe('the embedding', () => {
  it('is not a length that is listed first', async () => {
    const model = standInModel({
      edit({ node, output }) {
        node.push({ opType: 'ReduceL2', input: ['fc1'], output: ['embedding_norm'] });
        output.unshift({ name: 'embedding_norm' });
      },
    });
    expect((await recipeOf(model)).model).toMatchObject({ onnx: { output: 'fc1' }, embeddingDimension: 16 });
  });

  it('is not a few attributes that are listed first', async () => {
    const model = standInModel({
      edit({ node, initializer, output }) {
        initializer.push({ name: 'four', dims: [4], dataType: 7, int64Data: [0, 1, 2, 3] });
        const attribute = [{ name: 'axis', type: 2, i: 1 }];
        node.push({ opType: 'Gather', input: ['fc1', 'four'], output: ['visibility'], attribute });
        output.unshift({ name: 'visibility' });
      },
    });
    expect((await recipeOf(model)).model.onnx?.output).toBe('fc1');
  });

  it('comes from the image half of CLIP, without the weights of the other', async () => {
    const clip = standInModel({
      edit({ node, initializer, input, output }) {
        input.unshift(port('input_ids', [1], 7));
        initializer.push({ name: 'text.table', dims: [1, 16], dataType: 1, floatData: Array<number>(16).fill(1) });
        node.push(
          { opType: 'Gather', input: ['text.table', 'input_ids'], output: ['text_embeds'] },
          { opType: 'Mul', input: ['fc1', 'text_embeds'], output: ['logits_per_image'] },
        );
        output.unshift({ name: 'logits_per_image' }, { name: 'text_embeds' });
      },
    });
    const { model } = await recipeOf(clip);
    expect(model).toMatchObject({ onnx: { output: 'fc1' }, inputShape: [112, 112, 3] });
    expect(buildNetwork(model).parameters.map(({ name }) => name)).not.toContain('text.table');
    await expect(recipeOf(clip, {}, { onnxOutput: 'text_embeds' })).rejects.toEqual(
      failure('CIRCLET_BACKBONE_OPTIONS', 'text_embeds', 'fc1'),
    );
  });
});
