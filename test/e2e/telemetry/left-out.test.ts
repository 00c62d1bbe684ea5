import { evaluateRetrieval } from '@circlet/evaluation';
import { expect, it } from 'vitest';
import { finalScalars, scalarsOf } from '../../../apps/coordinator/src/cluster/telemetry/scalars.ts';

it.each([
  [[0, 0, 1, 1, 2], 1],
  [[0, 0, 1, 1, 1], undefined],
])('gives TensorBoard and MLflow the number of queries without a match among %j', async (labels, expected) => {
  const embeddings = Float32Array.from(labels.flatMap((label) => [1, label]));
  const scored = await evaluateRetrieval({ embeddings, dimension: 2, labels: Int32Array.from(labels) });
  const conventions = Object.entries(scored.conventions).map(([name, text]) => `${name}: ${text}`);
  const body = { step: 1, what: 'unseen', scores: [], conventions, numImages: 4, numClasses: 2 };
  const groups = [
    scalarsOf({ kind: 'evaluation', body }),
    finalScalars({ steps: 1, scores: {}, threshold: null, conventions }),
  ];
  expect(groups.map((group) => group!.scalars['leftOutQueries'])).toEqual([expected, expected]);
});
