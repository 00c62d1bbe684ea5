import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ImageDataset, Part } from '@circlet/data';
import { rocOfScores } from '@circlet/evaluation';
import { tensorflowEngine } from '@circlet/tensorflow';
import { workerUsageError } from '@circlet/testing/matchers';
import { testRuntime } from '@circlet/testing/runtime';
import { describe, expect, it } from 'vitest';
import { mirrorImages } from '../src/embed/mirror-images.ts';
import { writeCurve } from '../src/evaluate/evaluate.ts';
import { itemsOfPart, measuredItems } from '../src/evaluate/measured-items.ts';
import { kList, reRankingOf } from '../src/evaluate/protocol-flags.ts';
import { protocolOf, type ProtocolOptions } from '../src/evaluate/protocols.ts';
import { NO_OPTIONS } from './support/protocol-options.ts';

const setOf = (parts: (Part | undefined)[], name = 'set'): ImageDataset =>
  ({
    name,
    items: parts.map((part, index) => ({ id: `i${index}`, classIndex: index % 2, ...(part && { part }) })),
  }) as never;

describe('the options of evaluate', () => {
  it.each<[string, Partial<ProtocolOptions>, Error]>([
    ['a protocol that is none', { protocol: 'lfw' }, workerUsageError('--protocol', 'lfw', 'megaface')],
    ['pairs for retrieval', { pairs: 'p', protocol: 'retrieval' }, workerUsageError('--pairs', 'retrieval')],
    ['re-ranking of no re-identification', { reRanking: {} }, workerUsageError('--re-rank', 're-identification')],
    [
      'one image of each person in retrieval',
      { singleShot: true, protocol: 'retrieval' },
      workerUsageError('--single-shot', 'retrieval'),
    ],
    ['K of templates', { ks: [1], protocol: 'templates' }, workerUsageError('--ks', 'templates')],
    [
      'parts of retrieval',
      { share: { kind: 'merge', files: [] }, protocol: 'retrieval' },
      workerUsageError('--merge', 'retrieval'),
    ],
    [
      'the curve of a part',
      { share: { kind: 'part', part: 1, numParts: 2, counts: 'c' }, protocol: 'megaface', curve: 'c' },
      workerUsageError('--curve', '--merge'),
    ],
    [
      'the curve of retrieval',
      { curve: 'c', protocol: 'retrieval' },
      workerUsageError('--curve', 'verification', 'retrieval'),
    ],
  ])('refuses %s', (_name, options, error) => {
    expect(() => protocolOf({ ...NO_OPTIONS, ...options })).toThrow(error);
  });

  it('refuses data without what a protocol needs, before anything is embedded', () => {
    const of = (protocol: string) => () => protocolOf({ ...NO_OPTIONS, protocol })(setOf(['query', 'query'], 'probes'));
    expect(of('megaface')).toThrow(workerUsageError('--protocol=megaface', 'probes', 2, 0));
    expect(of('templates')).toThrow(workerUsageError('--protocol=templates', 'loose_crop', 'probes'));
    const prepared = { ...setOf(['test'], 'IJB-C'), lists: [] };
    expect(() => protocolOf({ ...NO_OPTIONS, protocol: 'templates', data: 'old' })(prepared)).toThrow(
      workerUsageError('--protocol=templates', 'IJB-C', 'old'),
    );
    expect(of('identification')).toThrow(workerUsageError('--protocol=identification', 'loose_crop', 'probes'));
  });

  it('allows a curve for pairs that come with the data, without --protocol', () => {
    const protocol = protocolOf({ ...NO_OPTIONS, curve: 'c' });
    const faces = { ...setOf([undefined, undefined]), pairs: { items: Int32Array.of(0, 1), same: [true] } } as never;
    expect([...protocol(faces).items]).toEqual([0, 1]);
    expect(() => protocol(setOf([undefined]))).toThrow(workerUsageError('--curve', 'verification', 'retrieval'));
  });

  it('embeds no training images', () => {
    const items = protocolOf(NO_OPTIONS)(setOf(['train', 'query', 'gallery', 'validation', 'test'])).items;
    expect([...items]).toEqual([1, 2, 4]);
    expect([...measuredItems(setOf([undefined, undefined]))]).toEqual([0, 1]);
    expect([...itemsOfPart(setOf(['query', 'gallery', 'query']), 'query')]).toEqual([0, 2]);
  });

  it('parses --ks and --re-rank, and explains bad values', () => {
    expect(kList('1,10,100')).toEqual([1, 10, 100]);
    expect(() => kList('1,ten')).toThrow(workerUsageError('--ks', '1,ten'));
    expect(reRankingOf('20,6,0.3')).toEqual({ k1: 20, k2: 6, lambda: 0.3 });
    for (const text of ['20', '20,6,2', '20,30,0.3', '0,1,0.3', ',,']) {
      expect(() => reRankingOf(text)).toThrow(workerUsageError('--re-rank', `'${text}'`));
    }
  });
});

