import { expect, it } from 'vitest';
import { collectivesOf } from '../src/collectives.ts';
import { gradientMatrices, parseProfile, predict, stepRecorder } from '../src/index.ts';
import { compressedExchanges } from '../src/power-sgd.ts';
import { bucket, clusterOf, ethernet, profileOf, strategyOf } from './support/scenarios.ts';

const SHAPES = [[3, 3, 256, 256], [3, 3, 256, 256], [256], [9, 3]];
const BYTES = 4 * (2 * 2304 * 256 + 256 + 27);
const plain = profileOf([bucket(BYTES, 0.01)], { matrices: gradientMatrices(SHAPES) });
const compressed = { ...plain, exchanges: compressedExchanges(plain, 4) };
const cluster = clusterOf(2, { link: { bytesPerSecond: ethernet(1), latencySeconds: 100e-6 } });

it('sends the factors of large matrices, and everything else as it is', () => {
  expect(Object.fromEntries(compressed.exchanges.map(({ name, bytes }) => [name, bytes / 4]))).toEqual({
    bucket0: 256 + 27,
    'powersgd/p': 2 * 4 * 256,
    'powersgd/q': 2 * 4 * (2304 + 256),
  });
  expect(parseProfile(JSON.stringify(plain), 'profile.json')).toEqual(plain);
});

it('suggests PowerSGD on a slow link, unless the profile has it already or lists no shapes', () => {
  const helpOf = (profile: typeof plain) =>
    predict({ profile, cluster, strategy: strategyOf(), spread: 0 }).helps.find(
      ({ strategy }) => strategy.powerSGDRank,
    );
  expect(helpOf(plain)?.speedUp).toBeGreaterThan(4);
  expect([helpOf(compressed), helpOf({ ...plain, matrices: undefined })]).toEqual([undefined, undefined]);
});

it('sends factors once in a step and in fp32, whatever the accumulation and the wire', () => {
  const factorMoves = (more: Parameters<typeof strategyOf>[0]) =>
    collectivesOf(compressed, cluster, strategyOf(more))
      .slice(1)
      .map(({ moves }) => moves.map(({ bytes }) => bytes));
  expect(factorMoves({ accumulation: 3, wire: 'bf16' })).toEqual(factorMoves({}));
});

it('profiles the compressed steps of a run that began without compression', () => {
  const recorder = stepRecorder();
  for (const { exchanges } of [...Array<typeof plain>(20).fill(plain), ...Array<typeof plain>(5).fill(compressed)]) {
    const measured = exchanges.map((each) => ({ ...each, endSeconds: each.readySeconds }));
    recorder.add({ dataSeconds: 0, gradientSeconds: 0.01, applySeconds: 0, exchanges: measured });
  }
  const { name, images, wire, measured } = plain;
  expect(recorder.profile({ name, images, wire, measured })?.exchanges).toEqual(compressed.exchanges);
});
