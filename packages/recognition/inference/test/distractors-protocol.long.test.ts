import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gunzipSync, gzipSync } from 'node:zlib';
import type { ImageDataset } from '@circlet/data';
import type { RocCurve } from '@circlet/evaluation';
import { tensorflowEngine } from '@circlet/tensorflow';
import { failure, naming, workerUsageError } from '@circlet/testing/matchers';
import { testRuntime } from '@circlet/testing/runtime';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Embedded } from '../src/embed/embed-items.ts';
import { distractorsProtocol } from '../src/evaluate/distractors-protocol.ts';
import { type DistractorShare, distractorShareOf } from '../src/evaluate/protocol-flags.ts';

/** Two of each of three persons, and distractors for three blocks of 4,096. */
const NUM_PROBES = 6;
const NUM_DISTRACTORS = 9000;
/** A distractor that cannot be decoded. */
const BROKEN = NUM_PROBES + 5000;

const dataset = {
  name: 'megaface',
  fingerprint: 'f1',
  ignored: { notAnImage: 2 },
  items: Array.from({ length: NUM_PROBES + NUM_DISTRACTORS }, (_, item) => ({
    id: `i${item}`,
    classIndex: item < NUM_PROBES ? item >> 1 : item,
    part: item < NUM_PROBES ? 'query' : 'gallery',
  })),
  locate: (item: number) => ({ kind: 'memory', path: '', contents: Buffer.from(`picture ${item}`) }),
} as unknown as ImageDataset;

/** Directions in space that follow from the item alone; some distractors come between the probes of a person. */
const embed = (items: Int32Array): Promise<Embedded> => {
  const items_N = items.filter((item) => item !== BROKEN);
  const embeddings_ND = Float32Array.from([...items_N].flatMap((item) => {
    const [a, b] = item < NUM_PROBES ? [2 * (item >> 1), 0.02 * (item % 2)] : [Math.sin(item) * 4, Math.cos(7 * item)];
    return [Math.cos(a) * Math.cos(b), Math.sin(a) * Math.cos(b), Math.sin(b)];
  })); // prettier-ignore
  return Promise.resolve({ embeddings_ND, items_N });
};

async function run(share: DistractorShare | undefined, { of = dataset, model = 'm1', legacyModelHash = '' } = {}) {
  const { items, score } = distractorsProtocol(share)(of);
  return score({ ...(await embed(items)), dimension: 3, dataset: of, embed, model, legacyModelHash });
}

const folder = mkdtempSync(join(tmpdir(), 'circlet-counts-'));
const files = [1, 2, 3].map((part) => join(folder, `${part}.counts`)) as [string, string, string];
const merge = (...of: readonly string[]) => run({ kind: 'merge', files: of });

beforeAll(async () => {
  tensorflowEngine(testRuntime());
  for (const [index, counts] of files.entries()) await run({ kind: 'part', part: index + 1, numParts: 3, counts });
});
afterAll(() => rmSync(folder, { recursive: true }));

/** Returns the scores of a curve's genuine or impostor pairs, in descending order. */
function pairScores(curve: RocCurve, kind: 'genuineAccepted' | 'impostorAccepted'): number[] {
  const accepted = curve[kind];
  return [...curve.thresholds].flatMap((score, k) => Array<number>(accepted[k]! - (accepted[k - 1] ?? 0)).fill(score));
}

