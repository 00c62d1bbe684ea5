import { failure } from '@circlet/testing/matchers';
import { describe, expect, it } from 'vitest';
import { crc32c } from '../src/formats/tfrecord/crc32c.ts';
import { firstValuesOf } from '../src/formats/tfrecord/example.ts';
import { imageReader } from '../src/image/read-image.ts';
import { openDataset } from '../src/index.ts';
import { tempFolder } from './support/files.ts';
import { flatGrey } from './support/images.ts';
import { exampleOf, feature, field, record } from './support/tf-record.ts';

const example = Buffer.from(
  '0a300a0e0a056c6162656c12051a030a01070a0d0a0177120812060a040000003f0a0f0a05696d61676512060a040a02ffd8',
  'hex',
);

describe('TFRecord', () => {
  it('has the checksums of the reference', () => {
    expect(crc32c(Buffer.from('123456789'))).toBe(0xe3069283);
    expect(record(Buffer.alloc(0)).toString('hex')).toBe('000000000000000029039807d8ea82a2');
    expect(record(Buffer.from('abc')).toString('hex')).toBe('0300000000000000b099490e6162636e57f121');
    const whole = record(example);
    expect([whole.subarray(8, 12).toString('hex'), whole.subarray(-4).toString('hex')]).toEqual([
      '241956ec',
      '5792a794',
    ]);
  });

  it('reads features packed or not, in any order', () => {
    const features = firstValuesOf(example);
    expect(features.get('label')).toBe(7);
    expect(features.get('w')).toBeNull();
    const image = features.get('image') as Buffer;
    expect([image.byteOffset - example.byteOffset, image.length]).toEqual([example.length - 2, 2]);
    const unpacked = field(1, feature('label', 3, Buffer.from('08ffffffffffffffffff01', 'hex')));
    expect(firstValuesOf(unpacked).get('label')).toBe(-1);
  });

  it('reads images with numeric or text labels', async () => {
    await using folder = await tempFolder();
    const number = (value: number): Buffer => feature('image/class/label', 3, Buffer.from([0x0a, 1, value]));
    const file = Buffer.concat([record(exampleOf(flatGrey(5), number(12))), record(exampleOf(flatGrey(6), number(3)))]);
    const dataset = await openDataset(await folder.write('x.tfrecord', file));
    expect(dataset.classes).toEqual(['03', '12']);
    using reader = imageReader({});
    expect((await reader.read(dataset.locate(1), { height: 4, width: 4, channels: 1 }))[0]).toBe(6);
    const named = record(exampleOf(flatGrey(5), feature('label', 1, field(1, Buffer.from('cat')))));
    await folder.write('many/a.tfrecord-00000-of-00001', named);
    const many = await openDataset(`${folder.path}/many`, { kind: 'tfrecord' });
    expect([many.classes, many.items.at(0)?.id]).toEqual([['cat'], 'a.tfrecord-00000-of-00001@0']);
  });

  const whole = record(exampleOf(flatGrey(5), feature('label', 3, Buffer.from([0x0a, 1, 1]))));
  const flipped = (at: number): Buffer => {
    const copy = Buffer.from(whole);
    copy[at] = (copy[at] as number) ^ 1;
    return copy;
  };
  it.each([
    ['a changed length', flipped(0), failure({ code: 'CIRCLET_DATA_FORMAT', fault: 'length-checksum' })],
    ['changed data', flipped(20), failure({ code: 'CIRCLET_DATA_FORMAT', fault: 'data-checksum' })],
    ['a cut front', whole.subarray(0, 5), failure({ code: 'CIRCLET_DATA_FORMAT', fault: 'truncated' })],
    ['cut data', whole.subarray(0, 40), failure({ code: 'CIRCLET_DATA_FORMAT', fault: 'truncated' }, 28)],
    [
      'no image',
      record(field(1, feature('label', 3, Buffer.from([0x0a, 1, 1])))),
      failure('CIRCLET_DATA_FORMAT', 'label', 'image/encoded'),
    ],
    ['no label', record(exampleOf(flatGrey(1), Buffer.alloc(0))), failure('CIRCLET_DATA_FORMAT', 'image/class/label')],
    ['no example', record(Buffer.from('ff', 'hex')), failure('CIRCLET_DATA_FORMAT', 'tf.train.Example')],
    ['a compressed file', Buffer.from('1f8b08000000000000000000', 'hex'), failure('CIRCLET_DATA_FORMAT_UNSUPPORTED')],
    ['nothing', Buffer.alloc(0), failure('CIRCLET_DATA_NO_IMAGES')],
  ])('rejects %s with a clear error', async (_, file, expected) => {
    await using folder = await tempFolder();
    await expect(openDataset(await folder.write('x.tfrecord', file))).rejects.toThrow(expected);
  });
});