it('re-identification re-ranks the gallery and excludes matches from the camera of the query', async () => {
  tensorflowEngine(testRuntime());
  const entry = (part: Part, classIndex: number, sourceIndex: number, angle: number) =>
    ({ id: '', part, classIndex, sourceIndex, angle }) as const;
  const items = [
    entry('query', 1, 0, 0),
    entry('query', 2, 0, 1),
    entry('query', 3, 0, 1.3), // looks like the second person
    entry('gallery', 3, 0, 1.35), // nearest to it, but of its own camera
    entry('gallery', 1, 1, 0.1),
    entry('gallery', 2, 1, 1.1),
    entry('gallery', 3, 1, 2),
  ];
  const dataset = { name: 'market', items } as unknown as ImageDataset;
  const embedded = {
    embeddings_ND: Float32Array.from(items.flatMap(({ angle }) => [Math.cos(angle), Math.sin(angle)])),
    items_N: Int32Array.from(items.keys()),
  };
  const reRanking = { k1: 2, k2: 1, lambda: 0.3 };
  const { score } = protocolOf({ ...NO_OPTIONS, protocol: 're-identification', ks: [1, 3], reRanking })(dataset);
  const scores = await score({
    ...embedded,
    dimension: 2,
    dataset,
    embed: () => Promise.resolve(embedded),
    model: 'm',
  });
  expect(scores).toMatchObject({ numValidQueries: 3, numSkippedQueries: 0, cmc: { 1: 2 / 3, 3: 1 } });
  expect(scores.conventions).toMatchObject({ reRanking: expect.stringContaining('k1 2, k2 1, λ 0.3') as string });
});

it('draws the gallery of a single shot if the data has no cameras', async () => {
  tensorflowEngine(testRuntime());
  const dataset = setOf([undefined, undefined, undefined, undefined]);
  const embedded = { embeddings_ND: Float32Array.of(1, 0, 0, 1, 1, 0.1, 0.1, 1), items_N: Int32Array.of(0, 1, 2, 3) };
  const { score } = protocolOf({ ...NO_OPTIONS, protocol: 're-identification', singleShot: true })(dataset);
  const scores = await score({
    ...embedded,
    dimension: 2,
    dataset,
    embed: () => Promise.resolve(embedded),
    model: 'm',
  });
  expect(scores).toMatchObject({ numValidQueries: 2, cmc: { 1: 1 } });
});

describe('mirror images', () => {
  it('reverse the pixels of every row', () => {
    // 2 × 2 pixels of 3 channels.
    const image = Uint8Array.of(1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12);
    const mirrored = mirrorImages(image, { width: 2, channels: 3 });
    expect([...mirrored]).toEqual([4, 5, 6, 1, 2, 3, 10, 11, 12, 7, 8, 9]);
  });
});

describe('output files', () => {
  it('hold a curve as CSV', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'circlet-curve-'));
    const path = join(folder, 'roc.csv');
    await writeCurve(path, rocOfScores([2, 1], [true, false]));
    expect(readFileSync(path, 'utf8')).toBe('threshold,falseAccept,trueAccept,falseReject\n2,0,1,0\n1,1,1,0\n');
    rmSync(folder, { recursive: true });
    await expect(writeCurve(path, undefined)).rejects.toThrow(workerUsageError(path));
  });
});
