// Each key of `model` must change the network of every built-in backbone that declares it.
import { join } from 'node:path';
import { BUILT_IN_BACKBONES, defineBackbone, type Network, nn } from '@circlet/backbone';
import type { RecomputingBackend } from '@circlet/ops';
import type { OverrideValue } from '@circlet/recipe';
import { tensorflowEngine } from '@circlet/tensorflow';
import { temporaryFolder } from '@circlet/testing/folders';
import { plausibleTensors } from '@circlet/testing/network-values';
import { exportNetwork, packBackbone, readOnnxModel } from '@circlet/weights';
import * as tf from '@tensorflow/tfjs-core';
import { describe, expect, it, vi } from 'vitest';
import { buildNetwork } from '../../src/plan/build-network.ts';
import { estimateMemory } from '../../src/plan/estimate-memory.ts';
import { buildModel } from '../../src/plan/model.ts';
import { testRuntime } from '../support/cluster.ts';
import { pluginRecipe } from '../support/plugin-recipe.ts';
import { schemaKeys, within } from '../support/schema-keys.ts';
import { tinyRecipe } from '../support/tiny-recipe.ts';

type Keys = Record<string, OverrideValue>;

/** These differ from the defaults, and from the values of `recipeOf`. */
const VALUES: Keys = {
  depth: 34,
  dropout: 0.3,
  firstStageStride: 1,
  zeroInitResidual: true,
  embeddingBias: 1,
  lastStride: 2,
  stemPool: 'ceil',
  pooling: 'gem-learned',
  diversityWeight: 0.1,
  'vit.size': 'base',
  'vit.patchSize': 8,
  'vit.pretrainedImageSize': 64,
  'vit.layerScale': false,
  'vit.registers': 2,
  'vit.layerNormEpsilon': 0.01,
  'vit.pooling': 'class-and-mean',
};
const OF_ALL_BACKBONES = [
  'backbone',
  'width',
  'inputShape',
  'embeddingDimension',
  'linearProbe',
  'whitening',
  'recompute',
];
const OF_PLUGINS_AND_FILES = ['options', 'onnx.graph', 'onnx.output'];
/** The tests of accumulation and of initial weights follow these. */
const ELSEWHERE = ['batchNorm', 'initialWeights', 'pretrainedOn'];

const BLOCKS_OF_STAGES_1_AND_3: Record<string, number> = {
  iresnet: 2 + 2,
  resnet18: 2 + 2,
  resnet34: 3 + 6,
  resnet50: 3 + 6,
  pcb: 3 + 6,
  mgn: 3 + 1 + 3 * 5,
  vit: 3 + 3,
  'bn-inception': 3 + 2,
  bier: 3 + 2,
  hdc: 3 + 2,
  abe: 3 + 2,
  mobilefacenet: 1 + 7,
};

const engine = tensorflowEngine(testRuntime());

function recipeOf(backbone: string, keys: Keys = {}) {
  const own = { iresnet: { depth: 18 }, vit: { vit: { patchSize: 16 } } }[backbone];
  // A ViT's embedding is its pooled features.
  const isWide = backbone === 'vit' && ['width', 'vit.size', 'vit.pooling'].some((key) => key in keys);
  const model = { backbone, width: 0.5, inputShape: [96, 32, 3], embeddingDimension: isWide ? 384 : 192, ...own };
  return tinyRecipe({ model, ...within('model', keys) });
}

const networkOf = (backbone: string, keys?: Keys) => buildNetwork(recipeOf(backbone, keys).model);

