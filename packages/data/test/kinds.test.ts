import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { failure } from '@circlet/testing/matchers';
import { describe, expect, it } from 'vitest';
import { kindOfFile, kindOfFolder } from '../src/formats/kinds.ts';
import { openDataset } from '../src/index.ts';
import { tempFolder } from './support/files.ts';

describe('detecting a folder’s format', () => {
  it.each([
    [
      'Market-1501 without queries',
      ['bounding_box_train/a', 'bounding_box_test/a'],
      failure('CIRCLET_DATA_KIND', 'market1501', 'query'),
    ],
    [
      'MSMT17 without a list',
      ['list_train.txt', 'list_query.txt', 'train/a'],
      failure('CIRCLET_DATA_KIND', 'msmt17', 'list_gallery.txt'),
    ],
    ['CUB without classes', ['images.txt', 'images/1/a'], failure('CIRCLET_DATA_KIND', 'image_class_labels.txt')],
    [
      'Stanford Online Products by half',
      ['Ebay_train.txt', 'bicycle_final/a'],
      failure('CIRCLET_DATA_KIND', 'sop', 'Ebay_test.txt'),
    ],
    [
      'a folder above one',
      ['Market/bounding_box_train/a', 'Market/query/a', 'Market/bounding_box_test/a'],
      failure('CIRCLET_DATA_KIND', 'Market', 'market1501'),
    ],
    [
      'a folder above several',
      ['cars/cars_annos.mat', 'ms1m/train.rec', 'x/a'],
      failure('CIRCLET_DATA_KIND', 'cars', 'cars196', 'ms1m', 'recordio'),
    ],
  ])('rejects %s instead of reading it as class folders', async (_, files, expected) => {
    await using folder = await tempFolder();
    for (const file of files) await folder.write(file, '');
    expect(() => kindOfFolder(folder.path)).toThrow(expected);
  });

  it('allows classes that are named like a benchmark’s folders', async () => {
    await using folder = await tempFolder();
    for (const file of ['query/a.png', 'meta/a.png', 'list_train.txt']) await folder.write(file, '');
    expect(kindOfFolder(folder.path)).toBe('folder');
  });

  it('detects shards by extension, and TensorFlow’s by their numbering', async () => {
    await using folder = await tempFolder();
    await folder.write('tars/data-000000.tar', '');
    await folder.write('tars/README', '');
    await folder.write('records/train-00000-of-00002', '');
    expect(['tars', 'records'].map((name) => kindOfFolder(join(folder.path, name)))).toEqual([
      'webdataset',
      'tfrecord',
    ]);
    await mkdir(join(folder.path, 'tars/cat'));
    expect(kindOfFolder(join(folder.path, 'tars'))).toBe('folder');
    expect(['a.tar.gz', 'a.tfrecord-00001-of-00002', 'a.txt'].map(kindOfFile)).toEqual([
      'webdataset',
      'tfrecord',
      null,
    ]);
  });

  it('detects CUHK03’s image folder by the split file beside it', async () => {
    await using folder = await tempFolder();
    await folder.write('images_labeled/1_001_1_01.png', '');
    expect(kindOfFolder(join(folder.path, 'images_labeled'))).toBe('folder');
    await folder.write('cuhk03_new_protocol_config_labeled.mat', '');
    expect(kindOfFolder(join(folder.path, 'images_labeled'))).toBe('cuhk03');
    await expect(openDataset(folder.path)).rejects.toThrow(
      failure('CIRCLET_DATA_FORMAT', 'images_labeled', 'images_detected'),
    );
  });
});
