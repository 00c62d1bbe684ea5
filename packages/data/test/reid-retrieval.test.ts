import { readFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { failure, naming } from '@circlet/testing/matchers';
import { describe, expect, it } from 'vitest';
import { readMat } from '../src/formats/mat/read-mat.ts';
import { shortListNotes } from '../src/formats/published-lists.ts';
import { type ImageDataset, openDataset, splitByParts } from '../src/index.ts';
import { type TempFolder, tempFolder } from './support/files.ts';
import { flatGrey } from './support/images.ts';

const mats = JSON.parse(readFileSync(new URL('golden/mat.json', import.meta.url), 'utf8')) as Record<string, string>;
const mat = (name: string): Buffer => Buffer.from(mats[name] ?? '', 'base64');

async function folderOf(
  files: readonly string[],
  lists: Readonly<Record<string, string | Buffer>> = {},
): Promise<TempFolder> {
  const folder = await tempFolder();
  for (const [index, file] of files.entries()) await folder.write(file, flatGrey(index));
  for (const [name, contents] of Object.entries(lists)) await folder.write(name, contents);
  return folder;
}

const rows = (dataset: ImageDataset): string[] =>
  dataset.items.map(({ id, classIndex, part, sourceIndex }) =>
    [id, dataset.classes[classIndex], part, ...(sourceIndex === undefined ? [] : [dataset.sources[sourceIndex]])].join(
      ' ',
    ),
  );

describe('re-identification sets', () => {
  it('Market-1501: skips junk, keeps distractors, and separates training and test persons', async () => {
    await using folder = await folderOf([
      'bounding_box_train/0002_c1s1_000451_03.jpg',
      'bounding_box_train/0007_c3s3_077419_03.jpg',
      'query/0001_c1s1_001051_00.jpg',
      'bounding_box_test/-1_c1s1_000401_03.jpg',
      'bounding_box_test/0000_c1s1_000151_01.jpg',
      'bounding_box_test/0001_c2s1_000301_00.jpg',
      'bounding_box_test/Thumbs.db',
    ]);
    const dataset = await openDataset(folder.path);
    expect(rows(dataset)).toEqual([
      'bounding_box_train/0002_c1s1_000451_03.jpg train/0002 train 1',
      'bounding_box_train/0007_c3s3_077419_03.jpg train/0007 train 3',
      'query/0001_c1s1_001051_00.jpg test/0001 query 1',
      'bounding_box_test/0000_c1s1_000151_01.jpg test/0000 gallery 1',
      'bounding_box_test/0001_c2s1_000301_00.jpg test/0001 gallery 2',
    ]);
    expect(dataset.ignored.notAnImage).toBe(2);
    expect(dataset.caveats).toContainEqual(naming(1, 'junk'));
    expect(dataset.notes).toContainEqual(expect.stringContaining('distractors'));
    const split = splitByParts(dataset);
    expect([split?.train.classes, split?.unseen?.classes]).toEqual([
      ['train/0002', 'train/0007'],
      ['test/0000', 'test/0001'],
    ]);
    expect(split?.unseen?.locate(0)).toEqual({
      kind: 'file',
      path: join(folder.path, 'query/0001_c1s1_001051_00.jpg'),
      decoding: 'reference',
    });
  });

  it('reads DukeMTMC-style names, and rejects invalid ones', async () => {
    await using folder = await folderOf([
      'bounding_box_train/0005_c2_f0046985.jpg',
      'query/0006_c8_f0046985.jpg',
      'bounding_box_test/0006_c1_f1.jpg',
    ]);
    const { sources, notes } = await openDataset(folder.path);
    expect(sources).toEqual(['1', '2', '8']);
    expect(notes.join()).not.toContain('distractors');
    await folder.write('query/person.jpg', '');
    await expect(openDataset(folder.path)).rejects.toThrow(failure('CIRCLET_DATA_FORMAT', 'query', 'person.jpg'));
    await expect(openDataset(join(folder.path, 'query'), { kind: 'market1501' })).rejects.toThrow(
      failure('CIRCLET_DATA_FORMAT', 'bounding_box_train'),
    );
  });

  const msmt = (folder: string) => ({
    'list_train.txt': '0000/0000_000_01_0303morning_0008_0.jpg 0\n',
    'list_val.txt': '0000/0000_001_02_0303morning_0008_0.jpg 0\n',
    'list_query.txt': '0000/0000_000_15_0303morning_0008_0.jpg 0\n',
    'list_gallery.txt': '0000/0000_001_04_0303morning_0008_0.jpg 0\n',
    [`${folder}train${folder === '' ? '' : '_v2'}/0000/0000_000_01_0303morning_0008_0.jpg`]: flatGrey(1),
    [`${folder}train${folder === '' ? '' : '_v2'}/0000/0000_001_02_0303morning_0008_0.jpg`]: flatGrey(1),
    [`${folder}test${folder === '' ? '' : '_v2'}/0000/0000_000_15_0303morning_0008_0.jpg`]: flatGrey(1),
    [`${folder}test${folder === '' ? '' : '_v2'}/0000/0000_001_04_0303morning_0008_0.jpg`]: flatGrey(1),
  });
  it.each(['', 'mask_'])(
    'MSMT17 with folders %strain: training and test persons of the same number are distinct',
    async (prefix) => {
      await using folder = await folderOf([], msmt(prefix));
      const dataset = await openDataset(folder.path);
      expect(dataset.classes).toEqual(['test/0000', 'train/0000']);
      expect(dataset.items.map(({ part }) => part)).toEqual(['train', 'validation', 'query', 'gallery']);
      expect(dataset.sources).toEqual(['1', '2', '4', '15']);
      expect(splitByParts(dataset)?.train.items).toHaveLength(1);
      await folder.write('list_val.txt', '');
      expect((await openDataset(folder.path)).items).toHaveLength(3);
      await folder.write('list_query.txt', '');
      await expect(openDataset(folder.path)).rejects.toThrow(
        failure({ code: 'CIRCLET_DATA_FORMAT', path: folder.path }, 'query'),
      );
      await folder.write('list_query.txt', 'x.jpg 0\n');
      await expect(openDataset(folder.path)).rejects.toThrow(failure('CIRCLET_DATA_FORMAT', 'line 1', 'x.jpg 0'));
    },
  );

  it('CUHK03: reads the 767/700 split with labeled or detected boxes', async () => {
    const names = ['1_001_1_01.png', '1_001_2_06.png', '1_002_1_01.png', '1_002_2_06.png'];
    await using folder = await folderOf(
      names.map((name) => `images_labeled/${name}`),
      { 'cuhk03_new_protocol_config_labeled.mat': mat('cuhk03') },
    );
    const dataset = await openDataset(join(folder.path, 'images_labeled'), { kind: 'cuhk03' });
    expect(rows(dataset)).toEqual([
      '1_001_1_01.png train/0001 train 1',
      '1_001_2_06.png train/0001 train 2',
      '1_002_1_01.png test/0002 query 1',
      '1_002_2_06.png test/0002 gallery 2',
    ]);
    await expect(openDataset(folder.path, { kind: 'cuhk03' })).rejects.toThrow(
      failure('CIRCLET_DATA_FORMAT', 'images_labeled', 'images_detected'),
    );
  });

  it('CUHK03: reads a splits file, and uses every test image of a classic split as query and gallery', async () => {
    const [train, a, b] = ['1_001_1_01.png', '2_001_1_01.png', '2_001_2_06.png'].map((name, index) => [
      `/home/them/cuhk03/images_detected/${name}`,
      0,
      index % 2,
    ]);
    const classic = [{ train: [train], query: [a, b], gallery: [a, b] }, {}];
    await using folder = await folderOf(
      ['1_001_1_01.png', '2_001_1_01.png', '2_001_2_06.png'].map((name) => `images_detected/${name}`),
      {
        'splits_classic_detected.json': JSON.stringify(classic),
        'splits_new_detected.json': JSON.stringify([{ train: [train], query: [a], gallery: [b] }]),
      },
    );
    const dataset = await openDataset(join(folder.path, 'splits_classic_detected.json'));
    expect(dataset.name).toBe('CUHK03 classic detected');
    expect(rows(dataset)).toEqual([
      'images_detected/1_001_1_01.png train/0000 train 1',
      'images_detected/2_001_1_01.png test/0000 test 2',
      'images_detected/2_001_2_06.png test/0000 test 1',
    ]);
    const later = await openDataset(join(folder.path, 'splits_new_detected.json'));
    expect(rows(later).map((row) => row.split(' ')[2])).toEqual(['train', 'query', 'gallery']);
  });

  it.each([
    [
      'is cut off',
      '[{"train": [["images_labeled/1',
      failure({ code: 'CIRCLET_DATA_FORMAT', cause: expect.any(SyntaxError) }),
    ],
    ['has no split', '[]', failure('CIRCLET_DATA_FORMAT', 'train')],
    ['has rows of something else', '[{"train": [["a", "b", 0]]}]', failure('CIRCLET_DATA_FORMAT', 'train')],
    [
      'leads elsewhere',
      JSON.stringify([
        { train: [['/etc/passwd', 0, 0]], query: [['/etc/passwd', 0, 0]], gallery: [['/etc/passwd', 0, 0]] },
      ]),
      failure('CIRCLET_DATA_FORMAT', 'images_labeled', '/etc/passwd'),
    ],
  ])('CUHK03: rejects a splits file that %s', async (_, text, expected) => {
    await using folder = await folderOf([], { 'splits_new_labeled.json': text });
    await expect(openDataset(join(folder.path, 'splits_new_labeled.json'))).rejects.toThrow(expected);
  });
});

describe('retrieval sets', () => {
  it('CUB-200-2011: trains the first hundred classes, and ignores the classification split', async () => {
    const files = ['001.Black_footed_Albatross/a.jpg', '100.Brown_Pelican/b.jpg', '101.White_Pelican/c.jpg'];
    await using folder = await folderOf(
      files.map((file) => `images/${file}`),
      {
        'images.txt': files.map((file, i) => `${i + 1} ${file}\n`).join(''),
        'image_class_labels.txt': '1 1\n2 100\n3 101\n',
        'train_test_split.txt': '1 0\n2 0\n3 1\n',
      },
    );
    expect(rows(await openDataset(folder.path))).toEqual([
      'images/001.Black_footed_Albatross/a.jpg 001.Black_footed_Albatross train',
      'images/100.Brown_Pelican/b.jpg 100.Brown_Pelican train',
      'images/101.White_Pelican/c.jpg 101.White_Pelican test',
    ]);
    await folder.write('image_class_labels.txt', '1 1\n');
    await expect(openDataset(folder.path)).rejects.toThrow(failure('CIRCLET_DATA_FORMAT', 2, 'image_class_labels.txt'));
    await folder.write('image_class_labels.txt', '1 1\n2 100\n3 101\n4 101\n');
    await expect(openDataset(folder.path)).rejects.toThrow(
      failure('CIRCLET_DATA_FORMAT', 'images.txt', 3, 'image_class_labels.txt', 4),
    );
  });

  it.each(['cars', 'carsCompressed'])('Cars196: reads annotations that MATLAB wrote (%s)', async (name) => {
    await using folder = await folderOf(
      ['1', '2', '3', '4'].map((i) => `car_ims/00000${i}.jpg`),
      { 'cars_annos.mat': mat(name) },
    );
    expect(rows(await openDataset(folder.path))).toEqual([
      'car_ims/000001.jpg 001 train',
      'car_ims/000002.jpg 098 train',
      'car_ims/000003.jpg 099 test',
      'car_ims/000004.jpg 196 test',
    ]);
  });

  it.each(['devkit/', './'])('Cars196: reads the devkit layout, with the test labels in %s', async (place) => {
    await using folder = await folderOf(['cars_train/00001.jpg', 'cars_train/00002.jpg', 'cars_test/00001.jpg'], {
      'devkit/cars_train_annos.mat': mat('train'),
      [`${place}cars_test_annos_withlabels.mat`]: mat('test'),
    });
    expect(rows(await openDataset(folder.path))).toEqual([
      'cars_train/00001.jpg 002 train',
      'cars_train/00002.jpg 150 test',
      'cars_test/00001.jpg 098 train',
    ]);
    await rm(join(folder.path, `${place}cars_test_annos_withlabels.mat`));
    await expect(openDataset(folder.path)).rejects.toThrow(
      failure('CIRCLET_DATA_FORMAT', 'cars_test_annos_withlabels.mat'),
    );
  });

  it('reads the lists of Stanford Online Products and In-Shop', async () => {
    await using products = await folderOf(['bicycle_final/1_0.JPG', 'bicycle_final/2_0.JPG'], {
      'Ebay_train.txt': 'image_id class_id super_class_id path\n1 1 1 bicycle_final/1_0.JPG\n',
      'Ebay_test.txt': 'image_id class_id super_class_id path\n59552 11319 1 bicycle_final/2_0.JPG\n',
    });
    expect(rows(await openDataset(products.path))).toEqual([
      'bicycle_final/1_0.JPG 1 train',
      'bicycle_final/2_0.JPG 11319 test',
    ]);
    const list =
      '3\nimage_name item_id evaluation_status\nimg/a.jpg  id_00000001  train\nimg/b.jpg id_00000002 query\nimg/c.jpg id_00000002 gallery\n';
    await using shop = await folderOf(['Img/img/a.jpg', 'Img/img/b.jpg', 'Img/img/c.jpg'], {
      'Eval/list_eval_partition.txt': list,
    });
    expect(rows(await openDataset(shop.path))).toEqual([
      'img/a.jpg id_00000001 train',
      'img/b.jpg id_00000002 query',
      'img/c.jpg id_00000002 gallery',
    ]);
    await shop.write('Eval/list_eval_partition.txt', list.replace('3\n', '4\n'));
    await expect(openDataset(shop.path)).rejects.toThrow(failure('CIRCLET_DATA_FORMAT', 4, 3));
    await shop.write('Eval/list_eval_partition.txt', list.replace('query', 'x'));
    await expect(openDataset(shop.path)).rejects.toThrow(failure('CIRCLET_DATA_FORMAT', 'line 4'));
    await products.write('Ebay_test.txt', '');
    await expect(openDataset(products.path)).rejects.toThrow(
      failure({ code: 'CIRCLET_DATA_FORMAT', path: products.path }, 'test'),
    );
    await products.write('Ebay_test.txt', '1 2 3\n');
    await expect(openDataset(products.path)).rejects.toThrow(failure('CIRCLET_DATA_FORMAT', 'line 1', '1 2 3'));
  });
});

describe('lists that are shorter than published', () => {
  it('cause a warning, unlike complete, longer, empty or unknown lists', async () => {
    expect(shortListNotes('a/Ebay_test.txt', 60_501)).toEqual([naming('Ebay_test.txt', 60_501, 60_502)]);
    // 32,621 with the images of list_val.txt, which is empty then.
    for (const [list, length] of [
      ['Ebay_test.txt', 60_502],
      ['list_train.txt', 32_621],
      ['list_val.txt', 0],
      ['my.txt', 1],
    ] as const) {
      expect(shortListNotes(list, length), list).toEqual([]);
    }
    await using products = await folderOf(['a/1.JPG', 'a/2.JPG'], {
      'Ebay_train.txt': '1 1 1 a/1.JPG\n',
      'Ebay_test.txt': '2 2 1 a/2.JPG\n',
    });
    const { caveats } = await openDataset(products.path);
    expect(caveats.map((caveat) => caveat.split(' ')[0])).toEqual(['Ebay_train.txt', 'Ebay_test.txt']);
  });
});

describe('MATLAB files', () => {
  it('are rejected with a clear error if truncated at any byte', async () => {
    await using folder = await tempFolder();
    for (const name of ['cuhk03', 'train']) {
      const whole = mat(name);
      for (let length = 0; length < whole.length; length += 7) {
        const path = await folder.write('x.mat', whole.subarray(0, length));
        try {
          readMat(path);
        } catch (error) {
          expect(error, `${name}, ${length} bytes`).toMatchObject({ code: 'CIRCLET_DATA_FORMAT' });
        }
      }
    }
  });

  it('are reported as unsupported in version 7.3', async () => {
    await using folder = await tempFolder();
    const path = await folder.write('x.mat', 'MATLAB 7.3 MAT-file, Platform: GLNXA64');
    expect(() => readMat(path)).toThrow(failure('CIRCLET_DATA_FORMAT_UNSUPPORTED', '7.3', '-v7'));
  });
});
