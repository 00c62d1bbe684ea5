import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { DataError, type DatasetKind, readIdentification, readTemplatePairs } from '@circlet/data';
import { mutateBytes } from '../byte-mutations.ts';
import type { FuzzedParser } from '../fuzzed-parser.ts';
import { joinParts, splitParts } from '../parts.ts';
import type { Random } from '../../random.ts';
import { mutateTree, printTree, treeOf } from '../value-tree.ts';
import { readSet, SET_LIMITS } from './data-file.ts';

interface ListedSet {
  readonly kind: DatasetKind;
  /** The path to open, relative to the data set's folder. */
  readonly path?: string;
  /** The text of each list file, by file name. */
  readonly lists: Readonly<Record<string, string>>;
  readonly images: readonly string[];
  /** Reads the lists that only evaluation uses. */
  readonly score?: (root: string) => Promise<unknown>;
}

const POINTS = '38.29 51.69 73.53 51.5 56.02 71.73 41.54 92.36 70.72 92.2';
const SUBJECTS = 'TEMPLATE_ID,SUBJECT_ID,FILENAME\n1,7,img/1.jpg\n2,8,img/2.jpg\n';
const SPLITS = 'splits_new_labeled.json';

/** Each sample set has two or three images, listed in its publisher's format. */
const SETS: readonly ListedSet[] = [
  {
    kind: 'lst',
    path: 'a.lst',
    lists: { 'a.lst': '0\t3\ta/1.pgm\n1\t4.000\ta/2.pgm\n' },
    images: ['a/1.pgm', 'a/2.pgm'],
  },
  {
    kind: 'sop',
    lists: {
      'Ebay_train.txt': 'image_id class_id super_class_id path\n1 1 1 a/1.pgm\n2 1 1 a/2.pgm\n',
      'Ebay_test.txt': 'image_id class_id super_class_id path\n3 2 1 b/3.pgm\n',
    },
    images: ['a/1.pgm', 'a/2.pgm', 'b/3.pgm'],
  },
  {
    kind: 'in-shop',
    lists: {
      'list_eval_partition.txt':
        '3\nimage_name item_id evaluation_status\nimg/1.pgm id_1 train\nimg/2.pgm id_2 query\nimg/3.pgm id_2 gallery\n',
    },
    images: ['img/1.pgm', 'img/2.pgm', 'img/3.pgm'],
  },
  {
    kind: 'cub',
    lists: { 'images.txt': '1 a/1.pgm\n2 b/2.pgm\n', 'image_class_labels.txt': '1 1\n2 101\n' },
    images: ['images/a/1.pgm', 'images/b/2.pgm'],
  },
  {
    kind: 'msmt17',
    lists: {
      'list_train.txt': '0/0_0_01_a.pgm 0\n0/0_1_02_a.pgm 0\n',
      'list_val.txt': '0/0_2_01_a.pgm 0\n',
      'list_query.txt': '0/0_0_01_a.pgm 0\n',
      'list_gallery.txt': '0/0_1_02_a.pgm 0\n',
    },
    images: [
      'train/0/0_0_01_a.pgm',
      'train/0/0_1_02_a.pgm',
      'train/0/0_2_01_a.pgm',
      'test/0/0_0_01_a.pgm',
      'test/0/0_1_02_a.pgm',
    ],
  },
  {
    kind: 'megaface',
    lists: {
      facescrub_lst: 'p/1.pgm\nq/2.pgm\n',
      megaface_lst: 'a/b/3.pgm\na/b/4.pgm\n',
      'megaface_noises.txt': '# noise\n1\ta/b/4.pgm\n',
    },
    images: ['p/1.pgm', 'q/2.pgm', 'a/b/3.pgm', 'a/b/4.pgm'],
  },
  {
    kind: 'ijb',
    lists: {
      'meta/ijbb_name_5pts_score.txt': `1.pgm ${POINTS} 0.9\n2.pgm ${POINTS} 0.8\n`,
      'meta/ijbb_face_tid_mid.txt': '1.pgm 1 1\n2.pgm 2 1\n',
      'meta/ijbb_template_pair_label.txt': '1 2 0\n1 1 1\n',
      'meta/ijbb_1N_gallery_S1.csv': SUBJECTS,
      'meta/ijbb_1N_gallery_S2.csv': SUBJECTS,
      'meta/ijbb_1N_probe_mixed.csv': SUBJECTS,
    },
    images: ['loose_crop/1.pgm', 'loose_crop/2.pgm'],
    score: async (root) => [await readTemplatePairs(root), await readIdentification(root)],
  },
  {
    kind: 'cuhk03',
    path: SPLITS,
    lists: {
      [SPLITS]: JSON.stringify([
        {
          train: [['/data/images_labeled/1.pgm', 0, 0]],
          query: [['/data/images_labeled/2.pgm', 1, 0]],
          gallery: [['/data/images_labeled/3.pgm', 1, 1]],
        },
      ]),
    },
    images: ['images_labeled/1.pgm', 'images_labeled/2.pgm', 'images_labeled/3.pgm'],
  },
];

