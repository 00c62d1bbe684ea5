import { expect, it } from 'vitest';
import { collectivesOf } from '../src/collectives.ts';
import { clusterOf, profileOf, strategyOf } from './support/scenarios.ts';

it.each(['anchors/embeddings#2', 'head/embeddings#3'])(
  '%s grows with the workers, as the global batch does',
  (name) => {
    const onSixteen = (name: string, bytes: number) => {
      const ofTwo = profileOf([{ name, kind: 'allReduce', lane: 'urgent', bytes, readySeconds: 1 }]);
      return collectivesOf(ofTwo, clusterOf(16), strategyOf()).flatMap(({ moves }) => moves.map((move) => move.bytes));
    };
    expect(onSixteen(name, 4_096)).toEqual(onSixteen('statistics#0', 8 * 4_096));
  },
);
