import { readFileSync } from 'node:fs';
import { createHash } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import { failure, naming } from '../../../vitest.matchers.ts';
import {
  alignFace,
  FACE_TEMPLATE,
  faceTemplate,
  fiveOf68,
  openDataset,
  type Pixels,
  readIdentification,
  readIjbImages,
  readTemplatePairs,
  resample,
  type ResampleFilter,
  similarityTransform,
} from '../src/index.ts';
import { decodePixels } from '../src/image/decode.ts';
import { imageReader } from '../src/image/read-image.ts';
import { tempFolder } from './support/files.ts';
import { flatGrey } from './support/images.ts';

const LANDMARKS = [46.06, 62.026, 87.785, 60.323, 68.851, 77.656, 52.162, 99.875, 86.45, 98.648];

const PROFILE = [58.2, 61.5, 52.4, 60.1, 31.7, 78.3, 60.9, 101.2, 55.8, 100.4];

const FACE_LANDMARKS = [82, 58, 132, 85, 94, 93, 60, 117, 104, 141];

/** Skin that darkens to the right, with a fine pattern and a dark spot of 10 pixels around each landmark. */
const FACE: Pixels = {
  height: 200,
  width: 180,
  channels: 3,
  values: Uint8Array.from({ length: 200 * 180 * 3 }, (_, i) => {
    const [x, y, channel] = [Math.floor(i / 3) % 180, Math.floor(i / 540), i % 3];
    let value = 210 - 30 * channel - Math.floor(x / 4) - ((x * y + 7 * channel) % 16);
    for (let p = 0; p < 10; p += 2) {
      const [dx, dy] = [x - (FACE_LANDMARKS[p] as number), y - (FACE_LANDMARKS[p + 1] as number)];
      value -= Math.max(0, 100 - dx * dx - dy * dy);
    }
    return value;
  }),
};

describe('alignment by five landmarks', () => {
  // SimilarityTransform.estimate of scikit-image 0.26.0. In the profile the right eye and corner of the mouth lie left of the left ones.
  it.each([
    ['a face', LANDMARKS, [0.95337175, 0.04424357, -5.52606117, -7.10842451]],
    ['a profile', PROFILE, [0.67528769, 0.07276363, 26.88917726, 13.90602186]],
  ])('equals the SVD form of Umeyama on %s', (_, landmarks, expected) => {
    const { a, b, tx, ty } = similarityTransform(landmarks, FACE_TEMPLATE);
    [a, b, tx, ty].forEach((found, i) => expect(found).toBeCloseTo(expected[i] as number, 8));
  });

  it('recovers any similarity transform from the transformed points', () => {
    for (const [a, b, tx, ty] of [
      [1, 0, 0, 0],
      [0.3, -2, 40, -7],
      [-1, 0, 5, 5],
      [0, 1, 0, 100],
    ] as const) {
      const moved = FACE_TEMPLATE.map((_, i) => {
        const [x, y] = [FACE_TEMPLATE[i & ~1] as number, FACE_TEMPLATE[i | 1] as number];
        return i % 2 === 0 ? a * x - b * y + tx : b * x + a * y + ty;
      });
      const found = similarityTransform(FACE_TEMPLATE, moved);
      expect([found.a, found.b, found.tx, found.ty].map((value) => Math.round(value * 1e6) / 1e6 + 0)).toEqual([
        a,
        b,
        tx,
        ty,
      ]);
    }
  });

  it('rejects landmarks that coincide or are not finite', () => {
    expect(() => similarityTransform(new Array<number>(10).fill(3), FACE_TEMPLATE)).toThrow(
      failure({ name: 'Error' }, 'landmarks'),
    );
    expect(() => similarityTransform([...FACE_TEMPLATE.slice(0, 9), NaN], FACE_TEMPLATE)).toThrow(
      failure({ name: 'Error' }, 5),
    );
    expect(() => similarityTransform([1, 2], FACE_TEMPLATE)).toThrow(failure({ name: 'Error' }, 5, 1));
  });

  it('has templates for other sizes, and five landmarks of 68', () => {
    expect(faceTemplate(224, 224)[0]).toBeCloseTo(76.5892);
    expect(faceTemplate(112, 96)[0]).toBeCloseTo(30.2946);
    expect(faceTemplate(256, 256).slice(0, 2)).toEqual([38.2946 * 2 + 16, 51.6963 * 2]);
    expect(() => faceTemplate(100, 100)).toThrow(RangeError);
    const points = Array.from({ length: 136 }, (_, i) => i);
    expect(fiveOf68(points)).toEqual([75, 76, 87, 88, 60, 61, 96, 97, 108, 109]);
  });

  // aligned-face.png is cv2.warpAffine(FACE, M, (112, 112)) of opencv-python-headless 5.1.0, M by Umeyama's SVD in NumPy.
  it('matches OpenCV bit for bit on a face that is rotated by 26° and scaled by 1.6', async () => {
    const { height, width, values } = await decodePixels(
      readFileSync(new URL('golden/aligned-face.png', import.meta.url)),
    );
    const aligned = alignFace(FACE, FACE_LANDMARKS);
    expect([aligned.height, aligned.width]).toEqual([height, width]);
    expect(Buffer.compare(aligned.values, values)).toBe(0);
  });

  it('keeps an aligned image, undoes an integer shift, and fills the outside with black', () => {
    const values = Uint8Array.from({ length: 112 * 112 }, (_, i) => (i * 37) % 251);
    const image: Pixels = { height: 112, width: 112, channels: 1, values };
    expect(alignFace(image, FACE_TEMPLATE).values).toEqual(values);
    const moved = alignFace(
      image,
      FACE_TEMPLATE.map((value, i) => value + (i % 2 === 0 ? 3 : -2)),
    );
    expect(moved.values[5 * 112 + 7]).toBe(values[3 * 112 + 10]);
    expect(moved.values[0]).toBe(0);
    // Half a pixel to the right: the mean of two neighbours.
    const half = alignFace(
      image,
      FACE_TEMPLATE.map((value, i) => value + (i % 2 === 0 ? 0.5 : 0)),
    );
    expect(half.values[1000]).toBe(Math.round(((values[1000] as number) + (values[1001] as number)) / 2));
  });
});

