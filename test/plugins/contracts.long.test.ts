import { cpSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { temporaryPlace } from '../e2e/support/place.ts';
import { start, workspace } from '../e2e/support/program.ts';
import { lastJson, succeeded } from '../e2e/support/runs.ts';

// The plugins lie outside the installation. One process tries them all, because importing tfjs takes most of the time.
const place = temporaryPlace();
const IMPORTS =
  "import { defineBackbone, defineDataset, defineLoss, defineTransform, nn, stopGradient, tf, z } from 'circlet';\n";
const tasks: Record<string, { files: string[]; set?: object }> = {};
let outcomes: Record<string, Record<string, unknown>>;
let numFiles = 0;

function write(name: string, text: string): string {
  const path = join(place.path, name);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text);
  return path;
}

/** The source begins in line 2 of the file. */
const plugin = (source: string, name = `plugin-${numFiles++}.mjs`): string => write(name, IMPORTS + source);
const LOSS = "export default defineLoss({ name: 'mine', build: () => ({ cosines }) => tf.mean(cosines) });";
const LAYERS = 'nn.flatten(), nn.linear(256, 4)';

const loading = (source: string) => ({ files: [plugin(source)] });
const backbone = (model: string, options: object = {}) => ({
  files: [
    plugin(
      `export default defineBackbone({ name: 'mine', options: { k: z.int().min(1).default(2), on: true }, build: () => ${model} });`,
    ),
  ],
  set: { model: { backbone: 'mine', inputShape: [16, 16, 1], embeddingDimension: 4, options } },
});
const loss = (rest: string, entry: object = {}, set: object = {}) => {
  const { files, set: model } = backbone(`nn.sequential(${LAYERS})`);
  return {
    files: [...files, plugin(`export default defineLoss({ name: 'mine', ${rest} });`)],
    set: { ...model, losses: [{ kind: 'mine', ...entry }], ...set },
  };
};
const ITEMS = 'open: () => [{ id: 1, label: 10 }, { id: 2, label: 9 }, { id: 3, label: 9 }]';
const READ = 'read: (id) => ({ data: Uint8Array.of(id, 10 * id), height: 1, width: 2, channels: 1 })';
const data = (rest: string, apply?: string) => ({
  files: [
    plugin(
      `export default [defineDataset({ name: 'mine', ${rest} }), defineTransform({ name: 'mine', apply: ${apply ?? '() => {}'} })];`,
    ),
  ],
  set: { data: { kind: 'mine', source: place.data, transforms: apply === undefined ? [] : [{ kind: 'mine' }] } },
});

/** Gives a folder its own copy of tfjs-layers and of tfjs-core, as `npm install` there would. */
function withOwnTfjs(folder: string, version: string): string {
  for (const name of ['core', 'layers']) {
    const [path, main] = [`node_modules/@tensorflow/tfjs-${name}`, `dist/tf-${name}.node.js`];
    write(join(folder, path, 'package.json'), JSON.stringify({ version, main }));
    cpSync(join(workspace, path, main), join(place.path, folder, path, main));
  }
  symlinkSync(join(workspace, 'node_modules/node-fetch'), join(place.path, folder, 'node_modules/node-fetch'));
  return write(
    join(folder, 'model.mjs'),
    `import { layers, sequential } from '@tensorflow/tfjs-layers'; import { defineBackbone, fromLayersModel } from 'circlet';
    const model = sequential({ layers: [layers.flatten({ inputShape: [16, 16, 1] }), layers.dense({ units: 4 })] });
    export default defineBackbone({ name: 'mine', build: () => fromLayersModel(model) });`,
  );
}

