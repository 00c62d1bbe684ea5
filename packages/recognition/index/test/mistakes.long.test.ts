import { temporaryFolder } from '@circlet/testing/folders';
import { naming } from '@circlet/testing/matchers';
import { expect, it } from 'vitest';
import { type NewItem, openIndex } from '../src/index.ts';
import { randomVector, range, vectorModel, view, views } from './support/inputs.ts';

const DIMENSION = 64;
const model = vectorModel(DIMENSION);
const shot = (thing: number, number: number): Float32Array => view(DIMENSION, thing, number);

/** Returns three photos that are near one view. */
function session(centre: Float32Array, label: string, noise: number): NewItem[] {
  const key = label.charCodeAt(label.length - 1);
  return range(0, 3).map((number) => ({
    vector: randomVector(DIMENSION, 98, key, number).map((value, at) => noise * value + (centre[at] as number)),
    label,
  }));
}

/** Enrols the items, and returns the answers to some queries, with the index's suspects. */
async function outcome(items: NewItem[], queries: Float32Array[], options = {}) {
  await using folder = await temporaryFolder();
  await using index = await openIndex(folder.path, { model });
  await index.addAll(items);
  const answers = await Promise.all(queries.map((query) => index.identify(query, options)));
  return { answers, labels: answers.map(({ label }) => label), suspects: await index.suspects() };
}

it.each([
  { kind: 'misfiled', label: 'thing 1', numShots: 3 },
  { kind: 'misfiled', label: 'thing 1', numShots: 1 },
  { kind: 'same-thing', label: 'Thing 0', numShots: 3 },
  { kind: 'same-thing', label: 'Thing 0', numShots: 1 },
])('a $kind photo among $numShots for each label costs the others nothing', async ({ kind, label, numShots }) => {
  const [clean, others] = [views(DIMENSION, range(0, 30), numShots), range(2, 30)];
  const queries = others.map((thing) => shot(thing, 9));
  const before = await outcome(clean, queries);
  const after = await outcome([...clean, { vector: shot(0, 8), label }], queries);
  expect(before.suspects).toEqual([]);
  expect(before.labels.filter((found, at) => found === `thing ${others[at]}`).length).toBeGreaterThan(25);
  expect(after.labels).toEqual(before.labels);
  expect(after.suspects.map((one) => [one.kind, ...[one.item.label, one.other.label].sort()])).toEqual([
    [kind, ...[label, 'thing 0'].sort()],
  ]);
  expect(after.answers[0]?.warnings).toContainEqual(
    naming(kind === 'misfiled' ? 'wrong label' : 'one thing', clean.length + 1),
  );
});

it('names the others when many things have two names, of which one pair looks distinct, and offers the merges', async () => {
  const [doubled, others] = [range(0, 5), range(6, 30)];
  const seconds = doubled.flatMap((thing) => [7, 8].map((at) => ({ vector: shot(thing, at), label: `2nd ${thing}` })));
  const sessions = [0, 1].flatMap((at) => session(view(DIMENSION, 99, at, 0.3), `session ${at}`, 0.1));
  const queries = others.map((thing) => shot(thing, 9));
  const { labels, suspects } = await outcome([...views(DIMENSION, range(0, 30), 2), ...seconds, ...sessions], queries);
  expect(labels.filter((found, at) => found === `thing ${others[at]}`).length).toBeGreaterThan(22);
  expect(suspects.map(({ kind }) => kind)).toEqual(Array(6).fill('same-thing'));
});

it.each([
  ['group-', 1],
  ['name ', 0],
])('takes two sessions of one thing that are labelled %s1 and 2 for %d mistakes', async (prefix, numSuspects) => {
  const sessions = [1, 2].flatMap((at) => session(view(DIMENSION, 99, at, 0.33), `${prefix}${at}`, 0.4));
  const { suspects } = await outcome([...views(DIMENSION, range(0, 20), 3), ...sessions], []);
  expect(suspects).toHaveLength(numSuspects);
});

it('hardly moves its threshold for a pair of single photos, however well they match', async () => {
  const [clean, query] = [views(DIMENSION, range(0, 60), 1), [shot(5, 9)]];
  const thresholdOf = async (items: NewItem[]): Promise<number> =>
    (await outcome(items, query)).answers[0]?.threshold ?? NaN;
  const before = await thresholdOf(clean);
  // The pair's similarity falls from far above the threshold to that of the closest strangers.
  for (const noise of [0.7, 1.1, 1.4, 1.8]) {
    const after = await thresholdOf([...clean, { vector: view(DIMENSION, 0, 8, noise), label: 'second name' }]);
    expect(Math.abs(after - before), String(noise)).toBeLessThan(0.02);
  }
});

it('sets a second name aside whose photos come from one session', async () => {
  const centre = shot(0, 8);
  const burst = range(0, 3).map((number) => ({
    vector: randomVector(DIMENSION, 99, number).map((value, at) => 0.55 * value + (centre[at] as number)),
    label: 'second name',
  }));
  const { suspects } = await outcome([...views(DIMENSION, range(0, 20), 3), ...burst], []);
  expect(suspects.map(({ item, other }) => [item.label, other.label].sort())).toEqual([['second name', 'thing 0']]);
});

it('does not let one wrong photo name its subject, unless the caller gives a threshold for pairs', async () => {
  const items = [...views(DIMENSION, range(0, 30), 4), { vector: shot(99, 0), label: 'thing 1' }];
  expect((await outcome(items, [shot(99, 1)])).labels).toEqual([null]);
  const [given] = (await outcome(items, [shot(99, 1)], { threshold: 0.5 })).answers;
  expect(given).toMatchObject({ label: 'thing 1', similarity: given?.neighbours[0]?.similarity });
});

it('names the rare view of a thing, which its mean would miss', async () => {
  const backs = range(0, 2).map((number) => ({ vector: view(DIMENSION, 99, number, 0.4), label: 'thing 1' }));
  const { labels } = await outcome([...views(DIMENSION, range(0, 30), 8), ...backs], [view(DIMENSION, 99, 5, 0.4)]);
  expect(labels).toEqual(['thing 1']);
});

it.each([1, 3])('keeps look-alikes in the threshold, with %d photos for each label', async (numShots) => {
  const twin = (thing: number, key: number, number: number): Float32Array => {
    const offset = randomVector(DIMENSION, thing, key, 0);
    return view(DIMENSION, thing, 10 * key + number, 0.4).map((value, at) => value + 0.6 * (offset[at] as number));
  };
  const twins = range(0, 8).flatMap((thing) =>
    [1, 2].flatMap((key) =>
      range(0, numShots).map((number) => ({ vector: twin(thing, key, number), label: `twin ${key} of ${thing}` })),
    ),
  );
  const strangers = range(0, 8).flatMap((thing) => range(3, 8).map((key) => twin(thing, key, 0)));
  const { labels, suspects } = await outcome([...views(DIMENSION, range(8, 50), numShots), ...twins], strangers);
  // These strangers score like the twins, so about a fifth pass the highest of those. Without the twins, all would.
  expect(labels.filter((label) => label !== null).length).toBeLessThan(strangers.length / 3);
  expect(suspects).toEqual([]);
});

it('states a rate that allows for a close pair of single photos being look-alikes', async () => {
  const items = [...views(DIMENSION, range(0, 39), 1), { vector: shot(0, 8), label: 'twin' }];
  const [answer] = (await outcome(items, [shot(5, 9)])).answers;
  expect(answer?.falseIdentificationRate).toBeCloseTo(0.01 + 2 / 40);
});