describe('resampling', () => {
  const { cases } = JSON.parse(readFileSync(new URL('golden/pil-resize.json', import.meta.url), 'utf8')) as {
    cases: {
      from: [number, number, 1 | 3];
      to: [number, number];
      filter: ResampleFilter;
      sha256: string;
      front: number[];
    }[];
  };
  it.each(cases)('matches PIL bit for bit: $from to $to, $filter', ({ from, to, filter, sha256, front }) => {
    const [height, width, channels] = from;
    const values = Uint8Array.from(
      { length: height * width * channels },
      (_, i) => (i * 73 + Math.floor(i / 5) * 31) % 256,
    );
    const resized = resample({ height, width, channels, values }, ...to, filter);
    expect([...resized.values.subarray(0, 8)]).toEqual(front);
    expect(createHash('sha256').update(resized.values).digest('hex')).toBe(sha256);
  });

  it('is used by decoding for PIL kernels, with cover and fill', async () => {
    await using folder = await tempFolder();
    const path = await folder.write(
      'a/1.pgm',
      Buffer.concat([Buffer.from('P5 8 4 255\n'), Buffer.from(Array.from({ length: 32 }, (_, i) => 8 * i))]),
    );
    const location = { kind: 'file', path } as const;
    using fill = imageReader({ kernel: 'pil-bilinear' });
    using cover = imageReader({ kernel: 'pil-bilinear', fit: 'cover' });
    const image: Pixels = {
      height: 4,
      width: 8,
      channels: 1,
      values: Uint8Array.from({ length: 32 }, (_, i) => 8 * i),
    };
    const shape = { height: 2, width: 2, channels: 1 } as const;
    expect(await fill.read(location, shape)).toEqual(resample(image, 2, 2, 'bilinear').values);
    const whole = resample(image, 2, 4, 'bilinear').values;
    expect([...(await cover.read(location, shape))]).toEqual([whole[1], whole[2], whole[5], whole[6]]);
  });
});

