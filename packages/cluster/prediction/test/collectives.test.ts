import { expect, it } from 'vitest';
import { collectivesOf } from '../src/collectives.ts';
import { clusterOf, profileOf, strategyOf } from './support/scenarios.ts';

it.each(['anchors/embeddings#2', 'head/embeddings#3', 'head/parts#1'])(
  '%s grows with the workers, as the global batch does',
  (name) => {
    const onSixteen = (name: string, bytes: number) => {
      const ofTwo = profileOf([{ name, kind: 'allReduce', lane: 'urgent', bytes, readySeconds: 1 }]);
      return collectivesOf(ofTwo, clusterOf(16), strategyOf()).flatMap(({ moves }) => moves.map((move) => move.bytes));
    };
    expect(onSixteen(name, 4_096)).toEqual(onSixteen('statistics#0', 8 * 4_096));
  },
);

it.each([
  ['allGather', 1_000, [1_000, 2_000, 2_000, 6_000]],
  ['reduceScatter', 12_000, [6_000, 2_000, 2_000, 1_000]],
] as const)('an op of the kind %s crosses six hosts of two in three steps', (kind, bytes, expected) => {
  const profile = profileOf([{ name: 'rows#0', kind, lane: 'urgent', bytes, readySeconds: 1 }]);
  const [op] = collectivesOf(profile, clusterOf(12, { workersPerHost: 2 }), strategyOf());
  expect(op?.moves.map((move) => move.bytes)).toEqual(expected);
});
