import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { failure } from '@circlet/testing/matchers';
import { describe, expect, it } from 'vitest';
import { imageReader } from '../../src/image/read-image.ts';
import {
  FACE_TEMPLATE,
  type ImageDataset,
  locatePathPairs,
  openDataset,
  type OpenDatasetOptions,
  parsePathPairs,
  prepareDataset,
} from '../../src/index.ts';
import { labelsOf, skipCounts, tree } from '../support/trees.ts';

const IMAGES = ['images/a0.pgm', 'images/a1.pgm', 'images/b0.pgm', 'images/b1.pgm'];
const LABELS = ['007', '007', '7', '7'];
const EXPECTED = IMAGES.map((path, index) => `${path} ${LABELS[index]}`);

/** Returns a table with this header, and a row for each image. */
function table(header: string, row: (path: string, label: string, index: number) => string): string {
  return [header, ...IMAGES.map((path, index) => row(path, LABELS[index] as string, index)), ''].join('\n');
}

const CLEAN = table('path,label', (path, label) => `${path},${label}`);
const utf16 = (text: string): Buffer => Buffer.from(text, 'utf16le');

async function open(
  contents: string | Uint8Array,
  options: OpenDatasetOptions = {},
  name = 'labels.csv',
): Promise<ImageDataset> {
  await using folder = await tree(IMAGES, { [name]: contents });
  return await openDataset(join(folder.path, name), options);
}

