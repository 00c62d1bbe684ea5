import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { JsonValue } from '@circlet/checkpoint';
import { samplerState } from '@circlet/data';
import { parseRecipe } from '@circlet/recipe';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { replacedImages } from '../../src/loader/rank-batches.ts';
import { openTrainingData } from '../../src/loader/training-data.ts';

const items = ['a', 'b', 'c', 'd'].map((id) => ({ id }));

describe('replacedImages', () => {
  it('finds nothing where all was as planned', () => {
    expect(replacedImages(8, Int32Array.of(0, 1), Int32Array.of(0, 1), items, new Map())).toEqual([]);
  });

  it('names each broken image, its position, what stood in for it and why', () => {
    const skipped = new Map([
      ['c', 'cut off'],
      ['a', 'no image'],
    ]);
    expect(replacedImages(8, Int32Array.of(0, 1, 2), Int32Array.of(3, 1, 1), items, skipped)).toEqual([
      { position: 8, image: 'a', replacement: 'd', reason: 'no image' },
      { position: 10, image: 'c', replacement: 'b', reason: 'cut off' },
    ]);
  });
});

describe('training data', () => {
  let folder = '';
  beforeEach(() => (folder = mkdtempSync(join(tmpdir(), 'circlet-replaced-'))));
  afterEach(() => rmSync(folder, { recursive: true }));

  const pgm = (grey: number): Buffer => Buffer.concat([Buffer.from('P5\n4 4\n255\n'), Buffer.alloc(16, grey)]);
  const recipe = parseRecipe(`name: test
model: { backbone: iresnet, inputShape: [4, 4, 1] }
losses: [{ kind: pair-circle, gamma: 80, margin: 0.4 }]
data: { unseenEvery: 0, sampler: shuffled }
batch: { global: 4, shardSize: 2 }
optimizer: { kind: sgd, learningRate: 0.1, momentum: 0.9 }
epochs: 3`);

  it('refuses to resume after a picture was replaced by one of the same size', async () => {
    for (const name of ['x', 'y']) {
      mkdirSync(join(folder, name));
      for (let image = 0; image < 4; image++) writeFileSync(join(folder, name, `${image}.pgm`), pgm(60 * image));
    }
    await using before = await openTrainingData(recipe, folder, 2);
    await before.hashContent();
    const withoutContent = samplerState(before.split.train, before.sampler, 1);
    const saved = { ...withoutContent, content: before.content } as unknown as JsonValue;
    before.mustBeThatOf(saved);
    writeFileSync(join(folder, 'x/2.pgm'), pgm(7));
    await using after = await openTrainingData(recipe, folder, 2);
    await after.hashContent();
    expect(() => after.mustBeThatOf(saved)).toThrow(expect.objectContaining({ code: 'CIRCLET_DATA_CHANGED' }));
    // The checkpoints of earlier versions record no content.
    after.mustBeThatOf(withoutContent as unknown as JsonValue);

    // A job that cannot read an image has no hash to compare, and passes on the checkpoint's.
    await using failing = await openTrainingData(recipe, folder, 2);
    rmSync(join(folder, 'x/2.pgm'));
    await failing.hashContent();
    failing.mustBeThatOf(saved);
    expect(failing.content).toBe(before.content);
  });

  it('lists a broken held-out image too', async () => {
    for (const name of ['w', 'x', 'y', 'z']) {
      mkdirSync(join(folder, name));
      for (const image of [0, 1]) writeFileSync(join(folder, name, `${image}.pgm`), pgm(60 * image));
    }
    writeFileSync(join(folder, 'x/0.pgm'), 'no image');
    await using data = await openTrainingData({ ...recipe, data: { ...recipe.data, unseenEvery: 2 } }, folder, 2);
    await data.test!.load(data.test!.items);
    expect(data.skipped).toMatchObject([{ id: 'x/0.pgm' }]);
  });

  it('tells of every position at which a rank of several met a broken image, once, whoever had its shard', async () => {
    for (const name of ['x', 'y']) {
      mkdirSync(join(folder, name));
      for (let image = 0; image < 4; image++) writeFileSync(join(folder, name, `${image}.pgm`), pgm(60 * image));
    }
    writeFileSync(join(folder, 'x/2.pgm'), 'no image');
    const told: { position: number; image: string; replacement: string }[] = [];
    let wanted: number[] = [];
    for (const own of [
      { first: 0, count: 1 },
      { first: 1, count: 1 },
    ]) {
      await using data = await openTrainingData(recipe, folder, 2);
      data.deal(own);
      let peeked: Awaited<ReturnType<typeof data.batches>> | undefined;
      for (let batch = 0; batch < 6; batch++) {
        const loaded = await data.batches(batch);
        if (peeked !== undefined) expect(loaded[0]?.images).toBe(peeked[0]?.images);
        // A batch that is only peeked at may never be trained, so its replacements must not be told yet.
        peeked = await data.peek?.(batch + 1);
        told.push(...data.takeReplaced());
        expect(data.takeReplaced()).toEqual([]);
      }
      // By the sampler alone: where the plan has the broken one. Two steps an epoch.
      const broken = [...data.split.train.items].findIndex(({ id }) => id === 'x/2.pgm');
      wanted = Array.from({ length: 24 }, (_, position) => position).filter((position) => {
        const [batch, index] = [Math.floor(position / 4), position % 4];
        const shard = data.sampler.shard(Math.floor(batch / 2), batch % 2, Math.floor(index / 2));
        return shard[index % 2] === broken;
      });
    }
    await using again = await openTrainingData(recipe, folder, 2);
    again.deal({ first: 0, count: 1 });
    const [own] = await again.batches(0);
    const abandoned = again.batches(1);
    again.deal({ first: 0, count: 2 });
    await abandoned;
    // The same position, other shards: what the first had at hand is not all of it.
    const both = await again.batches(0);
    expect(both.map(({ items }) => items.length)).toEqual([2, 2]);
    expect(both[0]?.items).toEqual(own?.items);
    expect((await again.batches(1)).length).toBe(2);
    expect(wanted.length, 'once an epoch').toBe(3);
    expect(told.map(({ position }) => position).toSorted((a, b) => a - b)).toEqual(wanted);

    // Unequal shares cut across the sampler's own micro-batches, and load the same images for the same positions.
    const ofShares: number[] = [];
    for (const [rank, rows] of [
      { first: 0, count: 1 },
      { first: 1, count: 3 },
    ].entries()) {
      again.deal({ first: rank, count: 1 }, [rows]);
      for (let batch = 0; batch < 6; batch++) {
        const planned = [0, 1].flatMap((shard) => [...again.sampler.shard(Math.floor(batch / 2), batch % 2, shard)]);
        const expected = planned.map((item, row): unknown =>
          wanted.includes(4 * batch + row) ? expect.any(Number) : item,
        );
        expect([...(await again.batches(batch))[0]!.items]).toEqual(expected.splice(rows.first, rows.count));
        ofShares.push(...again.takeReplaced().map(({ position }) => position));
      }
    }
    expect(ofShares.toSorted((a, b) => a - b)).toEqual(wanted);
    expect(told.every(({ image, replacement }) => image === 'x/2.pgm' && /^x\/[013]\.pgm$/.test(replacement))).toBe(
      true,
    );
  });
});