/** Writes a dense layer with weights of 0.01 as tfjs-node saves it, in two shards, and a plugin that loads it. */
function withSavedModel(): string {
  const layers = [
    { class_name: 'Flatten', config: { batch_input_shape: [null, 16, 16, 1] } },
    { class_name: 'Dense', config: { name: 'fc', units: 4, use_bias: false } },
  ];
  const weights = [{ name: 'fc/kernel', shape: [256, 4], dtype: 'float32' }];
  const modelTopology = { class_name: 'Sequential', config: { layers } };
  write(
    'saved 1/model.json',
    JSON.stringify({ modelTopology, weightsManifest: [{ paths: ['a.bin', 'b.bin'], weights }] }),
  );
  for (const name of ['a.bin', 'b.bin'])
    writeFileSync(join(place.path, 'saved 1', name), new Float32Array(512).fill(0.01));
  return plugin(`import { loadLayersModel } from '@tensorflow/tfjs'; import { fromLayersModel } from 'circlet';
    const model = await loadLayersModel(import.meta.resolve('./saved 1/model.json'));
    export default defineBackbone({ name: 'mine', build: () => fromLayersModel(model) });`);
}

const refused: Record<string, readonly [task: (typeof tasks)[string], code: string, named: string]> = {
  'a missing file': [{ files: ['nowhere.mjs'] }, 'PLUGIN_LOAD', 'nowhere.mjs'],
  'a syntax error': [loading('\nconst = 1;'), 'PLUGIN_LOAD', '.mjs:3 '],
  'an exception on import': [loading('\nnull.x;'), 'PLUGIN_LOAD', '.mjs:3 '],
  'a missing package': [loading("import 'no-such-package';"), 'PLUGIN_LOAD', 'no-such-package'],
  'tfjs-node': [loading("import '@tensorflow/tfjs-node';"), 'PLUGIN_LOAD', '@tensorflow/tfjs instead'],
  'another version of tfjs': [{ files: [withOwnTfjs('old', '3.21.0')] }, 'PLUGIN_LOAD', '3.21.0'],
  'the running script': [{ files: [join(import.meta.dirname, 'try-plugins.mjs')] }, 'PLUGIN_LOAD', 'running script'],
  'a definition that is not exported': [
    loading(LOSS.replace('export default', '')),
    'PLUGIN_DEFINITION',
    'export default',
  ],
  'an unknown key': [loading("defineLoss({ name: 'x', forward() {} });"), 'PLUGIN_DEFINITION', 'forward'],
  'a name that two files define': [{ files: [plugin(LOSS), plugin(LOSS)] }, 'PLUGIN_DEFINITION', 'twice'],
  'the name of a built-in loss': [
    { ...loading(LOSS.replace('mine', 'triplet')), set: {} },
    'PLUGIN_DEFINITION',
    'triplet',
  ],
  'a name that nothing defines': [{ ...loading(LOSS), set: { losses: [{ kind: 'mien' }] } }, 'PLUGIN_MISSING', 'mine'],
  'an option out of range': [backbone('0', { k: 0 }), 'RECIPE_INVALID', 'model.options.k'],
  'an option of another type': [backbone('0', { on: 1 }), 'RECIPE_INVALID', 'model.options.on'],
  'an unknown option': [loss('build() {}', { margin: 1 }), 'RECIPE_INVALID', 'losses[0].margin'],
  'a negative weight': [loss('build() {}', { weight: -1 }), 'RECIPE_INVALID', 'losses[0].weight'],
  'a sharded head': [
    loss("level: 'class', build() {}", {}, { 'head.sharded': true }),
    'RECIPE_INVALID',
    'head.sharded',
  ],
  'a build that returns no model': [backbone('undefined'), 'PLUGIN_FAILED', 'undefined'],
  'embeddings of another shape': [
    backbone('nn.sequential(nn.flatten(), nn.linear(256, 3))'),
    'PLUGIN_FAILED',
    '[4, 3]',
  ],
  'layers that do not fit': [backbone('nn.sequential(nn.flatten(), nn.linear(99, 4))'), 'PLUGIN_FAILED', '[batch, 99]'],
  'an exception in a forward pass': [
    backbone(`nn.sequential(${LAYERS},\n(x) => tf.reshape(x, [7]))`),
    'PLUGIN_FAILED',
    '.mjs:3)',
  ],
  'a layer named head': [backbone('nn.module({ head: nn.linear(1, 1) }, (x) => x)'), 'PLUGIN_FAILED', 'head.weight'],
  'an unused batch norm': [
    backbone(`nn.module({ bn: nn.batchNorm(4), all: nn.sequential(${LAYERS}) }, (x, { all }) => all(x))`),
    'PLUGIN_FAILED',
    'bn.running_mean',
  ],
  'a loss that is a number': [loss('build: () => () => 1'), 'PLUGIN_FAILED', 'returned 1'],
  'a loss that is a matrix': [loss('build: () => ({ cosines }) => cosines'), 'PLUGIN_FAILED', '[4, 4]'],
  "a backbone's trainable tf.variable": [
    backbone(`{ const gain = tf.variable(tf.scalar(2)); return nn.sequential(${LAYERS},\n(x) => tf.mul(x, gain)); }`),
    'PLUGIN_FAILED',
    '.mjs:3) failed: it reads a trainable tf.variable',
  ],
  "a loss's tf.variable outside build": [
    loss('build: () => ({ cosines }) => tf.mean(tf.mul(cosines, tf.variable(tf.scalar(2))))'),
    'PLUGIN_FAILED',
    'in build',
  ],
  'an assignment to a trained variable': [
    loss('build() { const t = tf.variable(tf.scalar(2)); return () => t.assign(tf.scalar(1)); }'),
    'PLUGIN_FAILED',
    'tf.variable(initial, false)',
  ],
  'an assignment to a buffer that starts at infinity': [
    loss('build() { const t = tf.variable(tf.scalar(Infinity), false); return () => t.assign(tf.scalar(1)); }'),
    'PLUGIN_FAILED',
    'starts as infinity',
  ],
  'an assignment to an int32 variable': [
    loss("build() { const t = tf.variable(tf.scalar(0, 'int32'), false); return () => t.assign(t); }"),
    'PLUGIN_FAILED',
    'Create buffers as float32',
  ],
  'a bare nn.parameter in a loss': [
    loss('build: () => ({ cosines }) => tf.mul(cosines, nn.parameter([1]))'),
    'PLUGIN_FAILED',
    'tf.variable',
  ],
  // This plugin imports tfjs, whose gradients the next one needs.
  'a saved model that is missing': [
    loading("await (await import('@tensorflow/tfjs')).loadLayersModel('file://./nowhere');"),
    'PLUGIN_LOAD',
    join('nowhere', 'model.json'),
  ],
  'an op without a gradient': [
    loss('build: () => ({ cosines }) =>\ntf.mean(\ntf.cumprod(cosines))'),
    'PLUGIN_FAILED',
    '.mjs:4) needs the gradient of Cumprod',
  ],
  'a listing that is no list': [data('open: () => 3'), 'PLUGIN_FAILED', 'returned 3'],
  'an item without a label': [data("open: () => [{ path: 'a.png' }]"), 'PLUGIN_FAILED', 'label'],
  'an item whose file is missing': [
    data("open: () => [{ path: 'a.png', label: 1 }]"),
    'PLUGIN_FAILED',
    join(place.data, 'a.png'),
  ],
  'a read that returns no image': [data(`${ITEMS}, read: () => [1, 2]`), 'PLUGIN_FAILED', 'from read'],
  'a transform that changes the size': [
    data(`${ITEMS}, ${READ}`, '() => new Uint8Array(3)'),
    'PLUGIN_FAILED',
    '1 × 2 × 1',
  ],
  'a transform that throws': [data(`${ITEMS}, ${READ}`, "() => { throw new Error('oops'); }"), 'PLUGIN_FAILED', 'oops'],
};

