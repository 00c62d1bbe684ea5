import { insightFace } from './write-record-io.ts';

/** These are the formats of the data sets that the Circle loss paper trains on. */
export type SyntheticKind = 'recordio' | 'market1501' | 'msmt17' | 'cub' | 'cars196' | 'sop';

/** This gives the numbers of training classes, of held-out (`unseen`) classes, and of images in each class. */
export interface SyntheticSize {
  readonly train: number;
  readonly unseen: number;
  readonly imagesPerClass: number;
}

export interface SyntheticImage {
  readonly height: number;
  readonly width: number;
  /** The training classes are numbered first, and the held-out ones after them. */
  readonly classNumber: number;
  readonly imageNumber: number;
}

type Files = Readonly<Record<string, string | Uint8Array>>;
type Draw = (image: SyntheticImage) => Promise<Uint8Array>;
type Layout = (size: SyntheticSize, draw: Draw) => Promise<Files>;

/**
 * Each layout makes the files of a fake data set that imitates a published one's names, lists and image size.
 * `drawImages` takes [height, width] and a callback that names image `i` of class `c`, and may add it to a list too.
 */
export const LAYOUTS: Readonly<Record<SyntheticKind, Layout>> = {
  /** This is InsightFace's RecordIO with class records. It has no held-out classes. */
  async recordio({ train, imagesPerClass }, draw) {
    const classes = await Promise.all(
      range(train).map((classNumber) =>
        Promise.all(
          range(imagesPerClass).map((imageNumber) => draw({ height: 112, width: 112, classNumber, imageNumber })),
        ),
      ),
    );
    const { rec, idx } = insightFace(classes);
    return { 'train.rec': rec, 'train.idx': idx, property: `${train},112,112\n` };
  },

  /** A held-out person's first image is the query, and its camera differs from those of the gallery images. */
  async market1501(size, draw) {
    return await drawImages(size, draw, [128, 64], (c, i, isTrained) => {
      const folder = isTrained ? 'bounding_box_train' : i === 0 ? 'query' : 'bounding_box_test';
      return `${folder}/${padded(c + 1, 4)}_c${i + 1}s1_${padded(i, 6)}_00.jpg`;
    });
  },

  /** The queries are as in `market1501`, but training and test persons are both numbered from 0. */
  async msmt17(size, draw) {
    const lists = { 'list_train.txt': '', 'list_val.txt': '', 'list_query.txt': '', 'list_gallery.txt': '' };
    const files = await drawImages(size, draw, [128, 64], (c, i, isTrained) => {
      const person = isTrained ? c : c - size.train;
      const name = `${padded(person, 4)}/${padded(person, 4)}_${padded(i, 3)}_${padded(i + 1, 2)}_0303morning_0008_0.jpg`;
      lists[isTrained ? 'list_train.txt' : i === 0 ? 'list_query.txt' : 'list_gallery.txt'] += `${name} ${person}\n`;
      return `${isTrained ? 'train' : 'test'}/${name}`;
    });
    return { ...files, ...lists };
  },

  /** Held-out classes start at 101, as in CUB. */
  async cub(size, draw) {
    const lists = { 'images.txt': '', 'image_class_labels.txt': '' };
    const files = await drawImages(size, draw, [240, 320], (c, i, isTrained) => {
      const label = isTrained ? c + 1 : 101 + c - size.train;
      const name = `${padded(label, 3)}.Bird/Bird_${padded(i + 1, 4)}.jpg`;
      const id = c * size.imagesPerClass + i + 1;
      lists['images.txt'] += `${id} ${name}\n`;
      lists['image_class_labels.txt'] += `${id} ${label}\n`;
      return `images/${name}`;
    });
    return { ...files, ...lists };
  },

  /** Held-out classes start at 99, as in Cars196. */
  async cars196(size, draw) {
    const rows: { readonly relative_im_path: string; readonly class: number }[] = [];
    const files = await drawImages(size, draw, [240, 320], (c, _, isTrained) => {
      const path = `car_ims/${padded(rows.length + 1, 6)}.jpg`;
      rows.push({ relative_im_path: path, class: isTrained ? c + 1 : 99 + c - size.train });
      return path;
    });
    return { ...files, 'cars_annos.mat': structsMat('annotations', rows) };
  },

  async sop(size, draw) {
    const header = 'image_id class_id super_class_id path\n';
    const lists = { 'Ebay_train.txt': header, 'Ebay_test.txt': header };
    const files = await drawImages(size, draw, [240, 320], (c, i, isTrained) => {
      const path = `bicycle_final/${c + 1}_${i}.JPG`;
      const id = c * size.imagesPerClass + i + 1;
      lists[isTrained ? 'Ebay_train.txt' : 'Ebay_test.txt'] += `${id} ${c + 1} 1 ${path}\n`;
      return path;
    });
    return { ...files, ...lists };
  },
};

