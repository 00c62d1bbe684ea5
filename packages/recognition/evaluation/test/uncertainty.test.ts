import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { evaluateReIdentification, evaluateRetrieval, evaluateVerification, scoreDifference } from '../src/index.ts';

const golden = JSON.parse(readFileSync(new URL('golden/margins.json', import.meta.url), 'utf8')) as Record<
  'recallAt1' | 'bootstrappedRecallAt1' | 'difference' | 'differenceMargin' | 'rocAuc',
  number
> &
  Record<'labels' | 'first' | 'second', number[]>;
const model = (values: number[]) => ({ embeddings: Float32Array.from(values), dimension: 4, labels: golden.labels });
const [first, second] = [model(golden.first), model(golden.second)];

it("gives Recall@1 the cluster-robust margin, which agrees with SciPy's bootstrap over classes", async () => {
  const { margins } = await evaluateRetrieval(first);
  expect(margins.recallAt1).toBeCloseTo(golden.recallAt1, 4);
  expect(margins.recallAt1 / golden.bootstrappedRecallAt1).toBeCloseTo(1, 1);
});

it('gives re-identification the same margin if each image has a camera of its own', async () => {
  const images = { ...first, cameras: [...golden.labels.keys()] };
  const { margins } = await evaluateReIdentification({ queries: images, gallery: images });
  expect(margins['cmc1']).toBeCloseTo(golden.recallAt1, 4);
});

it('compares two models class by class, and refuses scores of different images', async () => {
  const [scores, others] = [await evaluateRetrieval(first), await evaluateRetrieval(second)];
  const { difference, margin } = scoreDifference(scores, others, 'recallAt1');
  expect(difference).toBeCloseTo(golden.difference, 9);
  expect(margin).toBeCloseTo(golden.differenceMargin, 4);
  const relabelled = await evaluateRetrieval({ ...first, labels: golden.labels.map((label) => label >> 1) });
  expect(() => scoreDifference(scores, relabelled, 'map')).toThrow('different queries');
});

it("gives ROC AUC the margin of a jackknife over classes with scikit-learn's AUC", async () => {
  expect((await evaluateVerification(first)).margins['rocAuc']).toBeCloseTo(golden.rocAuc, 4);
});

it('does not claim certainty for a perfect score, or for one class', async () => {
  const embeddings = Float32Array.of(1, 0, 1, 0, 1, 0, 0, 1, 0, 1, 0, 1);
  const marginOf = async (labels: number[]) => (await evaluateRetrieval({ embeddings, dimension: 2, labels })).margins;
  expect((await marginOf([0, 0, 0, 1, 1, 1])).recallAt1).toBe(3 / 6);
  expect((await marginOf([0, 0, 0, 1, 2, 3])).recallAt1).toBe(1);
});