const withHelper = (folder: string, value: number): string[] => {
  write(`${folder}/helper.mjs`, `export const value = ${value};`);
  return [plugin(`import { value } from './helper.mjs';\n${LOSS}`, `${folder}/loss.mjs`)];
};
const SOFTMAX =
  'tf.sub(tf.logSumExp(tf.mul(cosines, options.scale), 1), tf.sum(tf.mul(tf.mul(cosines, options.scale), targets), 1))';

Object.assign(tasks, Object.fromEntries(Object.entries(refused).map(([name, [task]]) => [name, task])), {
  original: { files: withHelper('a', 1) },
  copy: { files: withHelper('b', 1) },
  edited: { files: withHelper('c', 2) },
  ownTfjs: { ...backbone(''), files: [withOwnTfjs('same', '4.22.0')] },
  detached: loss('build: () => ({ cosines }) => tf.mean(tf.mul(cosines, tf.cumprod(stopGradient(cosines))))'),
  saved: { ...backbone(''), files: [withSavedModel()] },
  classLevel: loss(
    `level: 'class', options: { scale: 8, unused: 'x' }, build: ({ options }) => ({ cosines, targets }) => ${SOFTMAX}`,
    { scale: 30 },
  ),
  normFace: loss('build() {}', { kind: 'normface', scale: 30 }),
  masks: loss(
    'build: () => (x) => tf.addN([tf.sum(x.positives), tf.mul(tf.sum(x.negatives), 100), tf.mul(tf.sum(x.cosines), 0)])',
  ),
  transformed: data(`${ITEMS}, ${READ}`, 'async ({ data }, { random }) => void (data[0] = random.below(256))'),
  corrupt: data(
    `${ITEMS}, read(id) { if (id === '2') throw new Error('gone'); return { data: Uint8Array.of(id, id), height: 1, width: 2, channels: 1 }; }`,
  ),
});

