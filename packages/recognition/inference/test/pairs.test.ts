import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type ImageDataset, openDataset } from '@circlet/data';
import { failure, workerUsageError } from '@circlet/testing/matchers';
import { afterAll, describe, expect, it } from 'vitest';
import { protocolOf, type ProtocolOptions } from '../src/evaluate/protocols.ts';
import { NO_OPTIONS } from './support/protocol-options.ts';

const folder = mkdtempSync(join(tmpdir(), 'circlet-pairs-'));
afterAll(() => rmSync(folder, { recursive: true }));

/** Scores a data set with directions on the plane for embeddings: `angleOf` an item, null where it is broken. */
function score(dataset: ImageDataset, options: Partial<ProtocolOptions>, angleOf: (item: number) => number | null) {
  const { items, score } = protocolOf({ ...NO_OPTIONS, ...options })(dataset);
  const items_N = items.filter((item) => angleOf(item) !== null);
  const embeddings_ND = Float32Array.from([...items_N].flatMap((item) => {
    const angle = angleOf(item) as number;
    return [(1 + item) * Math.cos(angle), (1 + item) * Math.sin(angle)]; // of any length
  })); // prettier-ignore
  const embed = () => Promise.reject(new Error('expected no further images'));
  return score({ embeddings_ND, items_N, dimension: 2, dataset, embed, model: 'angles' });
}

describe('a verification set of InsightFace', () => {
  /** A pickle of 10 folds of a same and a different pair, as lfw.bin is one: images of one pixel, which tells the person. */
  function writeBin(): string {
    const people = Array.from({ length: 10 }, (_, fold) => [fold, fold, fold, fold + 1]).flat();
    const images = people.map((person) => Buffer.concat([Buffer.from('P5 1 1 255\n'), Buffer.of(person)]));
    const path = join(folder, 'lfw.bin');
    writeFileSync(
      path,
      Buffer.concat([
        Buffer.from('80035d28', 'hex'), // protocol 3, a list, its entries
        ...images.map((image) => Buffer.concat([Buffer.of(0x43, image.length), image])),
        Buffer.from(`655d28${'8889'.repeat(10)}65862e`, 'hex'), // the end of them, a list of true and false, both as a tuple
      ]),
    );
    return path;
  }
  const open = () => openDataset(writeBin());

  function personOf(dataset: ImageDataset, item: number): number {
    const at = dataset.locate(item);
    if (at.kind !== 'bytes') throw new Error(`expected bytes of the file, got ${at.kind}`);
    return readFileSync(at.path)[at.offset + at.bytes - 1] as number;
  }

  it('is scored on its own pairs over 10 folds by default', async () => {
    await using dataset = await open();
    const scores = await score(dataset, {}, (item) => 0.3 * personOf(dataset, item));
    expect(scores).toMatchObject({
      protocol: 'listed-pairs',
      accuracy: 1,
      numFolds: 10,
      numSame: 10,
      numDifferent: 10,
    });
  });

  it('loses half of a fold where one of its pairs is mistaken', async () => {
    await using dataset = await open();
    // The last image is of person 10, and looks like person 9, whom it is compared with.
    const scores = await score(dataset, {}, (item) => 0.3 * Math.min(9, personOf(dataset, item)));
    expect(scores).toMatchObject({ accuracy: 0.95, foldAccuracies: [1, 1, 1, 1, 1, 1, 1, 1, 1, 0.5] });
    // The folds' sample variance is 0.025, and a tenth of that is 0.05².
    expect(scores['accuracyStandardError']).toBeCloseTo(0.05, 12);
  });

  it('judges a pair to be different if a photo has no face, and keeps the folds', async () => {
    await using dataset = await open();
    // These images are in the same pair of the first fold, and in the different pair of the second.
    const faceless = [1, 6];
    const locate = (item: number) => ({ ...dataset.locate(item), ...(faceless.includes(item) && { face: null }) });
    const angleOf = (item: number) => (faceless.includes(item) ? null : 0.3 * personOf(dataset, item));
    const scores = await score({ ...dataset, locate }, {}, angleOf);
    expect(scores).toMatchObject({ numRejected: 2, foldAccuracies: [0.5, 1, 1, 1, 1, 1, 1, 1, 1, 1] });
  });

  it('fails if one of its images is corrupt', async () => {
    await using dataset = await open();
    expect(() => score(dataset, {}, (item) => (item === 5 ? null : 0))).toThrow(
      workerUsageError(dataset.items.at(5)?.id ?? 'no id', dataset.name),
    );
  });
});

describe('pairs of videos', () => {
  const frames = ['Ada/0/1', 'Ada/0/2', 'Ada/2/1', 'Bo/1/1', 'Bo/1/2', 'Bo/3/1', 'Cy/0/1'];
  const dataset = { name: 'YTF', items: frames.map((id) => ({ id: `${id}.jpg`, classIndex: 0 })) } as never;
  const pairs = join(folder, 'splits.txt');
  writeFileSync(
    pairs,
    'split\n1, 1, Ada/0, Ada/2, 1\n1, 2, Ada/0, Bo/1, 0\n2, 1, Bo/1, Bo/3, 1\n2, 2, Bo/3, Ada/2, 0\n',
  );
  const angles = [-0.5, 0.5, 0, 1, 2, 1.5, 9];

  it('compare the means of their frames', async () => {
    const scores = await score(dataset, { pairs }, (item) => angles[item] as number);
    // Each video's mean is its person's direction: 0 for Ada, 1.5 for Bo.
    expect(scores).toMatchObject({ accuracy: 1, numFolds: 2, numSame: 2, numDifferent: 2 });
    expect(scores.conventions).toHaveProperty('video');
    expect((scores as unknown as { tarAtFar: { threshold: number }[] }).tarAtFar[0]?.threshold).toBeCloseTo(1, 6);
  });

  it('skip a corrupt frame, but fail without a whole video', async () => {
    const without = (...broken: number[]) => score(dataset, { pairs }, (item) => (broken.includes(item) ? null : (angles[item] as number))); // prettier-ignore
    expect(await without(0)).toMatchObject({ numSame: 2, numDifferent: 2 });
    expect(() => without(3, 4)).toThrow(failure('CIRCLET_EVALUATION_PAIR_LIST', 'line 3', 'Bo/1'));
  });
});