describe('a table', () => {
  it.each<[string, string | Uint8Array, string?]>([
    ['nothing special', CLEAN],
    ['semicolons and a hint for Excel', `sep=;\n${CLEAN.replaceAll(',', ';')}`],
    ['tabs', CLEAN.replaceAll(',', '\t'), 'labels.TSV'],
    ['spaces and no header', CLEAN.replaceAll(',', ' ').replace(/.*\n/, ''), 'list.txt'],
    ['a byte order mark and CRLF', `\ufeff${CLEAN.replaceAll('\n', '\r\n')}`],
    ['UTF-16', utf16(`\ufeff${CLEAN}`)],
    ['big-endian UTF-16 without a mark', utf16(CLEAN).swap16()],
    ['a title and empty rows', `Our photos, June\n,\n${CLEAN.replaceAll('\n', '\n\n,\n')}`],
    [
      'quotes, padding and other names',
      table(',"Class Name", FILE_PATH', (path, label, at) => `${at},"${label}", "${path}" `),
    ],
    [
      'paths of Windows in capitals',
      table('path,label', (path, label) => `C:\\set\\${path.toUpperCase().replace('/', '\\')},${label}`),
    ],
    ['bare names without extension', table('id,label', (path, label) => `${path.slice(7, -4)},${label}`)],
    ['two label columns that agree', table('Image,class,class_id', (path, label) => `${path},${label},n${label}`)],
    ['JSON Lines', table('', (path, label) => JSON.stringify({ file_name: path, label, extra: {} })), 'labels.jsonl'],
  ])('gives the same images and labels with %s', async (_, contents, name) => {
    expect(labelsOf(await open(contents, {}, name))).toEqual(EXPECTED);
  });

  // pyarrow wrote these, the first with two row groups.
  it.each(['snappy', 'zstd'])('is read from Parquet with %s', async (codec) => {
    const contents = readFileSync(new URL(`../golden/labels-${codec}.parquet`, import.meta.url));
    const dataset = await open(contents, {}, 'labels.parquet');
    const cameras = ['1', '2', '1', '9007199254740993'];
    expect(labelsOf(dataset)).toEqual(EXPECTED.map((line, index) => `${line} c${cameras[index]}`));
    expect(dataset.locate(0)).toMatchObject({ box: [0, 0, 2, 2] });
    await expect(open(contents.subarray(0, -9), {}, 'labels.parquet')).rejects.toThrow(failure('CIRCLET_DATA_TABLE'));
  });

  it('takes splits from a column, also as open-metric-learning writes them', async () => {
    const splits = ['Train', 'TRAINING', 'query', 'gallery'];
    const roles = ['train,,', 'train,,', 'validation,True,False', 'validation,False,True'];
    for (const contents of [
      table('path,label,split', (path, label, at) => `${path},${label},${splits[at]}`),
      table('path,label,split,is_query,is_gallery', (path, label, at) => `${path},${label},${roles[at]}`),
    ]) {
      expect((await open(contents)).items.map(({ part }) => part)).toEqual(['train', 'train', 'query', 'gallery']);
    }
  });

  it('reports rows without a label, repeated rows and images without a row', async () => {
    const dataset = await open(`${CLEAN.replace('b1.pgm,7', 'b1.pgm,')}images/a0.pgm,007\n`);
    expect(labelsOf(dataset)).toEqual(EXPECTED.slice(0, 3));
    expect(skipCounts(dataset)).toEqual({ incompleteRow: 1, duplicate: 1, notListed: 1 });
  });

  it('reads a decimal comma, and refuses what may be a thousands separator', async () => {
    const boxes = (right: string): string =>
      table('path;label;x1;y1;x2;y2', (path, label) => `${path};${label};0;0,5;${right};9`);
    expect((await open(boxes('12,5'))).locate(0)).toMatchObject({ box: [0, 0.5, 12.5, 9] });
    for (const right of ['1.200', '1,200'])
      await expect(open(boxes(right))).rejects.toThrow(failure('CIRCLET_DATA_TABLE'));
  });

  it("takes Python's NaN in JSON Lines for a missing value", async () => {
    const lines = table('', (path, _, at) => `{"path": "${path}", "label": ${at === 0 ? 'NaN' : '"a NaN"'}}`);
    const dataset = await open(lines, {}, 'labels.jsonl');
    expect([dataset.classes, skipCounts(dataset)]).toEqual([['a NaN'], { incompleteRow: 1, notListed: 1 }]);
  });

  it('needs no labels for embedding', async () => {
    expect(
      (
        await open(
          table('path', (path) => path),
          { allowLooseImages: true },
        )
      ).items,
    ).toHaveLength(4);
  });

  it.each([
    ['an unknown label column', CLEAN.replace('label', 'artikel'), '--columns=label=', 'label=Artikel'],
    [
      'two label columns that differ',
      table('path,pid,class', (path, label) => `${path},${label},x`),
      '--columns=label=pid',
      'label=pid',
    ],
    [
      'an unknown split',
      table('path,label,split', (path, label) => `${path},${label},3`),
      '--columns=split=',
      'split=',
    ],
    [
      'a box of unknown form',
      table('path,label,bbox', (path, label) => `${path},${label},1 1 3 3`),
      '--columns=xywh=',
      'xywh=bbox',
    ],
  ])('with %s names the flag that helps', async (_, contents, flag, columns) => {
    await expect(open(contents)).rejects.toMatchObject({
      code: 'CIRCLET_DATA_TABLE',
      message: expect.stringContaining(flag) as string,
    });
    expect(labelsOf(await open(contents, { columns }))).toEqual(EXPECTED);
  });

  it.each([
    ['a missing file', `${CLEAN}other/a0.pgm,8\n`],
    ['a second label', `${CLEAN}images/a0.pgm,8\n`],
    ['an unquoted comma', `${CLEAN}images/a0.pgm,8,9\n`],
    ['an open quote', `${CLEAN}"images/a0.pgm,8\n`],
  ])('with %s is refused with the row', async (_, contents) => {
    await expect(open(contents)).rejects.toThrow(failure('CIRCLET_DATA_TABLE', 6));
  });

  it('may point outside its folder only if that is allowed', async () => {
    await using folder = await tree(IMAGES);
    const path = await folder.write('lists/labels.csv', CLEAN.replaceAll('images', join(folder.path, 'images')));
    await expect(openDataset(path)).rejects.toThrow(failure('CIRCLET_DATA_TABLE', '--image-root', '--outside-links'));
    expect(labelsOf(await openDataset(path, { imageRoot: folder.path }))).toEqual(EXPECTED);
    expect((await openDataset(path, { outsideLinks: true })).locate(0).path).toBe(join(folder.path, 'images/a0.pgm'));
  });
});

describe('the regions in a table', () => {
  const image = Buffer.concat([
    Buffer.from('P5 4 4 255\n'),
    Buffer.from(Array.from({ length: 16 }, (_, index) => index)),
  ]);

  it.each([
    ['x1;y1;x2;y2', '0;0;2;2', '2,0;1;9;3'],
    ['x;y;width;height', '0;0;2;2', '2;1;2;2'],
    ['xyxy', '[0, 0, 2, 2]', '(2 1 4 3)'],
  ])('are cropped by %s, also in a prepared set', async (header, first, second) => {
    await using folder = await tree([], {
      '1.pgm': image,
      'boxes.csv': `path;label;${header}\n1.pgm;a;${first}\n1.pgm;b;${second}`,
    });
    const dataset = await openDataset(folder.path);
    await prepareDataset(dataset, { folder: join(folder.path, 'prepared') });
    using reader = imageReader({});
    for (const source of [dataset, await openDataset(join(folder.path, 'prepared'))]) {
      const crops = await Promise.all(
        [0, 1].map((index) => reader.read(source.locate(index), { height: 2, width: 2, channels: 1 })),
      );
      expect(crops.map((crop) => [...crop])).toEqual([
        [0, 1, 4, 5],
        [6, 7, 10, 11],
      ]);
    }
  });

  it.each([
    'lefteye_x,lefteye_y,righteye_x,righteye_y,nose_x,nose_y,leftmouth_x,leftmouth_y,rightmouth_x,rightmouth_y',
    'x1,y1,x2,y2,x3,y3,x4,y4,x5,y5',
  ])('turn on face alignment with %s', async (header) => {
    const dataset = await open(
      table(`path,label,${header}`, (path, label) => `${path},${label},${FACE_TEMPLATE.join()}`),
    );
    expect(dataset.locate(3)).toEqual({
      kind: 'file',
      path: expect.any(String) as string,
      landmarks: [...FACE_TEMPLATE],
    });
  });
});

