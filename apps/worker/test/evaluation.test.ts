import type { ImageBatch, ImageDataset, Item } from '@circlet/data';
import { readsOf } from '@circlet/data/internal';
import { memoryGroups } from '@circlet/collective';
import { embedItems, engineSimilarity, scoreUnseen } from '@circlet/inference';
import { tensorflowEngine } from '@circlet/tensorflow';
import { testRuntime } from '@circlet/testing/runtime';
import * as tf from '@tensorflow/tfjs-core';
import { describe, expect, it, vi } from 'vitest';
import { embedOnAllRanks, scoreFeatures } from '../src/loop/evaluation.ts';
import { fakeTrainer } from './support/fake-trainer.ts';

describe('embedItems', () => {
  /** Images of two pixels, the first of which is the item's number; items in `broken` are replaced by item 0. */
  const load =
    (broken: readonly number[], sizes: number[]) =>
    (wanted: Int32Array): Promise<ImageBatch> => {
      sizes.push(wanted.length);
      const items = wanted.map((item) => (broken.includes(item) ? 0 : item));
      const images = Uint8Array.from([...items].flatMap((item) => [item % 256, 0]));
      return Promise.resolve({ items, images, labels: new Int32Array(items.length) } as ImageBatch);
    };

  it('embeds in batches and keeps the order', async () => {
    const sizes: number[] = [];
    const items = Int32Array.from({ length: 600 }, (_, index) => index);
    const shares: number[] = [];
    const onShare = (share: number): void => void shares.push(share);
    const { embeddings_ND, items_N } = await embedItems(fakeTrainer(), load([], sizes), items, 1, { onShare });
    expect(shares).toEqual([256 / 600, 512 / 600, 1]);
    expect(sizes).toEqual([256, 256, 88]);
    expect(items_N).toEqual(items);
    expect([...embeddings_ND]).toEqual([...items].map((item) => item % 256));
  });

  it('omits corrupt images that the loader replaced', async () => {
    const { embeddings_ND, items_N } = await embedItems(
      fakeTrainer(),
      load([2, 4], []),
      Int32Array.of(1, 2, 3, 4, 5),
      1,
    );
    expect([...items_N]).toEqual([1, 3, 5]);
    expect([...embeddings_ND]).toEqual([1, 3, 5]);
  });

  it('returns no embeddings for no images', async () => {
    const { embeddings_ND, items_N } = await embedItems(fakeTrainer(), load([], []), new Int32Array(0), 1);
    expect([embeddings_ND.length, items_N.length]).toEqual([0, 0]);
  });

  it('stops when the signal is aborted', async () => {
    const reason = new Error('over');
    const ended = AbortSignal.abort(reason);
    await expect(embedItems(fakeTrainer(), load([], []), Int32Array.of(1), 1, { signal: ended })).rejects.toBe(reason);
  });
});

it.each([
  ['a validation during training', false, 'test', []],
  ['a final score', true, 'test', [[Infinity]]],
  ['the final whitening', true, 'train', [[60]]],
] as const)(
  'raises the patience with unreadable images only for what is kept: %s',
  async (_what, isFinal, name, calls) => {
    const [dataset, items_N] = [{} as ImageDataset, Int32Array.of(0)];
    using raise = vi.spyOn(readsOf(dataset), 'raisePatience');
    const [group] = memoryGroups(1, { generation: 1 });
    const context = { isFinal, group, trainer: {}, recipe: { model: {} }, link: { setPhase: vi.fn() } };
    const embed = () => Promise.resolve({ items_N, embeddings_ND: new Float32Array(1) });
    await embedOnAllRanks(context as never, { name, dataset, items: items_N }, 'images', embed);
    expect(raise.mock.calls).toEqual(calls);
  },
);

describe('engineSimilarity', () => {
  it('leaves nothing on the device when it is disposed of', async () => {
    tensorflowEngine(testRuntime());
    const { numTensors } = tf.memory();
    const gallery = Float32Array.of(1, 2, 3, 4);
    {
      using similarityBlock = engineSimilarity();
      expect([...(await similarityBlock(Float32Array.of(1, 1), gallery, 2))]).toEqual([3, 7]);
      expect([...(await similarityBlock(Float32Array.of(1, 0), gallery, 2))]).toEqual([1, 3]);
      expect(tf.memory().numTensors).toBe(numTensors + 1);
    }
    expect(tf.memory().numTensors).toBe(numTensors);
  });
});

