import { failure } from '@circlet/testing/matchers';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { evaluateIdentification } from '../src/index.ts';
import { cosines, flat, ranking } from './support/naive.ts';

const row = fc.array(fc.integer({ min: -3, max: 3 }), { minLength: 2, maxLength: 2 });
const set = (rows: number[][], labels: number[]) => ({ embeddings: flat(rows), dimension: 2, labels });

describe('evaluateIdentification', () => {
  it('matches a naive implementation, with ties and zero embeddings', async () => {
    const subjects = fc.array(row, { minLength: 2, maxLength: 6 });
    await fc.assert(
      fc.property(
        subjects,
        fc.array(fc.tuple(row, fc.nat()), { minLength: 1, maxLength: 30 }),
        async (gallery, list) => {
          const shown = list.map(([, number]) => number % gallery.length);
          const probes = list.map(([embedding]) => embedding);
          const scores = await evaluateIdentification({
            probes: set(
              probes,
              shown.map((subject) => 7 * subject),
            ),
            gallery: set(
              gallery,
              [...gallery.keys()].map((subject) => 7 * subject),
            ),
            fpirs: [0.05, 0.3, 1],
            blockValues: 10,
          });
          const similarities = cosines(probes, gallery);
          const share = (isTrue: (probe: number) => boolean): number =>
            probes.filter((_, probe) => isTrue(probe)).length / probes.length;
          const placeOf = (probe: number): number =>
            ranking(similarities[probe] ?? [], () => true).indexOf(shown[probe] as number);
          for (const k of [1, 5, 10])
            expect(scores.rank[k]).toBeCloseTo(
              share((probe) => placeOf(probe) < k),
              12,
            );
          const others = similarities
            .flatMap((each, probe) => each.filter((_, place) => place !== shown[probe]))
            .sort((a, b) => b - a);
          for (const { fpir, tpir, threshold } of scores.tpirAtFpir) {
            expect(threshold).toBe(others[Math.ceil(fpir * probes.length) - 1]);
            expect(tpir).toBeCloseTo(
              share((probe) => (similarities[probe]?.[shown[probe] as number] as number) > threshold),
              12,
            );
          }
        },
      ),
      { numRuns: 200 },
    );
  });

  it('refuses a probe with no mate or several, and invalid rates', async () => {
    const two = set([[1, 0], [0, 1]], [3, 4]); // prettier-ignore
    const of = (changes: object) => evaluateIdentification({ probes: two, gallery: two, ...changes });
    await expect(of({ probes: set([[1, 0]], [5]) })).rejects.toThrow(failure('CIRCLET_EVALUATION_INPUT', 0, 5));
    await expect(of({ gallery: set([[1, 0], [0, 1]], [3, 3]) })).rejects.toThrow(failure('CIRCLET_EVALUATION_INPUT', 3)); // prettier-ignore
    await expect(of({ gallery: set([[1, 0]], [3]) })).rejects.toThrow(failure('CIRCLET_EVALUATION_INPUT', 2, 1));
    await expect(of({ fpirs: [0] })).rejects.toThrow(failure('CIRCLET_EVALUATION_INPUT', 'fpirs', 0));
  });
});