beforeAll(async () => {
  const args = [join(import.meta.dirname, 'try-plugins.mjs'), write('tasks.json', JSON.stringify(tasks))];
  await using program = start(process.execPath, args, { cwd: place.path });
  outcomes = lastJson(await succeeded(program));
});
afterAll(() => place[Symbol.dispose]());

describe('a plugin', () => {
  it.each(Object.entries(refused))('with %s is refused, and the message names the cause', (name, [, code, named]) => {
    expect(outcomes[name]).toEqual({ code: `CIRCLET_${code}`, message: expect.stringContaining(named) as string });
  });

  it('has a hash that covers the files it imports, wherever they lie', () => {
    expect(outcomes['original']).toEqual({ hash: expect.stringMatching(/^\w{16}$/) as string, names: ['mine'] });
    expect(outcomes['copy']).toEqual(outcomes['original']);
    expect(outcomes['edited']?.['hash']).not.toBe(outcomes['original']?.['hash']);
  });

  it("trains a model of the user's own copy of tfjs", () => {
    expect(outcomes['ownTfjs']?.['gradientNorm'], JSON.stringify(outcomes['ownTfjs'])).toBeGreaterThan(0);
  });

  it('loads a saved layers model from disk', () => {
    // Equal weights put all embeddings on one line. The two images of each class lie on opposite sides.
    expect(outcomes['saved']).toMatchObject({ statistics: { meanPositive: expect.closeTo(-1, 4) as number } });
  });

  it('needs no gradient for what stopGradient has detached', () => {
    expect(outcomes['detached']?.['gradientNorm'], JSON.stringify(outcomes['detached'])).toBeGreaterThan(0);
  });

  it('gives the loss, gradient and statistics of the built-in loss that it writes out', () => {
    const [own, builtIn] = [outcomes['classLevel'], outcomes['normFace']];
    expect(own?.['losses']).toMatchObject([{ level: 'class', options: { scale: 30, unused: 'x' } }]);
    expect(own?.['loss']).toBeCloseTo(builtIn?.['loss'] as number, 4);
    expect((own?.['gradientNorm'] as number) / (builtIn?.['gradientNorm'] as number)).toBeCloseTo(1, 4);
    expect(own?.['statistics']).toEqual(builtIn?.['statistics']);
  });

  it('gets masks without the diagonal', () => {
    // The labels 0, 0, 1, 1 make four positive and eight negative ordered pairs.
    expect(outcomes['masks']).toMatchObject({ loss: 804, statistics: { validAnchors: 4 } });
  });

  it('transforms training images only, with draws that depend on the step alone', () => {
    const { classes, plain, steps } = outcomes['transformed'] as {
      classes: string[];
      plain: number[];
      steps: number[][];
    };
    expect({ classes, plain }).toEqual({ classes: ['9', '10'], plain: [1, 10, 2, 20] });
    expect(steps[0]).toEqual(steps[1]);
    expect(steps[0]).not.toEqual(steps[2]);
    expect(steps[0]?.[0]).not.toBe(steps[0]?.[2]);
  });

  it('has an image that it cannot read replaced and reported', () => {
    expect(outcomes['corrupt']).toMatchObject({ plain: [1, 1, 3, 3], skipped: [{ id: '2', reason: 'gone' }] });
  });
});
