import type { PlantedFault } from '@circlet/testing/posing-gpu';
import { expect, it } from 'vitest';
import { temporaryPlace } from '../support/place.ts';
import { doctor } from './doctor.ts';

interface Case extends PlantedFault {
  readonly what: string;
  /** One of the trials that run this code. */
  readonly trial: string;
  /** The first part that the fault spoils. */
  readonly part: string;
  readonly remedy: string | null;
  readonly numGpus?: number;
}

const PLAIN = 'replicated head, activation checkpointing';
const UNCOMPILED = 'sharded head, pair loss, SyncBatchNorm';
const RESNET = 'ResNet with pooling and frozen batch norm';
const XLA = 'xla: true, sharded head';
const VIT = 'ViT with fused GELU, LayerNorm and softmax';
const UNCOMPILED_VIT = 'ViT without XLA';
const WITHOUT_XLA = '--set=xla=false';

const CASES: readonly Case[] = [
  {
    what: 'a biased running variance',
    code: /(variance_C, )count\d* \/ \(count\d* - 1\)/,
    replacement: '$1 1',
    trial: XLA,
    part: 'running statistics',
    remedy: WITHOUT_XLA,
  },
  {
    what: "a wrong threshold in PReLU's gradient",
    code: /(threshold_C = )\w+\.neg/,
    replacement: '$1',
    trial: XLA,
    part: 'gradients',
    remedy: WITHOUT_XLA,
  },
  {
    what: "XLA's own dropout masks",
    code: /derivesSeeds \|\| [^;]+/,
    replacement: 'false',
    trial: XLA,
    part: 'running statistics',
    remedy: WITHOUT_XLA,
  },
  {
    what: 'bf16 buckets that lose 5%',
    code: /(graph\d*)\.split\((sums\d*), (parts\d*\.map)/,
    replacement: '$1.split($1.add1("Mul", [$2, $1.constant([], 1, Float32Array.of(0.95))], []), $3',
    trial: PLAIN,
    part: 'gradients',
    remedy: '--set=collective.bf16Buckets=null',
    numGpus: 2,
  },
  {
    what: 'equal weights that swap places in their common cast',
    code: /\.reshape\((parts\d*)\[(index\d*)\], (node\d*)\.shape\), depth/,
    replacement: '.reshape($1[lengths.lastIndexOf(lengths[$2])], $3.shape), depth',
    trial: UNCOMPILED_VIT,
    part: 'gradients',
    remedy: '--precision=fp32',
  },
  {
    what: 'frozen weights that enter their common cast in reverse order',
    code: /(concatenated\d* \?\? graph\d*\.concat\(nodes)/,
    replacement: '$1.toReversed()',
    trial: UNCOMPILED_VIT,
    part: 'gradients',
    remedy: '--precision=fp32',
  },
  {
    what: 'a norm that misses a flat group',
    code: /(names\d*\.filter\(isOfBackbone\))(\.map\(\(\w+\) => flattened)/,
    replacement: '$1.slice(1)$2',
    trial: PLAIN,
    part: 'gradient norm',
    remedy: null,
  },
  {
    what: 'a compiled update that does not clip',
    code: /(updateGroups\()(recipe\d*)(, groups\d*, allowsFusedAdam\d*, scope\d*\);)/,
    replacement: '$1xla ? { ...$2, optimizer: { ...$2.optimizer, clipNorm: null } } : $2$3',
    trial: PLAIN,
    part: 'optimizer state',
    remedy: WITHOUT_XLA,
  },
  {
    what: 'an unfused AdamW without decay',
    code: /isDecoupled \? (context\d*\.decayedWeights)/,
    replacement: 'false ? $1',
    trial: VIT,
    part: 'update',
    remedy: null,
  },
  {
    what: 'padding on the wrong side',
    code: /(\.tensor2d\(attributes\d*\["paddings"\])/,
    replacement: '$1.map(([a, b]) => (a === 1 && b === 0 ? [b, a] : [a, b]))',
    trial: UNCOMPILED_VIT,
    part: 'gradients',
    remedy: null,
  },
  {
    what: 'a saved model that gets 10% more contrast',
    code: /\((input_BHWC\d*)(, foldedContext\(foldedWeights)/,
    replacement: '($1.mul(1.1)$2',
    trial: UNCOMPILED,
    part: 'embeddings',
    remedy: null,
  },
  {
    what: 'a norm that misses the large tensors',
    code: /(names\d*\.filter\(isOfBackbone\))(\.map\(\(\w+\) => flattened)/,
    replacement: '$1.filter((name) => name.includes("flat/"))$2',
    trial: RESNET,
    part: 'gradient norm',
    remedy: null,
  },
  {
    what: "Adam's epsilon under the root",
    code: /\.sqrt\(second\), secondCorrection/,
    replacement: '.sqrt(second.add(epsilon)), secondCorrection',
    trial: UNCOMPILED,
    part: 'update',
    remedy: null,
  },
  {
    what: 'flat groups that mix learning rates',
    code: /stringify\(\[rateFactor, weightDecay,/,
    replacement: 'stringify([weightDecay,',
    trial: VIT,
    part: 'update',
    remedy: null,
  },
  {
    what: 'an update that ignores the schedule',
    code: /(const scalars\d* = \{ \.\.\.shared\d*, )(learningRate\d*),/,
    replacement: '$1learningRate: $2.mul(0).add(0.002),',
    trial: PLAIN,
    part: 'update',
    remedy: null,
  },
  {
    what: 'a compiled update that skips the large tensors',
    code: /(updateGroups\(recipe\d*, groups\d*)(, allowsFusedAdam\d*, scope\d*\);)/,
    replacement: '$1.filter((group) => !xla || group.isFlat || group.name === HEAD)$2',
    trial: RESNET,
    part: 'optimizer state',
    remedy: WITHOUT_XLA,
  },
  {
    what: 'no gradient for a scale of 0',
    code: /(const standardized = )((\w+)\.mul\(\w+\.sub\(x, mean_C\), inverseStd_C\))/,
    replacement: '$1$3.div($3.mul($2, scale), $3.add(scale, 1e-12))',
    trial: XLA,
    part: 'gradients',
    remedy: WITHOUT_XLA,
  },
  {
    what: "a wrong mask in ReLU's 16-bit gradient",
    code: /(const types = inputTypes\(op, nodes,)/,
    replacement: 'if (op === "ReluGrad") nodes = [nodes[0], nodes[0]]; $1',
    trial: RESNET,
    part: 'gradients',
    remedy: '--precision=fp32',
  },
  {
    what: "a doubled gradient of a frozen batch norm's offset",
    code: /bias: \(\) => channelSums\d*\(dy\)/,
    replacement: '$&.mul(2)',
    trial: RESNET,
    part: 'gradients',
    remedy: null,
  },
  {
    what: 'doubled results of the collective ops in a compiled pass',
    code: /return addOp\d*\((program\d*)\.collectives, [^)]*\)/,
    replacement:
      '$&.map((n) => ($1.trace.xla && !/bucket|totals/.test($1.collectives.ops.at(-1).name) ? $1.trace.graph.add1("AddV2", [n, n], []) : n))',
    trial: XLA,
    part: 'gradients',
    remedy: WITHOUT_XLA,
    numGpus: 2,
  },
  {
    what: 'embeddings that all come from the first batch',
    code: /(\.run\(\{ \.\.\.inUse, images: )(padded\d*)/,
    replacement: '$1(globalThis.firstBatch ??= $2)',
    trial: PLAIN,
    part: 'embeddings',
    remedy: null,
  },
  {
    what: 'a batch norm that assumes square images',
    code: /(const count\d* = )x\.size \/ scale\d*\.size(;\s+const standardized)/,
    replacement: '$1x.shape[0] * x.shape[2] ** 2$2',
    trial: XLA,
    part: 'gradients',
    remedy: WITHOUT_XLA,
  },
];

it('passes healthy GPUs that have only fp16', async () => {
  using place = temporaryPlace();
  const { gpuTrial } = await doctor(place, { capability: 7, trial: 'mixed precision' });
  expect(gpuTrial).toMatchObject({ passed: true, comparisons: [{ precision: 'fp16' }] });
  expect(gpuTrial.comparisons[0]?.updateError).toBeGreaterThan(1e-4);
});

it('passes healthy GPUs, which round in bf16', async () => {
  using place = temporaryPlace();
  const { gpuTrial } = await doctor(place, { numGpus: 2 });
  expect(gpuTrial.passed).toBe(true);
  for (const { error, tensorError, limits } of gpuTrial.comparisons.flatMap(({ parts = [] }) => parts)) {
    // A real GPU sums in another order, and needs room for that.
    expect(error).toBeLessThan(limits.whole / 2);
    expect(tensorError).toBeLessThan(limits.tensor / 2);
  }
  const [withBf16Buckets, , inBf16] = gpuTrial.comparisons;
  expect(withBf16Buckets?.updateError).toBeGreaterThan(5e-4);
  expect(inBf16?.updateError).toBeGreaterThan(5e-3);
});

it.each(CASES)('fails GPUs with $what', async ({ part, remedy, trial, numGpus, ...fault }) => {
  using place = temporaryPlace();
  const { code, gpuTrial, findings } = await doctor(place, { numGpus, faults: [fault], trial });
  expect(gpuTrial).toMatchObject({ passed: false, remedy: remedy && [remedy] });
  expect(code).toBe(1);
  const { text } = findings.at(-1) ?? {};
  expect(text).toContain(`wrong ${part}`);
  expect(text).toContain(remedy ?? 'report the block');
});