/** Fuzzes the list files of published data sets. An input consists of the index of a sample set and its lists. */
export const imageListParser: FuzzedParser = {
  name: 'image-list',
  reads: 'lists of images, their classes, landmarks, templates and pairs',
  sources: [
    ...[
      'formats/recordio/open-lst',
      'formats/retrieval/open-sop',
      'formats/retrieval/open-in-shop',
      'formats/retrieval/open-cub',
      'formats/reid/open-msmt17',
    ],
    ...[
      'formats/reid/cuhk03-splits',
      'formats/faces/open-megaface',
      'formats/faces/megaface',
      'formats/faces/ijb-lists',
      'formats/faces/open-ijb',
      'formats/listed',
      'core/text-lines',
    ],
  ].map((file) => `/packages/data/dist/${file}.js`),
  inputs: 5_000,
  limits: SET_LIMITS,
  open(place) {
    const write = (set: number, file: string, bytes: Uint8Array): void => {
      const path = join(place, String(set), file);
      mkdirSync(dirname(path), { recursive: true });
      writeFileSync(path, bytes);
    };
    for (const [set, { images }] of SETS.entries()) {
      for (const image of images) write(set, image, Buffer.from(`P5 1 1 255\n${image.at(-5)}`));
    }
    return {
      make: mutateLists,
      isPastHeader: (_input, error) =>
        !(error instanceof Error && /line 1:|nothing is listed|JSON/.test(error.message)),
      async feed(input) {
        const [number = Buffer.of(0), ...lists] = splitParts(input);
        const set = number[0] ?? 0;
        const { kind, path = '.', lists: valid, score } = SETS[set] as ListedSet;
        Object.keys(valid).forEach((name, index) => write(set, name, lists[index] ?? Buffer.alloc(0)));
        await readSet(join(place, String(set), path), kind);
        await score?.(join(place, String(set)));
      },
      isDocumented: (error) => error instanceof DataError,
    };
  },
};

const FIELDS = [
  '',
  '0',
  '-1',
  '1e9',
  '4294967296',
  '../x',
  '/etc/passwd',
  '.',
  '__proto__',
  '\u001b[2J',
  '\u202e',
  '\ud800',
  '#',
  'x'.repeat(5_000),
];

function mutateLists(random: Random): Buffer {
  const set = random.below(SETS.length);
  const texts = Object.values(SETS[set]?.lists ?? {});
  const at = random.below(texts.length);
  if (!random.isTrue(0.1)) texts[at] = mutateList(texts[at] ?? '', random);
  const lists: Buffer[] = texts.map((text) => Buffer.from(text));
  if (random.isTrue(0.1)) lists[at] = mutateBytes(lists[at] as Buffer, random);
  return joinParts([Buffer.of(set), ...lists]);
}

/** Deletes, repeats, moves or replaces one field or line of a list. */
function mutateList(text: string, random: Random): string {
  if (text.startsWith('[')) return printTree(mutateTree(treeOf(JSON.parse(text)), random));
  const lines = text.trimEnd().split('\n');
  const at = random.below(lines.length);
  const line = lines[at] ?? '';
  const fields = line.split(/([\t ,/])/);
  const field = 2 * random.below((fields.length + 1) / 2);
  const changed = random.pick([
    () => lines.toSpliced(at, 1),
    () => lines.toSpliced(at, 0, line),
    () => lines.toSpliced(at, 0, ''),
    () => lines.with(at, `${line}\r`),
    () => lines.with(at, fields.with(field, random.pick(FIELDS)).join('')),
    () => lines.with(at, fields.with(field, random.pick(FIELDS)).join('')),
    () => lines.with(at, fields.toSpliced(field, 2).join('')),
    () => lines.with(at, fields.with(field, random.pick(text.split(/[\t\n ,]/))).join('')),
    () => Array.from({ length: random.below(500) }, () => random.pick(lines)),
  ])();
  return `${changed.join('\n')}${random.isTrue(0.9) ? '\n' : ''}`;
}