describe('scoreUnseen', () => {
  // Two persons on a circle. The query's own camera took its nearest neighbour; next is another person, then the same one.
  const angles = [0, 1, 2, 3];
  const persons = [0, 0, 1, 0];
  const cameras = [1, 1, 2, 2];
  const embeddings_ND = Float32Array.from(angles.flatMap((angle) => [Math.cos(angle / 9), Math.sin(angle / 9)]));
  const recallOf = async (facts: (index: number) => Partial<Item>): Promise<number> => {
    tensorflowEngine(testRuntime());
    const items = persons.map((classIndex, index) => ({ id: `${index}`, classIndex, ...facts(index) }));
    const embedded = { embeddings_ND, items_N: Int32Array.from(items.keys()) };
    return (await scoreUnseen({ items } as unknown as ImageDataset, embedded, 2)).recallAt1;
  };
  const partOf = (index: number) => ({ part: index === 0 ? 'query' : 'gallery' }) as const;
  const sourceOf = (index: number) => ({ sourceIndex: cameras[index] as number });

  it("searches the gallery without the images of the query's own camera", async () => {
    expect(await recallOf((index) => ({ ...partOf(index), ...sourceOf(index) }))).toBe(0);
  });

  it('excludes nothing when cameras are unknown', async () => {
    expect(await recallOf(partOf)).toBe(1);
  });

  it("gets the copies of a run's given queries", async () => {
    tensorflowEngine(testRuntime());
    const items = persons.map((classIndex, index) => ({ id: `${index}`, classIndex, ...partOf(index) }));
    const distinct = () => Promise.resolve({ leftOut: new Set(), copyOf: new Map([[1, 0]]), note: null });
    const trainer = { embed: (features: Float32Array) => Promise.resolve(features) };
    const context = { trainer, recipe: { model: { embeddingDimension: 2 } } };
    const features = { embeddings_ND, items_N: Int32Array.from(items.keys()) };
    const images = { dataset: { items }, items: features.items_N, distinct };
    expect(await scoreFeatures(context as never, images as never, features)).toMatchObject({ recallAt1: 0 });
  });

  it("ignores a query's own copy in the gallery, and refuses a score that misses most queries", async () => {
    tensorflowEngine(testRuntime());
    const embedded = { embeddings_ND, items_N: Int32Array.from(persons.keys()) };
    const items = persons.map((classIndex, index) => ({ id: `${index}`, classIndex, ...partOf(index) }));
    const dataset = { name: 'cars', items, copyOf: new Map([[1, 0]]) } as unknown as ImageDataset;
    expect(await scoreUnseen(dataset, embedded, 2)).toMatchObject({ recallAt1: 0, numGallery: 3 });
    const withStrangers = (count: number) =>
      ({
        name: 'cars',
        items: items.map((item, at) => (at > 3 - count ? { classIndex: at, part: 'query' } : item)),
      }) as unknown as ImageDataset;
    expect((await scoreUnseen(withStrangers(1), embedded, 2)).conventions['leftOut']).toContain('1 of the 2');
    await expect(scoreUnseen(withStrangers(2), embedded, 2)).rejects.toThrow('2 of the 3 queries');
    const pairs = [0, 0, 1, 1, 2, 2].map((classIndex, at) => ({ classIndex, part: at % 2 ? 'gallery' : 'query' }));
    const copied = {
      name: 'cars',
      items: pairs,
      copyOf: new Map([
        [1, 0],
        [3, 2],
      ]),
    } as unknown as ImageDataset;
    const ones = { embeddings_ND: new Float32Array(12).fill(1), items_N: Int32Array.from(pairs.keys()) };
    await expect(scoreUnseen(copied, ones, 2)).rejects.toThrow('own copies');
  });

  it('searches all other images when there is no gallery', async () => {
    // 0 and 1 find each other; 2 is alone of its class; 3 finds it first.
    expect(await recallOf(() => ({}))).toBeCloseTo(2 / 3, 12);
  });

  it("ignores the query's own camera there too, as for held-out training people", async () => {
    expect(await recallOf((index) => ({ part: 'train', ...sourceOf(index) }))).toBe(0);
  });

  it.each([
    ['one camera took all images', () => 1],
    ['no camera took two images', (index: number) => index],
  ])('counts every match if %s', async (_what, cameraOf) => {
    expect(await recallOf((index) => ({ sourceIndex: cameraOf(index) }))).toBeCloseTo(2 / 3, 12);
  });
});