/** Names and draws all images, class by class. */
async function drawImages(
  { train, unseen, imagesPerClass }: SyntheticSize,
  draw: Draw,
  [height, width]: readonly [number, number],
  nameOf: (classNumber: number, imageNumber: number, isTrained: boolean) => string,
): Promise<Files> {
  const named = range(train + unseen).flatMap((classNumber) =>
    range(imagesPerClass).map((imageNumber) => ({
      name: nameOf(classNumber, imageNumber, classNumber < train),
      image: { height, width, classNumber, imageNumber },
    })),
  );
  return Object.fromEntries(
    await Promise.all(named.map(async ({ name, image }) => [name, await draw(image)] as const)),
  );
}

function range(count: number): number[] {
  return Array.from({ length: count }, (_, i) => i);
}

function padded(value: number, digits: number): string {
  return String(value).padStart(digits, '0');
}

// These are the MAT-file format's codes for element types, and then for array classes.
const [INT8, INT32, UINT32, DOUBLE, MATRIX, UTF8] = [1, 5, 6, 9, 14, 16];
const [STRUCT, CHAR, NUMBERS] = [2, 4, 6];
const FIELD_NAME_BYTES = 32;

/** Encodes a MATLAB 5 file with one variable: a row of structs whose fields are strings or numbers. */
function structsMat(variable: string, rows: readonly Readonly<Record<string, string | number>>[]): Buffer {
  const header = Buffer.alloc(128, ' ');
  header.write('MATLAB 5.0 MAT-file');
  header.writeUInt16LE(0x0100, 124); // This is the format's version.
  header.write('IM', 126); // This marks the file as little-endian.
  const fields = Object.keys(rows[0] ?? {});
  const names = Buffer.concat(fields.map((field) => Buffer.concat([Buffer.from(field)], FIELD_NAME_BYTES)));
  const values = rows.flatMap((row) => fields.map((field) => valueOf(row[field] ?? 0)));
  const parts = [element(INT32, int32(FIELD_NAME_BYTES)), element(INT8, names), ...values];
  return Buffer.concat([header, matrix(variable, STRUCT, rows.length, parts)]);
}

function valueOf(value: string | number): Buffer {
  if (typeof value === 'string') return matrix('', CHAR, value.length, [element(UTF8, Buffer.from(value))]);
  const double = Buffer.alloc(8);
  double.writeDoubleLE(value);
  return matrix('', NUMBERS, 1, [element(DOUBLE, double)]);
}

/** Encodes a MATLAB array: its class, its shape [1, columns], its name and its contents. */
function matrix(name: string, kind: number, columns: number, parts: readonly Buffer[]): Buffer {
  const head = [element(UINT32, int32(kind, 0)), element(INT32, int32(1, columns)), element(INT8, Buffer.from(name))];
  return element(MATRIX, Buffer.concat([...head, ...parts]));
}

/** Encodes an 8-byte tag of type and length, and then the data, padded to a multiple of 8 bytes. */
function element(type: number, data: Buffer): Buffer {
  return Buffer.concat([int32(type, data.length), data], 8 + 8 * Math.ceil(data.length / 8));
}

function int32(...values: readonly number[]): Buffer {
  return Buffer.from(Int32Array.from(values).buffer);
}
