import { expect, it } from 'vitest';
import { evaluateDrawnGallery, evaluateReIdentification, type ReIdentificationScores } from '../src/index.ts';

it('gives the mean of the scores of all galleries with one image of each class', async () => {
  const labels = [0, 0, 1, 1, 1, 2, 2, 2, 2, 3, 4, 4];
  const rows = labels.map((label, at) => [Math.sin(label + at * at), Math.cos(3 * at), label / 2]);
  const setOf = (images: readonly number[]) => ({
    embeddings: Float32Array.from(images.flatMap((at) => rows[at] ?? [])),
    dimension: 3,
    labels: images.map((at) => labels[at] as number),
    cameras: images,
  });
  const all = [...labels.keys()];
  const galleries = [...new Set(labels)].reduce<number[][]>(
    (drawn, label) => drawn.flatMap((some) => all.filter((at) => labels[at] === label).map((at) => [...some, at])),
    [[]],
  );
  const ks = [1, 3];
  const metricsOf = ({ cmc, map, mapTrapezoid, minp, numValidQueries }: ReIdentificationScores): number[] => [
    ...Object.values(cmc),
    map,
    mapTrapezoid,
    minp,
    numValidQueries,
  ];
  let means: number[] = [];
  for (const gallery of galleries) {
    const queries = setOf(all.filter((at) => !gallery.includes(at)));
    const scores = await evaluateReIdentification({ queries, gallery: setOf(gallery), ks });
    means = metricsOf(scores).map((value, at) => (means[at] ?? 0) + value / galleries.length);
  }
  expect(means[0]).toBeLessThan(0.9);
  expect(metricsOf(await evaluateDrawnGallery({ ...setOf(all), ks }))).toEqual(
    means.map((mean): unknown => expect.closeTo(mean, 6)),
  );
});
