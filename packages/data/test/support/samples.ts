import { readFileSync } from 'node:fs';
import { tar } from '@circlet/testing/tar';
import { insightFace } from '../../src/formats/synthetic/write-record-io.ts';
import type { DatasetKind } from '../../src/index.ts';
import { FACE_TEMPLATE } from '../../src/transforms/align/align-face.ts';
import { flatGrey } from './images.ts';
import { exampleOf, feature, record } from './tf-record.ts';

type Files = Readonly<Record<string, string | Uint8Array>>;

/** This is a small data set in its published layout. */
export interface Sample {
  readonly kind: DatasetKind;
  /** The reader opens every one of these files. */
  readonly files: Files;
  /** This is the path to open. The default is the folder. */
  readonly path?: string;
}

const mats = JSON.parse(readFileSync(new URL('../golden/mat.json', import.meta.url), 'utf8')) as Record<string, string>;
const mat = (name: string): Buffer => Buffer.from(mats[name] ?? '', 'base64');
const images = (...names: readonly string[]): Files => Object.fromEntries(names.map((name) => [name, flatGrey(1)]));
const faces = insightFace([[flatGrey(1)], [flatGrey(2)]]);
const shard = tar([
  { name: 'a.cls', data: '1' },
  { name: 'a.pgm', data: flatGrey(1) },
]);
const tfRecord = record(exampleOf(flatGrey(1), feature('label', 3, Buffer.from([0x0a, 1, 7]))));
const rowsOf = (name: string) => [[`images_detected/${name}`, 0, 0]];
const cuhk03 = ['1_001_1_01.png', '1_001_2_06.png', '1_002_1_01.png', '1_002_2_06.png'];

/** Returns CFP with two people. Each fold has a same pair and a different one. */
export function cfpFiles(protocol: 'FP' | 'FF'): Files {
  const numbered = (list: string, ...names: readonly string[]): Files => ({
    [`Protocol/Pair_list_${list}.txt`]: names.map((name, at) => `${at + 1} ../Data/Images/${name}\n`).join(''),
    ...images(...names.map((name) => `Data/Images/${name}`)),
  });
  const folds = Array.from({ length: 10 }, (_, at) => `Protocol/Split/${protocol}/${String(at + 1).padStart(2, '0')}`);
  return {
    ...numbered('F', '001/frontal/01.jpg', '001/frontal/02.jpg', '002/frontal/01.jpg'),
    ...(protocol === 'FP' && numbered('P', '001/profile/01.jpg', '002/profile/01.jpg')),
    ...Object.fromEntries(folds.map((fold) => [`${fold}/same.txt`, '2,1\n'])),
    ...Object.fromEntries(folds.map((fold) => [`${fold}/diff.txt`, '3,1\n'])),
  };
}

/** Every kind that has more than one file, and the ways to name it. */
export const SAMPLES: readonly Sample[] = [
  { kind: 'folder', files: images('a/1.pgm', 'a/b/2.pgm') },
  { kind: 'recordio', files: { 'train.rec': faces.rec, 'train.idx': faces.idx, property: '2,4,4\n' } },
  { kind: 'recordio', files: { 'train.idx': faces.idx, 'train.rec': faces.rec }, path: 'train.rec' },
  { kind: 'lst', files: { 'set.lst': '0\t3\ta/1.pgm\n', ...images('a/1.pgm') }, path: 'set.lst' },
  {
    kind: 'market1501',
    files: images(
      'bounding_box_train/0002_c1s1_1_03.jpg',
      'query/0001_c1s1_1_0.jpg',
      'bounding_box_test/0001_c2s1_1_0.jpg',
    ),
  },
  {
    kind: 'msmt17',
    files: {
      'list_train.txt': '0000/0000_000_01_0.jpg 0\n',
      'list_val.txt': '0000/0000_001_02_0.jpg 0\n',
      'list_query.txt': '0000/0000_000_15_0.jpg 0\n',
      'list_gallery.txt': '0000/0000_001_04_0.jpg 0\n',
      ...images('train/0000/0000_000_01_0.jpg', 'train/0000/0000_001_02_0.jpg'),
      ...images('test/0000/0000_000_15_0.jpg', 'test/0000/0000_001_04_0.jpg'),
    },
  },
  {
    kind: 'cuhk03',
    files: {
      'cuhk03_new_protocol_config_labeled.mat': mat('cuhk03'),
      ...images(...cuhk03.map((name) => `images_labeled/${name}`)),
    },
    path: 'images_labeled',
  },
  {
    kind: 'cuhk03',
    files: {
      'splits_new_detected.json': JSON.stringify([
        { train: rowsOf('1_001_1_01.png'), query: rowsOf('1_002_1_01.png'), gallery: rowsOf('1_002_2_06.png') },
      ]),
      ...images(...['1_001_1_01.png', '1_002_1_01.png', '1_002_2_06.png'].map((name) => `images_detected/${name}`)),
    },
    path: 'splits_new_detected.json',
  },
  {
    kind: 'cub',
    files: { 'images.txt': '1 001.A/a.jpg\n', 'image_class_labels.txt': '1 1\n', ...images('images/001.A/a.jpg') },
  },
  {
    kind: 'cars196',
    files: { 'cars_annos.mat': mat('cars'), ...images(...['1', '2', '3', '4'].map((i) => `car_ims/00000${i}.jpg`)) },
  },
  {
    kind: 'sop',
    files: { 'Ebay_train.txt': '1 1 1 a/1.JPG\n', 'Ebay_test.txt': '2 2 1 a/2.JPG\n', ...images('a/1.JPG', 'a/2.JPG') },
  },
  {
    kind: 'in-shop',
    files: {
      'Eval/list_eval_partition.txt': '1\nimage_name item_id evaluation_status\nimg/a.jpg id_1 train\n',
      ...images('Img/img/a.jpg'),
    },
  },
  { kind: 'cfp-fp', files: cfpFiles('FP') },
  { kind: 'cfp-ff', files: cfpFiles('FF') },
  {
    kind: 'ijb',
    files: {
      'meta/ijbc_name_5pts_score.txt': `1.pgm ${FACE_TEMPLATE.join(' ')} 0.9\n`,
      'meta/ijbc_face_tid_mid.txt': '1.pgm 1 1\n',
      'meta/ijbc_template_pair_label.txt': '1 1 1\n',
      ...images('loose_crop/1.pgm'),
    },
  },
  {
    kind: 'megaface',
    files: {
      facescrub_lst: 'A/1.png\n',
      megaface_lst: '1/2/3.jpg\n',
      'facescrub_noises.txt': '# none\n',
      ...images('facescrub_images/A/1.png', 'megaface_images/1/2/3.jpg'),
    },
  },
  { kind: 'webdataset', files: { 's-0.tar': shard, 's-1.tar': shard } },
  { kind: 'webdataset', files: { 's-0.tar': shard, 's-1.tar': shard }, path: 's-{0..1}.tar' },
  { kind: 'tfrecord', files: { 'a.tfrecord': tfRecord } },
];