describe('MegaFace in several processes', () => {
  it('gives the scores of one process', async () => {
    const whole = await run(undefined);
    expect(whole).toMatchObject({ numProbes: NUM_PROBES, numDistractors: NUM_DISTRACTORS - 1 });
    const { rates } = whole as unknown as { rates: Record<number, Record<number, number>> };
    // The scores say something: the larger the gallery, the fewer mates come first.
    expect(rates[10]?.[1]).toBeGreaterThan(rates[NUM_DISTRACTORS]?.[1] as number);
    expect(await merge(files[2], files[0], files[1])).toEqual({ ...whole, numBrokenElsewhere: 1 });
  });

  it('reports the number of distractors in a part', async () => {
    const counts = join(folder, 'again.counts');
    const told = await run({ kind: 'part', part: 2, numParts: 3, counts });
    expect(told).toMatchObject({ protocol: 'megaface-part', numProbes: NUM_PROBES, numDistractors: 4095 });
    expect(readFileSync(counts)).toEqual(readFileSync(files[1]));
  });

  it('uses only the first million distractors', async () => {
    const extra = { id: 'more', classIndex: 0, part: 'gallery' };
    const items = [...dataset.items, ...new Array<typeof extra>(1_000_000).fill(extra)];
    const of = { ...dataset, items } as unknown as ImageDataset;
    // 244 whole blocks of 4,096 and one of the rest.
    const told = await run({ kind: 'part', part: 245, numParts: 245, counts: join(folder, 'last.counts') }, { of });
    expect(told).toMatchObject({ numDistractors: 1_000_000 - 244 * 4096 });
  });

  it('refuses a missing or repeated part', async () => {
    await expect(merge(files[0], files[2])).rejects.toThrow(failure('CIRCLET_EVALUATION_INPUT', 4096, 8191, 9000));
    await expect(merge(files[0], files[1])).rejects.toThrow(failure('CIRCLET_EVALUATION_INPUT', 8192, 8999, 9000));
    await expect(merge(files[0], files[1], files[1])).rejects.toThrow(
      failure('CIRCLET_EVALUATION_INPUT', /8191.*8191/, 4096),
    );
  });

  it('refuses counts from other data or another model', async () => {
    const share: DistractorShare = { kind: 'merge', files };
    const other = { ...dataset, fingerprint: 'f2' };
    await expect(run(share, { of: other })).rejects.toThrow(workerUsageError('--merge', files[0], dataset.name));
    const replaced = { ...dataset, locate: (item: number) => dataset.locate(item === NUM_PROBES + 4096 ? 0 : item) };
    await expect(run(share, { of: replaced })).rejects.toThrow(workerUsageError('--merge', files[1], dataset.name));
    await expect(run(share, { model: 'm2' })).rejects.toThrow(workerUsageError('--merge', files[0], '--flip'));
  });

  it('merges counts that do not record the contents of their images, with a warning', async () => {
    // A release without image digests wrote this third part. It is compressed once more, since it is mostly zeros.
    const older = join(folder, 'older.counts');
    writeFileSync(older, gunzipSync(readFileSync(new URL('golden/without-contents.counts.gz', import.meta.url))));
    const whole = await merge(...files);
    const conventions = { ...whole.conventions, warning: expect.stringContaining('earlier version') as string };
    // The file's cosines were rounded by another processor, so a few may fall into a neighbouring bin of the curve.
    const curveOf = (scores: object): RocCurve => (scores as { curve: RocCurve }).curve;
    const { numGenuine, numImpostor } = curveOf(whole);
    const merged = await merge(files[0], files[1], older);
    expect({ ...merged, curve: null }).toEqual({ ...whole, conventions, curve: null });
    expect(curveOf(merged)).toMatchObject({ numGenuine, numImpostor });
    for (const kind of ['genuineAccepted', 'impostorAccepted'] as const) {
      const [expected = [], actual = []] = [whole, merged].map((scores) => pairScores(curveOf(scores), kind));
      expect(actual.filter((score, rank) => !(Math.abs(score - expected[rank]!) < 1e-5))).toEqual([]);
    }
    const share: DistractorShare = { kind: 'merge', files: [older, files[0], files[1]] };
    await expect(run(share, { model: 'm2' })).rejects.toThrow(workerUsageError('--merge', older, '--flip'));
    // Only the older file may name the model by its hash without the plugin.
    await expect(run(share, { model: 'm2', legacyModelHash: 'm1' })).rejects.toThrow(
      workerUsageError('--merge', files[0]),
    );
  });

  it('refuses a damaged counts file in one sentence', async () => {
    const damaged = join(folder, 'damaged.counts');
    const whole = readFileSync(files[0]);
    // A bit of the front, which has the header, and one of the checksum; many between change nothing in long runs of zeros.
    const flipped = [60, whole.length - 8].map((at) => whole.map((byte, index) => (index === at ? byte ^ 1 : byte)));
    const header = { format: 'circlet-distractor-counts-1', model: 'm1', data: 'f1', sizes: [10], numZero: 0 };
    const foreign = [
      {},
      { format: header.format },
      { ...header, ranges: [null], numAhead: 0 },
      { ...header, ranges: [], numAhead: 1e9 },
      { ...header, ranges: [], numAhead: -1 },
    ].map((one) => gzipSync(`${JSON.stringify(one)}\n`));
    for (const bytes of [...flipped, ...foreign, whole.subarray(0, -9), Buffer.alloc(0), Buffer.from('[0.5]')]) {
      writeFileSync(damaged, bytes);
      await expect(merge(damaged)).rejects.toMatchObject({
        code: 'CIRCLET_WORKER_USAGE',
        message: naming('--merge', damaged, /^[^\n]*$/),
      });
    }
    await expect(merge(join(folder, 'none'))).rejects.toThrow('ENOENT');
  });

  it('fails before counting if the counts file cannot be written', async () => {
    const counts = join(folder, 'none', 'x');
    await expect(run({ kind: 'part', part: 1, numParts: 3, counts })).rejects.toThrow(
      workerUsageError('--counts', counts),
    );
  });
});

it('mentions noisy images only if there are some', async () => {
  expect((await merge(...files)).conventions).toHaveProperty('noisy');
  const clean = { ...dataset, ignored: { ...dataset.ignored, notAnImage: 0 } };
  expect((await run({ kind: 'merge', files }, { of: clean })).conventions).not.toHaveProperty('noisy');
});

describe('--part, --counts and --merge', () => {
  const none = { part: undefined, counts: undefined, merge: undefined };

  it('select counting a part or merging all parts', () => {
    expect(distractorShareOf(none)).toBe(undefined);
    expect(distractorShareOf({ ...none, part: '2/4', counts: 'c' })).toEqual({ kind: 'part', part: 2, numParts: 4, counts: 'c' }); // prettier-ignore
    expect(distractorShareOf({ ...none, merge: 'a,b' })).toEqual({ kind: 'merge', files: ['a', 'b'] });
  });

  it.each([
    [{ part: '2/4' }, workerUsageError('--part', '--counts', /^(?!.*--merge)/)],
    [{ counts: 'c' }, workerUsageError('--part', '--counts', /^(?!.*--merge)/)],
    [{ merge: 'a', part: '2/4' }, workerUsageError('--merge', '--part')],
    [{ part: '5/4', counts: 'c' }, workerUsageError('--part', '5/4')],
    [{ part: '0/4', counts: 'c' }, workerUsageError('--part', '0/4')],
    [{ part: 'two', counts: 'c' }, workerUsageError('--part', 'two')],
  ])('refuse %j', (flags, error) => {
    expect(() => distractorShareOf({ ...none, ...flags })).toThrow(error);
  });
});
