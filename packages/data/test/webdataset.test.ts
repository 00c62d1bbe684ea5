import { join } from 'node:path';
import { failure } from '@circlet/testing/matchers';
import { tar, tarHeader } from '@circlet/testing/tar';
import { describe, expect, it } from 'vitest';
import { openWindow } from '../src/core/window.ts';
import { tarMembers } from '../src/formats/webdataset/tar.ts';
import { imageReader } from '../src/image/read-image.ts';
import { openDataset } from '../src/index.ts';
import { tempFolder } from './support/files.ts';
import { flatGrey } from './support/images.ts';
import { published } from './support/published.ts';

const shape = { height: 4, width: 4, channels: 1 } as const;
const sample = (key: string, label: string, value: number) => [
  { name: `${key}.cls`, data: label },
  { name: `${key}.pgm`, data: flatGrey(value) },
];

describe('WebDataset shards', () => {
  it('reads shards from a brace range or a folder, and sorts classes numerically', async () => {
    await using folder = await tempFolder();
    await folder.write(
      's/d-008.tar',
      tar([{ name: 'x/', type: '5' }, ...sample('x/a', '10', 1), ...sample('x/b', '9', 2)]),
    );
    await folder.write('s/d-009.tar', tar([...sample('c', '09', 3), { name: '__index__.txt' }, { name: 'readme' }]));
    const byRange = await openDataset(join(folder.path, 's/d-{008..009}.tar'));
    const byFolder = await openDataset(join(folder.path, 's'), { kind: 'webdataset' });
    for (const dataset of [byRange, byFolder]) {
      expect(dataset.classes).toEqual(['09', '10']);
      expect(dataset.items.map(({ id, classIndex }) => `${id} ${classIndex}`)).toEqual([
        'd-008.tar/x/a 1',
        'd-008.tar/x/b 0',
        'd-009.tar/c 0',
      ]);
    }
    expect(byRange.fingerprint).toBe(byFolder.fingerprint);
    using reader = imageReader({});
    expect((await reader.read(byRange.locate(2), shape))[0]).toBe(3);
  });

  it('takes labels from json, ignores the case of fields, and splits names at the first dot', async () => {
    await using folder = await tempFolder();
    const shard = tar([
      { name: 'a.b/k.PGM', data: flatGrey(1) },
      { name: 'a.b/k.seg.png', data: 'a mask' },
      { name: 'a.b/k.json', data: '{"label":"cat"}' },
    ]);
    const dataset = await openDataset(await folder.write('x.tar', shard));
    expect(dataset.classes).toEqual(['cat']);
    expect([...dataset.items].map(({ id }) => id)).toEqual(['x.tar/a.b/k']);
  });

  it('reads GNU and pax long names, pax sizes and base-256 sizes', async () => {
    await using folder = await tempFolder();
    const long = `${'d'.repeat(60)}/${'n'.repeat(60)}`;
    const image = flatGrey(7);
    const pad = (data: Buffer): Buffer => Buffer.concat([data, Buffer.alloc((512 - (data.length % 512)) % 512)]);
    const pax = (text: string): Buffer[] => [
      tarHeader('pax', Buffer.byteLength(text), 'x', 'ustar\x0000'),
      pad(Buffer.from(text)),
    ];
    const line = (text: string): string => {
      // The length of the whole line, its own digits among it.
      const length = [2, 3].map((digits) => digits + text.length + 2).find((n, at) => String(n).length === at + 2);
      return `${length} ${text}\n`;
    };
    const base256 = Buffer.alloc(12);
    base256[0] = 0x80;
    base256.writeUInt32BE(image.length, 8);
    const shard = Buffer.concat([
      tarHeader('././@LongLink', long.length + 5, 'L'), pad(Buffer.from(`${long}.cls\0`)), tarHeader('cut.cls', 1), pad(Buffer.from('0')),
      ...pax(`${line(`path=${long}.pgm`)}`), tarHeader('cut.pgm', base256), pad(image),
      ...pax(line('path=y.pgm') + line(`size=${image.length}`)),
      tarHeader('z', 0), pad(image),
      tarHeader('y.cls', 1), pad(Buffer.from('1')), Buffer.alloc(1024),
    ]); // prettier-ignore
    const path = await folder.write('x.tar', shard);
    await using file = await openWindow(path);
    const members = [];
    for await (const { name, bytes } of tarMembers(file)) members.push([name, bytes]);
    expect(members).toEqual([
      [`${long}.cls`, 1],
      [`${long}.pgm`, image.length],
      ['y.pgm', image.length],
      ['y.cls', 1],
    ]);
    const dataset = await openDataset(path);
    expect(dataset.items).toHaveLength(2);
  });

  const whole = tar(sample('a', '1', 1));
  it.each([
    [
      'no label',
      tar([{ name: 'a.pgm', data: flatGrey(1) }]),
      failure('CIRCLET_DATA_FORMAT', 'sample a', 'cls', 'label', 'identity'),
    ],
    [
      'a field twice',
      tar([...sample('a', '1', 1), { name: 'a.cls', data: '2' }]),
      failure({ code: 'CIRCLET_DATA_FORMAT', cause: expect.any(Error) }, 'sample a', 'cls'),
    ],
    ['json that is none', tar([{ name: 'a.json', data: '{' }]), failure('CIRCLET_DATA_FORMAT', 'a.json', 'JSON')],
    ['no image', tar([{ name: 'a.cls', data: '1' }]), failure('CIRCLET_DATA_NO_IMAGES', 1)],
    ['no end', whole.subarray(0, 2048), failure('CIRCLET_DATA_FORMAT', 2048)],
    ['a header cut off', whole.subarray(0, 1300), failure('CIRCLET_DATA_FORMAT', 1024, 'header')],
    ['data cut off', whole.subarray(0, 1030), failure('CIRCLET_DATA_FORMAT', 1024)],
    [
      'a changed header',
      Buffer.concat([Buffer.from('b'), whole.subarray(1)]),
      failure('CIRCLET_DATA_FORMAT', 0, 'checksum'),
    ],
    ['nothing', Buffer.alloc(0), failure('CIRCLET_DATA_FORMAT', 0)],
  ])('rejects %s with a clear error', async (_, shard, expected) => {
    await using folder = await tempFolder();
    await expect(openDataset(await folder.write('x.tar', shard))).rejects.toThrow(expected);
  });

  it('gives a remedy for compressed shards and empty ranges', async () => {
    await using folder = await tempFolder();
    await folder.write('s/x.tar.gz', '');
    await expect(openDataset(join(folder.path, 's'), { kind: 'webdataset' })).rejects.toThrow(
      failure('CIRCLET_DATA_FORMAT_UNSUPPORTED', '.tar'),
    );
    await expect(openDataset('d-{9..1}.tar')).rejects.toThrow(failure('CIRCLET_DATA_FORMAT', 65_536, -7));
    await expect(openDataset('d-{0..1}.tar')).rejects.toMatchObject({ code: 'CIRCLET_DATA_MISSING' });
  });
});

describe('shards of the WebDataset project', () => {
  it.each([
    ['mpdata.tar', 100, /^\d+\.mp$/],
    ['compressed.tar', 3, /^compressed\/\d+\.txt\.gz$/],
  ])('%s has %i members', async (name, count, pattern) => {
    await using folder = await tempFolder();
    await using file = await openWindow(await folder.write(name, published(name)));
    const names: string[] = [];
    for await (const member of tarMembers(file)) if (member.isFile) names.push(member.name);
    expect(names).toHaveLength(count);
    expect(names.every((member) => pattern.test(member))).toBe(true);
  });
});
