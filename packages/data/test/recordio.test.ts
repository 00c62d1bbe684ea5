import { failure, naming } from '@circlet/testing/matchers';
import { describe, expect, it } from 'vitest';
import { imageRecord as headerOf } from '../src/formats/recordio/image-record.ts';
import { openRecordIO } from '../src/formats/recordio/open-recordio.ts';
import { readRecord } from '../src/formats/recordio/framing.ts';
import { walkRecords } from '../src/formats/recordio/walk.ts';
import { imageRecord, insightFace, recordIo } from '../src/formats/synthetic/write-record-io.ts';
import { imageReader } from '../src/image/read-image.ts';
import { openDataset, type OpenDatasetOptions } from '../src/index.ts';
import { tempFolder } from './support/files.ts';
import { flatGrey } from './support/images.ts';
import { published } from './support/published.ts';

const shape = { height: 4, width: 4, channels: 1 } as const;
const magic = Buffer.from('0a23d7ce', 'hex');
const text = (...parts: (string | Buffer)[]): Buffer => Buffer.concat(parts.map((part) => Buffer.from(part)));

/** Each vector has a record, and the file that dmlc-core writes for it. */
const VECTORS: readonly (readonly [string, Buffer, string])[] = [
  ['empty', text(''), '0a23d7ce00000000'],
  ['abcde', text('abcde'), '0a23d7ce050000006162636465000000'],
  ['record_0', text('record_0'), '0a23d7ce080000007265636f72645f30'],
  ['the magic number alone', magic, '0a23d7ce000000200a23d7ce00000060'],
  ['the magic number twice', text(magic, magic), '0a23d7ce000000200a23d7ce000000400a23d7ce00000060'],
  ['in the middle', text('AAAA', magic, 'BB'), '0a23d7ce04000020414141410a23d7ce0200006042420000'],
  ['unaligned', text('A', magic, 'BBB'), '0a23d7ce08000000410a23d7ce424242'],
];

