import { existsSync, readFileSync } from 'node:fs';
import { failure, naming } from '@circlet/testing/matchers';
import { describe, expect, it } from 'vitest';
import { memorySource } from '../src/formats/pickle/byte-source.ts';
import { readPickle } from '../src/formats/pickle/read-pickle.ts';
import { imageReader } from '../src/image/read-image.ts';
import { openDataset } from '../src/index.ts';
import { tempFolder } from './support/files.ts';

const { pickles } = JSON.parse(readFileSync(new URL('golden/pickles.json', import.meta.url), 'utf8')) as {
  pickles: Record<string, string>;
};
const pickle = (name: string): Buffer => Buffer.from(pickles[name] ?? '', 'base64');
const shape = { height: 4, width: 4, channels: 1 } as const;

describe('verification sets of InsightFace', () => {
  it.each(Object.keys(pickles).filter((name) => name !== 'evil'))('reads the dialect %s', async (name) => {
    await using folder = await tempFolder();
    const dataset = await openDataset(await folder.write('lfw.bin', pickle(name)));
    expect(dataset.pairs).toEqual({ items: Int32Array.of(0, 1, 2, 3), same: Uint8Array.of(1, 0) });
    expect(dataset.items.map(({ classIndex }) => classIndex)).toEqual([0, 0, 1, 2]);
    expect(dataset.classes).toEqual(['pair-0', 'pair-1-a', 'pair-1-b']);
    using reader = imageReader({});
    const values = await Promise.all([0, 1, 2, 3].map(async (i) => (await reader.read(dataset.locate(i), shape))[5]));
    expect(values).toEqual([10, 20, 30, 200]);
  });

  it('never executes a pickle’s code, and rejects an unknown global by name', async () => {
    await using folder = await tempFolder();
    await expect(openDataset(await folder.write('x.bin', pickle('evil')))).rejects.toMatchObject({
      code: 'CIRCLET_DATA_FORMAT',
      message: naming('posix.system'),
    });
    expect(existsSync('/tmp/owned')).toBe(false);
  });

  it.each([
    ['nothing', '', failure('CIRCLET_DATA_FORMAT', 0)],
    ['an opcode that no such file needs', '8004b02e', failure('CIRCLET_DATA_FORMAT', 'b0')],
    ['a value too few', '802e', failure('CIRCLET_DATA_FORMAT', 46)],
    ['a pop of nothing', '80022e', failure('CIRCLET_DATA_FORMAT', 2)],
    [
      'a length beyond the file',
      '80028e00000000000000ff2e',
      failure('CIRCLET_DATA_FORMAT', '18374686479671623680', 12),
    ],
    ['a negative length', '800254ffffffff2e', failure('CIRCLET_DATA_FORMAT', -1)],
    ['a place of the memo far away', '80025d72ffffff7f2e', failure('CIRCLET_DATA_FORMAT', 2 ** 31 - 1)],
    ['a place of the memo where nothing is', '800268052e', failure('CIRCLET_DATA_FORMAT', 5)],
    ['something put into no list', '80024b014b0161', failure('CIRCLET_DATA_FORMAT', 6)],
    ['a call of what is no function', '80024b0129522e', failure('CIRCLET_DATA_FORMAT', 5)],
    ['a list of nothing', '80025d2e', failure('CIRCLET_DATA_FORMAT', 'list', 'images')],
    ['no pairs', '80025d5d862e', failure('CIRCLET_DATA_FORMAT', 0)],
    ['numbers for images', '80025d284b014b01655d8861862e', failure('CIRCLET_DATA_FORMAT', 'image 0')],
    ['a mark that is not there', '8002742e', failure('CIRCLET_DATA_FORMAT', 2, 'mark')],
  ])('rejects %s with a clear error', async (_, hex, expected) => {
    await using folder = await tempFolder();
    const error: unknown = await openDataset(await folder.write('x.bin', Buffer.from(hex, 'hex'))).catch(
      (thrown: unknown) => thrown,
    );
    expect(error).toEqual(expected);
    // The reader wraps whatever is thrown. A TypeError at the bottom would mean that a check is missing.
    let root = error as Error;
    while (root.cause !== undefined) root = root.cause as Error;
    expect(root).not.toBeInstanceOf(TypeError);
  });

  it.each(['python2-numpy-flags', 'numpy-5', 'py3-bytes-2'])(
    'rejects %s if it is truncated at any byte',
    async (name) => {
      await using folder = await tempFolder();
      const whole = pickle(name);
      for (let length = 0; length < whole.length; length++) {
        const path = await folder.write('x.bin', whole.subarray(0, length));
        await expect(openDataset(path), `${length} bytes`).rejects.toMatchObject({ code: 'CIRCLET_DATA_FORMAT' });
      }
    },
  );
});

describe('readPickle', () => {
  it('gives a Python 2 str both as text and as bytes', () => {
    // cPickle.dumps({'conv1.weight': ('storage', '\xff\x00')}, 2)
    const hex = '80027d7101550c636f6e76312e7765696768747102550773746f7261676571035502ff007104867105732e';
    const { value, bytesOf } = readPickle(memorySource(Buffer.from(hex, 'hex')), { names: new Map() });
    expect(value).toEqual(new Map([['conv1.weight', ['storage', '\u00ff\0']]]));
    expect(bytesOf('\u00ff\0')).toMatchObject({ offset: hex.indexOf('ff00') / 2, length: 2, isLatin1Text: false });
  });

  it('reads every plain type, resolves persistent IDs, and returns the end offset', () => {
    // {'a': (1, 2.5, None, -1, 2**40), 'b': [True]} of protocol 2, then a persistent id, then STOP.
    const hex = [
      '8002', '7d7100', '28', '580100000061', '28', '4b01', '474004000000000000', '4e', '4affffffff', '8a06000000000001', '74',
      '7101', '580100000062', '5d', '88', '61', '75', '2e',
    ].join(''); // prettier-ignore
    const bytes = Buffer.from(hex, 'hex');
    const { value, end } = readPickle(memorySource(bytes), { names: new Map() });
    expect(end).toBe(bytes.length);
    expect(value).toEqual(
      new Map<string, unknown>([
        ['a', [1, 2.5, null, -1, 2 ** 40]],
        ['b', [true]],
      ]),
    );
    const outside = Buffer.from('80024b07512e', 'hex');
    expect(readPickle(memorySource(outside), { names: new Map(), load: (id) => [id] }).value).toEqual([7]);
    expect(() => readPickle(memorySource(outside), { names: new Map() })).toThrow(
      failure({ name: 'Error' }, /byte \d+/),
    );
  });
});