describe('IJB', () => {
  const points = FACE_TEMPLATE.join(' ');
  const files = {
    'meta/ijbc_name_5pts_score.txt': `1.pgm ${points} 0.999\n2.pgm ${points} 0.5\n1.pgm ${points} 0.25\n`,
    'meta/ijbc_face_tid_mid.txt': '1.pgm 1 69544\n2.pgm 1 69544\n1.pgm 7 3\n',
    'meta/ijbc_template_pair_label.txt': '1 7 0\n1 1 1\n',
    'meta/ijbc_1N_gallery_G1.csv': 'TEMPLATE_ID,SUBJECT_ID,FILENAME\n1,5,x.jpg\n1,5,y.jpg\n',
    'meta/ijbc_1N_gallery_G2.csv': 'TEMPLATE_ID,SUBJECT_ID\n7, 6\n',
    'meta/ijbc_1N_probe_mixed.csv': 'TEMPLATE_ID,SUBJECT_ID\n1,5\n',
  };

  /** The same lists as IJB-B calls them. */
  const ofIjbB = Object.fromEntries(
    Object.entries(files).map(([name, text]) => [name.replace('ijbc', 'ijbb').replace(/G(?=\d\.csv)/, 'S'), text]),
  );

  it.each([
    ['IJB-B', ofIjbB],
    ['IJB-C', files],
  ])(
    '%s: reads images, landmarks, templates, media, pairs and subjects, and aligns what it decodes',
    async (_, lists) => {
      await using folder = await tempFolder();
      for (const [name, text] of Object.entries(lists)) await folder.write(name, text);
      const grey = Buffer.concat([Buffer.from('P5 112 112 255\n'), Buffer.alloc(112 * 112, 99)]);
      await folder.write('loose_crop/1.pgm', grey);
      await folder.write('loose_crop/2.pgm', grey);
      const images = await readIjbImages(folder.path);
      expect([images.names, [...images.scores], [...images.templates], [...images.media]]).toEqual([
        ['1.pgm', '2.pgm', '1.pgm'],
        [0.999, 0.5, 0.25],
        [1, 1, 7],
        [69544, 69544, 3],
      ]);
      expect(await readTemplatePairs(folder.path)).toEqual({
        first: Int32Array.of(1, 1),
        second: Int32Array.of(7, 1),
        same: Uint8Array.of(0, 1),
        notes: [naming(/ijb[bc]_template_pair_label\.txt/, 2)],
      });
      expect(await readIdentification(folder.path)).toEqual({
        gallery: { templates: Int32Array.of(1, 7), subjects: Int32Array.of(5, 6) },
        probes: { templates: Int32Array.of(1), subjects: Int32Array.of(5) },
      });
      const dataset = await openDataset(folder.path);
      expect(dataset.classes).toEqual(['1', '7']);
      expect(dataset.items.map(({ id }) => id)).toEqual(['1.pgm#0', '2.pgm#1', '1.pgm#2']);
      using reader = imageReader({});
      const pixels = await reader.read(dataset.locate(1), { height: 112, width: 112, channels: 1 });
      expect(new Set(pixels)).toEqual(new Set([99]));
    },
  );

  it.each([
    [
      'too few numbers',
      { 'meta/ijbc_name_5pts_score.txt': '1.pgm 1 2 3\n' },
      failure('CIRCLET_DATA_FORMAT', 'ijbc_name_5pts_score.txt', 'line 1', '1.pgm 1 2 3'),
    ],
    [
      'lists of two lengths',
      { 'meta/ijbc_face_tid_mid.txt': '1.pgm 1 1\n' },
      failure('CIRCLET_DATA_FORMAT', 'ijbc_face_tid_mid.txt', 1, 3),
    ],
    [
      'a template that is no number',
      { 'meta/ijbc_face_tid_mid.txt': '1.pgm x 1\n' },
      failure('CIRCLET_DATA_FORMAT', 'line 1', '1.pgm x 1'),
    ],
    ['no list', { 'meta/ijbc_name_5pts_score.txt': '' }, failure('CIRCLET_DATA_FORMAT', 3, 0)],
  ])('refuses %s', async (_, changed, expected) => {
    await using folder = await tempFolder();
    for (const [name, text] of Object.entries({ ...files, ...changed })) await folder.write(name, text);
    await folder.write('loose_crop/1.pgm', '');
    await expect(openDataset(folder.path)).rejects.toThrow(expected);
  });
});

describe('MegaFace', () => {
  it('reads the lists, and skips the images in the noise lists', async () => {
    await using folder = await tempFolder();
    const probes = ['Adam_Brody/Adam_Brody_1.png', 'Adam_Brody/Adam_Brody_2.png'];
    const distractors = ['1000/22@N0/1.jpg', '1000/22@N0/2.jpg'];
    for (const path of probes) await folder.write(`facescrub_images/${path}`, flatGrey(1));
    for (const path of distractors) await folder.write(`megaface_images/${path}`, flatGrey(1));
    await folder.write('facescrub_lst', `${probes.join('\n')}\n`);
    await folder.write('megaface_lst', `${distractors.join('\n')}\n`);
    await folder.write('facescrub_noises.txt', '# a remark\nAdam_Brody_2.png\n');
    await folder.write('megaface_noises.txt', '1000/22@N0/1.jpg\n3\tother/x/y.jpg\n');
    const dataset = await openDataset(folder.path);
    const expected = [
      ['facescrub_images/Adam_Brody/Adam_Brody_1.png', 'query'],
      ['megaface_images/1000/22@N0/2.jpg', 'gallery'],
    ];
    expect(dataset.items.map(({ id, part }) => [id, part])).toEqual(expected);
    expect(dataset.classes).toEqual(['facescrub/Adam_Brody', 'megaface/1000/22@N0']);
    await folder.write('megaface_lst', distractors.map((path) => `megaface_images/${path}\n`).join(''));
    expect((await openDataset(folder.path)).items.map(({ id, part }) => [id, part])).toEqual(expected);
    await folder.write('megaface_lst', 'x.jpg\n');
    await expect(openDataset(folder.path)).rejects.toThrow(failure('CIRCLET_DATA_FORMAT', 'line 1', 2, 'x.jpg'));
  });
});