/** Returns the kernels of a forward pass in training mode, with their attributes and scalars. Tracing computes nothing. */
function traceOf(network: Network) {
  using runKernel = vi.spyOn(tf.engine(), 'runKernel');
  using makeTensor = vi.spyOn(tf.engine(), 'makeTensor');
  let numCheckpointed = 0;
  const float32 = (shape: readonly number[]) => ({ shape, dtype: 'float32' }) as const;
  using _program = engine.compile({
    name: 'forward',
    precision: 'fp32',
    ports: false,
    variables: {},
    inputs: {
      images: float32([2, ...network.inputShape]),
      seed: { shape: [2], dtype: 'int32' },
      ...Object.fromEntries(network.parameters.map(({ name, shape }) => [name, float32(shape)])),
    },
    body({ inputs }) {
      const context = {
        parameters: inputs,
        buffers: {},
        training: true,
        batchNorm: 'per-shard',
        dropoutSeed: inputs['seed']!,
      } as const;
      using checkpoint = vi.spyOn(tf.backend() as unknown as RecomputingBackend, 'recomputedScope');
      const embeddings = network.forward(inputs['images'] as tf.Tensor4D, context).embeddings_BD;
      numCheckpointed = checkpoint.mock.calls.length;
      return { embeddings };
    },
  });
  const kernels = runKernel.mock.calls.map(([name, , attributes]) => [name, attributes]);
  const scalars = makeTensor.mock.calls.flatMap(([values]) => (values.length === 1 ? values[0] : []));
  return { numCheckpointed, kernels, scalars };
}

function kernelsOf(network: Network): string {
  // Only a network's first trace has the kernels inside its PReLUs, which would make equal networks seem to differ.
  traceOf(network);
  return JSON.stringify(traceOf(network));
}

it('has a value for every key of the model', () => {
  expect([...Object.keys(VALUES), ...OF_ALL_BACKBONES, ...OF_PLUGINS_AND_FILES, ...ELSEWHERE].sort()).toEqual(
    schemaKeys('model'),
  );
});

describe.each(BUILT_IN_BACKBONES)('$name', ({ name, options }) => {
  const usual = networkOf(name);

  it('has the input, the embedding and the width of its recipe', () => {
    expect(usual).toMatchObject({ inputShape: [96, 32, 3], embeddingDimension: 192 });
    const sizeOf = ({ parameters }: Network) =>
      parameters.reduce((sum, { shape }) => sum + tf.util.sizeFromShape([...shape]), 0);
    expect(sizeOf(networkOf(name, { width: 1 }))).toBeGreaterThan(sizeOf(usual));
  });

  it('checkpoints the blocks of the stages in recompute', () => {
    const { numCheckpointed } = traceOf(networkOf(name, { recompute: [1, 3] }));
    expect(numCheckpointed).toBe(BLOCKS_OF_STAGES_1_AND_3[name]);
  });

  // The ResNets share one definition.
  const ownKeys = Object.keys(VALUES).filter((key) => key.split('.')[0]! in options && !/^resnet(?:34|50)/.test(name));
  let usualKernels: string | undefined;
  it.each(ownKeys)('has other parameters or kernels with %s', (key) => {
    const changed = networkOf(name, { [key]: VALUES[key]! });
    const tableOf = ({ parameters, embeddingDimension }: Network) => JSON.stringify([parameters, embeddingDimension]);
    expect(tableOf(changed) !== tableOf(usual) || kernelsOf(changed) !== (usualKernels ??= kernelsOf(usual))).toBe(
      true,
    );
  });
});

it("caches the output of a ViT's lower half only if data.cacheFeatures is set and all of that half is frozen", () => {
  const recipe = recipeOf('vit');
  const network = buildNetwork(recipe.model);
  const hasStem = (cacheFeatures: boolean, frozen: Network['parameters']) => {
    const optimizer = { ...recipe.optimizer, rateFactors: frozen.map(({ name }) => ({ layer: name, factor: 0 })) };
    return buildModel(network, { ...recipe, optimizer, data: { ...recipe.data, cacheFeatures } }, null).stem !== null;
  };
  const lower = network.parameters.slice(0, -20);
  expect([hasStem(true, lower), hasStem(false, lower), hasStem(true, lower.slice(1))]).toEqual([true, false, false]);
});

it.each([
  ['resnet18', 'average'],
  ['bn-inception', 'maximum'],
])('%s pools by the %s by default', (name, pooling) => {
  expect(kernelsOf(networkOf(name))).toBe(kernelsOf(networkOf(name, { pooling })));
});

it.each([
  ['iresnet', 'dropout', [0.3, 0.5]],
  ['pcb', 'dropout', [0.3, 0.5]],
  ['bier', 'diversityWeight', [0.1, 0.2]],
  ['resnet18', 'pooling', ['average', 'maximum', 'gem', 'gem-learned']],
  ['vit', 'vit.pooling', ['class-and-mean', 'class-and-middle']],
])('%s tells the values of %s apart', (name, key, values) => {
  expect(new Set(values.map((value) => kernelsOf(networkOf(name, { [key]: value })))).size).toBe(values.length);
});