describe('RecordIO', () => {
  it.each(VECTORS)('reads a record with %s as dmlc-core writes it', async (_, record, hex) => {
    const file = Buffer.from(hex, 'hex');
    expect(recordIo([record]).file.toString('hex')).toBe(hex);
    const read = (offset: number, bytes: number): Buffer => file.subarray(offset, offset + bytes);
    expect((await readRecord(read, 0)).toString('hex')).toBe(record.toString('hex'));
  });

  // struct.pack('IfQQ', flag, label, id, id2) as MXNet's recordio.pack has it, and the labels behind it.
  it.each([
    ['a label', [4], 2574, `00000000000080400e0a0000${'00'.repeat(12)}`],
    ['several labels', [5, 9], 0, `02000000${'00'.repeat(20)}0000a04000001041`],
  ])('reads the header of an image with %s', (_, labels, key, hex) => {
    const bytes = Buffer.from(hex, 'hex');
    expect(imageRecord(labels, key)).toEqual(bytes);
    expect(headerOf(bytes, bytes.length)).toEqual({ label: labels[0], labels, key, headerBytes: bytes.length });
  });

  it('reads an InsightFace training set, skipping class records and record 0, with the images’ labels', async () => {
    await using folder = await tempFolder();
    const { rec, idx } = insightFace([[flatGrey(1), flatGrey(2)], [flatGrey(3)], [flatGrey(4), flatGrey(5)]]);
    await folder.write('faces/train.rec', rec);
    await folder.write('faces/train.idx', idx);
    await folder.write('faces/property', '3,4,4\nshuffled\n');
    const dataset = await openDataset(`${folder.path}/faces`);
    expect(dataset.classes).toEqual(['0', '1', '2']);
    expect(dataset.items.map(({ id, classIndex }) => [id, classIndex])).toEqual([
      ['train.rec#1', 0],
      ['train.rec#2', 0],
      ['train.rec#3', 1],
      ['train.rec#4', 2],
      ['train.rec#5', 2],
    ]);
    expect(dataset.ignored.notAnImage).toBe(4);
    expect(dataset.caveats.join('\n')).not.toMatch(/ranges|property/);
    using reader = imageReader({});
    expect((await reader.read(dataset.locate(4), shape))[0]).toBe(5);
  });

  it('reports class ranges that disagree, and uses the images’ labels', async () => {
    await using folder = await tempFolder();
    const records = [imageRecord([0], 1, flatGrey(1)), imageRecord([1], 2, flatGrey(2)), imageRecord([1, 3], 3)];
    const { file, offsets } = recordIo([...records, imageRecord([3, 4], 0)]);
    await folder.write('x.rec', file);
    await folder.write('x.idx', offsets.map((offset, i) => `${[1, 2, 3, 0][i]}\t${offset}\n`).join(''));
    const { classes, caveats } = await openRecordIO(`${folder.path}/x.rec`);
    expect(classes).toEqual(['0', '1']);
    expect(caveats).toContainEqual(naming('x.rec', 1, 'ranges'));
  });

  it('joins split records, reads label arrays, and needs no index', async () => {
    await using folder = await tempFolder();
    // The image's pixels hold the magic number at a multiple of four of the record: 24 + 4·1 header, 11 of the PGM.
    const image = Buffer.concat([Buffer.from('P5 5 4 255\n\0'), magic, Buffer.alloc(3, 9), Buffer.alloc(12, 7)]);
    const { file } = recordIo([imageRecord([3, 0.5], 1, image), imageRecord([12], 2, flatGrey(8))]);
    expect(file.readUInt32LE(4) >>> 29).toBe(1);
    const path = await folder.write('two.rec', file);
    const dataset = await openRecordIO(path);
    expect(dataset.classes).toEqual(['03', '12']);
    using reader = imageReader({});
    const pixels = await reader.read(dataset.locate(0), { height: 4, width: 5, channels: 1 });
    expect([...pixels.subarray(0, 6)]).toEqual([0, ...magic, 9]);
    expect(dataset.items.at(1)?.id).toBe(`two.rec@${file.length - 8 - 24 - 28}`);
  });

  describe('in a folder with several .rec files', () => {
    /** Every file has the labels 0 and 1. */
    async function open(names: readonly string[], options: OpenDatasetOptions = {}) {
      await using folder = await tempFolder();
      const { file } = recordIo([0, 1].map((label) => imageRecord([label], label + 1, flatGrey(label))));
      for (const name of names) await folder.write(name, file);
      const { items, caveats } = await openDataset(folder.path, options);
      return { numImages: items.length, caveats };
    }

    it('reads only train.rec, and names the others', async () => {
      expect(await open(['train.rec', 'val.rec'])).toEqual({ numImages: 2, caveats: [naming('val.rec', '--data')] });
    });

    it('reads shards as one set on request, and says that they share labels', async () => {
      expect(await open(['part1.rec', 'part02.rec'], { kind: 'recordio' })).toEqual({
        numImages: 4,
        caveats: [naming(2, 'labels', '--data')],
      });
    });

    it('merges them for a stored run', async () => {
      expect((await open(['train.rec', 'val.rec'], { readerVersion: 3 })).numImages).toBe(4);
    });
  });

  it('reads an unsorted index, and one with gaps', async () => {
    await using folder = await tempFolder();
    const { file, offsets } = recordIo([1, 2, 3].map((key) => imageRecord([key], key, flatGrey(key))));
    await folder.write('x.rec', file);
    await folder.write('x.idx', `30\t${offsets[2]}\r\n10\t${offsets[0]}\r\n`);
    const dataset = await openRecordIO(`${folder.path}/x.rec`);
    expect(dataset.items.map(({ id }) => id)).toEqual(['x.rec#10', 'x.rec#30']);
    expect(dataset.caveats).toContainEqual(naming(1, 'index'));
  });

  const whole = recordIo([imageRecord([1], 1, flatGrey(1)), imageRecord([2], 2, flatGrey(2))]).file;
  const changed = (at: number, ...bytes: number[]): Buffer => {
    const copy = Buffer.from(whole);
    bytes.forEach((byte, i) => (copy[at + i] = byte));
    return copy;
  };
  it.each([
    ['cut within a header', whole.subarray(0, whole.length - 54), failure('CIRCLET_DATA_FORMAT', 60, 'header')],
    ['cut within data', whole.subarray(0, whole.length - 8), failure('CIRCLET_DATA_FORMAT', 60, 51)],
    ['another magic number', changed(0, 1), failure('CIRCLET_DATA_FORMAT', 0, 'ced7230a', 'ced72301')],
    ['an unknown flag', changed(7, 0xa0), failure('CIRCLET_DATA_FORMAT', 'flag', 5)],
    ['a last part alone', changed(7, 0x60), failure('CIRCLET_DATA_FORMAT', 0)],
    ['a first part twice', changed(7, 0x20), failure('CIRCLET_DATA_FORMAT', 60)],
    ['labels that do not fit', changed(8, 0xff, 0xff), failure('CIRCLET_DATA_FORMAT', 65_535)],
    ['a label that is no class', changed(12, 0, 0, 0xc0, 0x7f), failure('CIRCLET_DATA_FORMAT', 'NaN')],
    ['nothing', Buffer.alloc(0), failure('CIRCLET_DATA_NO_IMAGES')],
  ])('rejects %s with a clear error', async (_, file, expected) => {
    await using folder = await tempFolder();
    const path = await folder.write('x.rec', file);
    await expect(openRecordIO(path)).rejects.toThrow(expected);
  });

  it.each([
    ['words', 'a\tb\n', failure('CIRCLET_DATA_FORMAT', 'line 1')],
    ['an offset between records', '1\t4\n', failure('CIRCLET_DATA_FORMAT', 4)],
    ['an offset beyond the end', `1\t0\n2\t60\n3\t9999\n`, failure('CIRCLET_DATA_FORMAT', 9999)],
  ])('refuses an index of %s', async (_, idx, expected) => {
    await using folder = await tempFolder();
    await folder.write('x.rec', whole);
    await folder.write('x.idx', idx);
    await expect(openRecordIO(`${folder.path}/x.rec`)).rejects.toThrow(expected);
  });

  it('reads an im2rec list with spaces around its tabs', async () => {
    await using folder = await tempFolder();
    await folder.write('b/1.pgm', flatGrey(1));
    await folder.write('a/2.pgm', flatGrey(2));
    await folder.write('set.lst', '7\t 10.000000 \tb/1.pgm\n3\t2\t0.5\ta/2.pgm\n');
    const dataset = await openDataset(`${folder.path}/set.lst`);
    expect(dataset.classes).toEqual(['2', '10']);
    expect(dataset.items.map(({ id, classIndex }) => [id, classIndex])).toEqual([
      ['b/1.pgm', 1],
      ['a/2.pgm', 0],
    ]);
  });

  it.each([
    ['too few fields', '7\t1\n', failure('CIRCLET_DATA_FORMAT', 'line 1')],
    [
      'a path out of its folder',
      '7\t1\t../../etc/passwd\n',
      failure({ code: 'CIRCLET_DATA_FORMAT', fault: 'outside-folder' }, '../../etc/passwd'),
    ],
    [
      'a file that is not there',
      '7\t1\tx.png\n',
      failure({ code: 'CIRCLET_DATA_FORMAT', fault: 'missing-file' }, 'x.png'),
    ],
    ['a name twice', '1\t1\tset.lst\n2\t1\tset.lst\n', /names set.lst twice/],
  ])('refuses a list with %s', async (_, list, expected) => {
    await using folder = await tempFolder();
    await expect(openDataset(await folder.write('set.lst', list))).rejects.toThrow(expected);
  });
});

describe('the sample of dmlc-core', () => {
  it('has ten records with ids 1 to 10 and labels 1 and 0 in turn', async () => {
    await using folder = await tempFolder();
    const file = published('dmlc_sample.rec');
    const golden = await folder.write('sample.rec', file);
    const records = [];
    for await (const walked of walkRecords(golden)) records.push(...walked);
    expect(records.map(({ key }) => key)).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 9, 10]);
    expect(records.map(({ label }) => label)).toEqual([1, 0, 1, 0, 1, 0, 1, 0, 1, 0]);
    expect(records.every(({ imageBytes }) => imageBytes > 0)).toBe(true);
    const read = (offset: number, bytes: number): Buffer => file.subarray(offset, offset + bytes);
    const contents = await Promise.all(records.map(({ offset }) => readRecord(read, offset)));
    expect(Buffer.concat(contents).length).toBeLessThan(532);
    expect((await openDataset(golden)).items).toHaveLength(10);
  });
});
