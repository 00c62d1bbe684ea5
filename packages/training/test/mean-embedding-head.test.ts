import { memoryGroups } from '@circlet/collective';
import { keyedRandom } from '@circlet/data';
import type { OverrideValue } from '@circlet/recipe';
import { expect, it } from 'vitest';
import { HEAD, initializeHeadFromEmbeddings, type Trainer } from '../src/index.ts';
import { cluster } from './support/cluster.ts';
import { tinyNetwork } from './support/tiny-network.ts';
import { tinyRecipe } from './support/tiny-recipe.ts';

const { inputShape, embeddingDimension: D } = tinyNetwork();
const NUM_PIXELS = inputShape[0] * inputShape[1] * inputShape[2];
const NUM_CLASSES = 5;
/** Three batches, of which the last is not full. Every image of the last class is corrupt. */
const items = Int32Array.from({ length: 150 }, (_, item) => item);
const labelOf = (item: number): number => item % NUM_CLASSES;

function load(wanted: Int32Array) {
  const got = wanted.map((item) => (labelOf(item) === NUM_CLASSES - 1 ? 0 : item));
  const images = new Uint8Array(got.length * NUM_PIXELS);
  got.forEach((item, index) => {
    const [ofClass, own] = [keyedRandom(labelOf(item)), keyedRandom(1, item)];
    for (let at = 0; at < NUM_PIXELS; at++) images[index * NUM_PIXELS + at] = ofClass.below(220) + own.below(30);
  });
  return Promise.resolve({ images, items: got, labels: got.map(labelOf) });
}

async function initialized(numWorkers: number, overrides: Record<string, OverrideValue> = {}) {
  await using job = cluster({ recipe: tinyRecipe(overrides), numWorkers, numMicroBatches: 2, numClasses: NUM_CLASSES });
  const [alone] = memoryGroups(1, { generation: 1 });
  const before = await job.snapshots();
  const images = { items, labels: items.map(labelOf), numClasses: NUM_CLASSES, load };
  await Promise.all(
    job.trainers.map((trainer, rank) => initializeHeadFromEmbeddings(trainer, job.groups[rank] ?? alone!, images)),
  );
  const after = await job.snapshots();
  const embeddings: number[] = [];
  for (const start of [0, 64, 128]) {
    const batch = await load(Int32Array.from({ length: 64 }, (_, index) => (start + index) % items.length));
    embeddings.push(...(await (job.trainers[0] as Trainer).embedInTrainingMode(batch.images, 64)));
  }
  return {
    before: before[0]!.tensors,
    after: after[0]!.tensors,
    heads: after.map(({ tensors }) => [...tensors.get(HEAD)!.values]),
    embeddings,
  };
}

const row = (matrix: ArrayLike<number>, index: number): number[] =>
  Array.from(matrix).slice(index * D, (index + 1) * D);
const cosine = (a: number[], b: number[]): number =>
  a.reduce((sum, value, d) => sum + value * b[d]!, 0) / Math.hypot(...a) / Math.hypot(...b);

/** Adds up the unit embeddings of every `stride`-th item from `first` on. */
function sumOfUnits(embeddings: number[], first: number, stride: number): number[] {
  const rows = [...items].filter((item) => item % stride === first).map((item) => row(embeddings, item));
  return Array.from({ length: D }, (_, d) => rows.reduce((sum, one) => sum + one[d]! / Math.hypot(...one), 0));
}

it('points each class at its images, with the same bits for any number of workers and a sharded head', async () => {
  const { before, after, heads, embeddings } = await initialized(1, { movingAverage: { decay: 0.9 } });
  const head = heads[0]!;
  for (let label = 0; label < NUM_CLASSES - 1; label++) {
    expect(cosine(row(head, label), sumOfUnits(embeddings, label, NUM_CLASSES))).toBeCloseTo(1, 8);
    expect(Math.hypot(...row(head, label))).toBeCloseTo(0.01 * Math.sqrt(D), 6);
  }
  expect(row(head, NUM_CLASSES - 1)).toEqual(row(before.get(HEAD)!.values, NUM_CLASSES - 1));
  expect([...after.get(`average/${HEAD}`)!.values]).toEqual(head);
  for (const [name, tensor] of before) if (!name.endsWith(HEAD)) expect(after.get(name), name).toEqual(tensor);

  expect((await initialized(2)).heads).toEqual([head, head]);
  expect((await initialized(2, { 'head.sharded': true })).heads.flat()).toEqual(head);
});

it('gives the sub-centres of a class different images', async () => {
  const { heads, embeddings } = await initialized(1, {
    losses: [{ kind: 'subcenter-arcface', margin: 0.2, centers: 2 }],
  });
  expect(cosine(row(heads[0]!, 2), sumOfUnits(embeddings, 1, 2 * NUM_CLASSES))).toBeCloseTo(1, 8);
  expect(cosine(row(heads[0]!, 3), sumOfUnits(embeddings, 1 + NUM_CLASSES, 2 * NUM_CLASSES))).toBeCloseTo(1, 8);
});
