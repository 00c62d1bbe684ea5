import { evaluateListedPairs, evaluateRetrieval, evaluateVerification } from '@circlet/evaluation';
import { expect, it } from 'vitest';
import { scoreLines } from '../src/evaluate/score-lines.ts';
import type { AnyScores } from '../src/evaluate/scoring.ts';

/** Two tight classes, and one image that is alone in its class. */
const images = {
  embeddings: Float32Array.of(1, 0, 1, 0.1, 0, 1, 0.1, 1, -1, -1),
  dimension: 2,
  labels: Int32Array.of(0, 0, 1, 1, 2),
};

/** Returns the table's values by title, after checking that no line shows a field's name or JSON. */
function tableOf(scores: AnyScores): Record<string, string> {
  const lines = scoreLines(scores);
  const rows = lines.slice(0, lines.indexOf('Conventions'));
  expect(rows.join('\n')).not.toMatch(/num[A-Z]|[{}"]|undefined|NaN/);
  return Object.fromEntries(rows.map((row) => row.trim().split(/ {2,}/) as [string, string]));
}

it('names the metrics of retrieval, and omits counts of 0', async () => {
  const table = tableOf(await evaluateRetrieval({ ...images, ks: [3] }));
  expect(table).toMatchObject({
    'Recall@1': '1.00 ± 0.75',
    'Recall@3': '1.00 ± 0.75',
    mAP: '1.00 ± 0.75',
    'Queries without a match': '1',
  });
  expect(table).not.toHaveProperty('Zero embeddings');
});

it('marks a FAR that too few pairs cannot measure', async () => {
  const scores = await evaluateVerification(images);
  expect(tableOf(scores)).toMatchObject({ 'ROC AUC': '1.00 ± 1.00', 'Same pairs': '2', 'Different pairs': '8' });
  expect(scoreLines(scores).filter((line) => line.includes('too few'))).toHaveLength(scores.tarAtFar.length);
});

it('shows the accuracy of listed pairs with its deviation', () => {
  const pairs = Int32Array.of(0, 1, 0, 2, 2, 3, 1, 3);
  const scores = evaluateListedPairs({ ...images, pairs, same: Uint8Array.of(1, 0, 1, 0), numFolds: 2 });
  expect(tableOf(scores)).toMatchObject({ Accuracy: '1.0000 ± 0.0000', Folds: '2' });
});

it("shows MegaFace's rates for each number of distractors", () => {
  const counts = { numProbes: 4, numDistractors: 1000, numSearches: 4, numZeroEmbeddings: 2 };
  const rates = { 10: { 1: 1 }, 1000: { 1: 0.75 } };
  const scores = { protocol: 'megaface', ...counts, rates, tarAtFar: [], conventions: {} };
  expect(tableOf(scores as unknown as AnyScores)).toMatchObject({
    'Rank-1 among 1,000 distractors': '0.7500',
    'Zero embeddings': '2',
  });
});