describe('tables in a folder', () => {
  const rows = 'file_name,label\n1.png,a\n2.png,b\n';
  const bySplit = (train: string, test: string): string[] => [
    `${train}/1.png a train`,
    `${train}/2.png b train`,
    `${test}/1.png a test`,
    `${test}/2.png b test`,
  ];

  it.each([
    [
      "Hugging Face's metadata.csv",
      { 'train/metadata.csv': rows, 'test/metadata.csv': rows },
      bySplit('train', 'test'),
    ],
    [
      'one table for each split',
      { 'train.csv': rows, 'test.csv': rows, 'sample_submission.csv': rows },
      bySplit('train_images', 'test_images'),
    ],
    ['a table beside its images', { 'metadata.csv': rows }, ['1.png a', '2.png b']],
    ['a table that agrees with the class folders', { 'labels.csv': rows }, ['a/1.png a', 'b/2.png b']],
    ['a table of something else', { 'history.csv': 'epoch,loss\n1,0.5\n' }, ['x/1.png x', 'y/2.png y']],
  ])('are understood: %s', async (_, tables, expected) => {
    await using folder = await tree(
      expected.map((line) => line.split(' ')[0] as string),
      tables,
    );
    expect(labelsOf(await openDataset(folder.path)).toSorted()).toEqual(expected.toSorted());
  });

  it('are ambiguous if they disagree with the class folders, or with each other', async () => {
    await using folder = await tree(['x/1.png', 'x/2.png', 'y/3.png'], {
      'labels.csv': 'path,label\nx/1.png,a\nx/2.png,b\ny/3.png,b',
    });
    await expect(openDataset(folder.path)).rejects.toThrow(
      failure('CIRCLET_DATA_LAYOUT', 'labels.csv', '--layout=classes'),
    );
    expect((await openDataset(folder.path, { layout: 'classes' })).classes).toEqual(['x', 'y']);
    await using twice = await tree(['1.png', '2.png'], { 'old.csv': rows, 'new.csv': rows });
    await expect(openDataset(twice.path)).rejects.toThrow(failure('CIRCLET_DATA_LAYOUT', 'old.csv', 'new.csv'));
  });
});

describe('a list of pairs by path', () => {
  const pairs = [
    { paths: ['a/my photo.png', 'a/2.png'], same: true },
    { paths: ['a/2.png', 'b/2.png'], same: false },
  ];

  it.each([
    'a/my photo.png a/2.png 1\na/2.png   b/2.png\t0\n',
    '1 a/my photo.png a/2.png\r\n\r\n0 a/2.png b/2.png',
    'Pairs\n,first,second,same\n0,"a/my photo.png",a/2.png,True\n1,a/2.png,b/2.png,False',
    'a/my photo.png,a/2.png,1E+00,checked\na/2.png,b/2.png,0E+00,new',
    'a/my photo.png;a/2.png;1\na/2.png;b/2.png;-1',
  ])('is read from %j', (text) => {
    expect(parsePathPairs('pairs.txt', text)).toMatchObject(pairs);
  });

  it("is distinguished from LFW's list, and rejects a line without an answer", () => {
    expect(parsePathPairs('pairs.txt', '2 1\nAda 1 2\n')).toBeNull();
    expect(() => parsePathPairs('pairs.txt', 'a.png b.png 1\n\na.png c.png\n')).toThrow(
      failure('CIRCLET_DATA_TABLE', 3),
    );
  });

  it('finds images by longer and shorter paths, but never guesses', async () => {
    await using folder = await tree(['a/1.png', 'a/2.png', 'b/2.png']);
    const dataset = await openDataset(folder.path);
    const locate = (first: string, second: string): number[] => [
      ...locatePathPairs('pairs.txt', [{ line: 7, paths: [first, second], same: true }], dataset),
    ];
    expect(locate('1.png', 'D:\\faces\\b\\2.PNG')).toEqual([0, 2]);
    for (const wrong of ['2.png', 'b/1.png'])
      expect(() => locate('1.png', wrong)).toThrow(failure('CIRCLET_DATA_TABLE', 7, wrong));
  });
});