it('ends a ResNet in a BNNeck if the embedding is as long as its features, and otherwise in a linear layer', () => {
  const lastOf = (embeddingDimension: number) => networkOf('resnet18', { embeddingDimension }).parameters.at(-1)?.name;
  expect([lastOf(256), lastOf(96)]).toEqual([expect.stringMatching(/^bottleneck\./), expect.stringMatching(/^fc\./)]);
});

it("draws the network's initial weights from the recipe's seed", () => {
  const firstWeights = (seed: number) => {
    const [first] = buildModel(networkOf('iresnet'), tinyRecipe({ seed }), null).initialValues();
    return first;
  };
  expect(firstWeights(2)).toEqual(firstWeights(2));
  expect(firstWeights(2)).not.toEqual(firstWeights(1));
});

it("builds a plugin's backbone with its options and the recipe's sizes, and anew when they change", async () => {
  const backbone = defineBackbone({
    name: 'own',
    options: { copies: 1 },
    build: ({ inputShape, embeddingDimension, options }) =>
      nn.module({ fc: nn.parameter([options.copies, inputShape[1], embeddingDimension], { std: 1 }) }, (x, { fc }) =>
        tf.matMul(tf.mean(x, [1, 3]), tf.mean(fc, 0)),
      ),
  });
  const keys = { backbone: 'own', inputShape: [16, 20, 3], embeddingDimension: 6, options: { copies: 2 } };
  const { model } = await pluginRecipe([backbone], { model: keys });
  expect(buildNetwork(model).parameters).toMatchObject([{ shape: [2, 20, 6] }]);
  expect(buildNetwork({ ...model, options: { copies: 3 } }).parameters).toMatchObject([{ shape: [3, 20, 6] }]);
});

it("builds an ONNX file's network up to its output, with the recipe's embedding and recompute", async () => {
  await using folder = await temporaryFolder();
  const [path, { model }] = [join(folder.path, 'model.onnx'), tinyRecipe()];
  const original = buildNetwork(model);
  await exportNetwork(path, original, plausibleTensors(original), {
    format: 'onnx',
    fold: false,
    version: '1',
    metadata: {},
  });
  const file = await readOnnxModel(path);
  const { graph, output } = packBackbone(file, { inputShape: model.inputShape });
  const traced = (keys: object) => traceOf(buildNetwork({ ...model, onnx: { graph, output }, ...keys }));
  const whole = traced({});
  expect(traced({ recompute: [1, 2, 3, 4] }).numCheckpointed).toBeGreaterThan(whole.numCheckpointed);
  const early = file.graph.nodes.find(({ opType }) => opType === 'Add')!.outputs[0];
  expect(traced({ onnx: { graph, output: early } }).kernels.length).toBeLessThan(whole.kernels.length / 2);
  expect(buildNetwork({ ...model, onnx: { graph, output }, embeddingDimension: 5 }).embeddingDimension).toBe(5);
});

it('trains only the linear layer of a probe, and never that of the whitening', () => {
  const trainedOf = ({ parameters }: Network) =>
    parameters.filter(({ trainable }) => trainable).map(({ name }) => name);
  const [usual, whitened] = [networkOf('iresnet'), networkOf('iresnet', { whitening: true })];
  const added = whitened.parameters.slice(usual.parameters.length).map(({ name }) => name);
  expect(added).toHaveLength(2);
  expect(trainedOf(whitened)).toEqual(trainedOf(usual));
  expect(trainedOf(networkOf('iresnet', { linearProbe: true }))).toEqual(added);
});

it("needs less memory with recompute, and more with Adam's second moment", () => {
  const bytes = (keys: Keys) =>
    estimateMemory({
      engine,
      recipe: tinyRecipe({ 'batch.global': 256, ...keys }),
      numClasses: 4,
      numMicroBatches: 1,
      totalSteps: 1,
      stepsPerEpoch: 1,
    });
  const usual = bytes({});
  expect(bytes({ 'model.recompute': [1, 2, 3, 4] })).toBeLessThan(usual);
  expect(bytes({ 'optimizer.kind': 'adam' })).toBeGreaterThan(usual);
});
