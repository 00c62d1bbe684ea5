import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { failure, naming } from '@circlet/testing/matchers';
import { afterAll, describe, expect, it } from 'vitest';
import { readWeights, type WeightsError } from '../src/index.ts';
import {
  dictionaryPickle,
  pickled,
  tensorPickle,
  torchArchive,
  torchFile,
  torchPickles,
} from './support/torch-file.ts';

const folder = mkdtempSync(join(tmpdir(), 'circlet-weights-'));
afterAll(() => rmSync(folder, { recursive: true }));

let made = 0;
async function problemOf(bytes: Uint8Array): Promise<{ code: string; message: string }> {
  const path = join(folder, String(made++));
  writeFileSync(path, bytes);
  const error = await readWeights(path).then(
    () => new Error('it was read'),
    (thrown: unknown) => thrown as WeightsError,
  );
  return { code: 'code' in error ? error.code : '', message: error.message };
}

const values = Float32Array.of(0, 1, 2, 3, 4, 5);
const one = (pickle: Buffer) => torchArchive(pickled(dictionaryPickle([['x', pickle]])), [Buffer.from(values.buffer)]);

describe('a PyTorch file', () => {
  it('may have non-contiguous tensors and storage offsets', async () => {
    const path = join(folder, 'views.pth');
    const turned = { shape: [3, 2], strides: [1, 3], values };
    const middle = { shape: [2], offset: 3, values };
    writeFileSync(path, torchFile(new Map(Object.entries({ turned, middle }))));
    const { tensors } = await readWeights(path);
    expect([...(tensors.get('turned')?.values ?? [])]).toEqual([0, 3, 1, 4, 2, 5]);
    expect([...(tensors.get('middle')?.values ?? [])]).toEqual([3, 4]);
  });

  it('may have Parameters instead of tensors, as before version 0.4', async () => {
    // A call of the class with the tensor, then its state: requires_grad, volatile, hooks.
    const called = Buffer.from('ctorch.nn.parameter\nParameter\n(', 'latin1');
    const pickle = Buffer.concat([
      called,
      tensorPickle('0', { shape: [6], values }),
      Buffer.from('tR(\x88\x89Ntb', 'latin1'),
    ]);
    expect((await problemOf(one(pickle))).message).toBe('it was read');
  });

  it('executes no code, and names the unknown global', async () => {
    const attack = Buffer.from('cposix\nsystem\nX\x04\x00\x00\x00true\x85R', 'latin1');
    const { code, message } = await problemOf(one(attack));
    expect(code).toBe('CIRCLET_WEIGHTS_UNSUPPORTED');
    expect(message).toContain('posix.system');
    expect(message).toContain('torch.save(model.state_dict(), FILE)');
  });

  it('cannot declare tensors larger than its storages', async () => {
    const expanded = await problemOf(one(tensorPickle('0', { shape: [100_000, 100_000], strides: [0, 0], values })));
    expect(expanded).toEqual(failure('CIRCLET_WEIGHTS_UNSUPPORTED', '[100000, 100000]', 6));
    const promised = await problemOf(one(tensorPickle('0', { shape: [2 ** 30], values, numStored: 2 ** 30 })));
    expect(promised.code).toBe('CIRCLET_WEIGHTS_FORMAT');
    expect(promised.message).toEqual(naming(2 ** 32, 24));
    const beyond = await problemOf(one(tensorPickle('0', { shape: [2], offset: 5, values })));
    expect(beyond.code).toBe('CIRCLET_WEIGHTS_UNSUPPORTED');
  });

  it('is reported as corrupt, truncated or of another format', async () => {
    const whole = torchFile(new Map([['x', { shape: [6], values }]]));
    const damaged = Buffer.from(whole);
    damaged.writeFloatLE(9, damaged.indexOf(Buffer.from(values.buffer)));
    expect(await problemOf(damaged)).toEqual(failure('CIRCLET_WEIGHTS_FORMAT', 'data/0', 'checksum'));
    expect(await problemOf(whole.subarray(0, whole.length - 30))).toEqual(failure('CIRCLET_WEIGHTS_FORMAT'));
    expect((await problemOf(torchArchive(pickled(Buffer.from('K\x01', 'latin1')), []))).message).toEqual(
      naming('model.state_dict()'),
    );
    expect((await problemOf(Buffer.from('sys_info\0\0\0\0\0\0\0\0'))).message).toEqual(naming('0.1.10'));
    expect((await problemOf(Buffer.from('GIF89a'))).code).toBe('CIRCLET_WEIGHTS_UNSUPPORTED');
    expect((await problemOf(Buffer.alloc(0))).code).toBe('CIRCLET_WEIGHTS_UNSUPPORTED');
  });

  it('of the layout before version 1.6 has no checksums, but must have all of its values', async () => {
    const whole = torchFile(new Map([['x', { shape: [6], values }]]), torchPickles);
    expect((await problemOf(whole)).message).toBe('it was read');
    const { code, message } = await problemOf(whole.subarray(0, -1));
    expect(code).toBe('CIRCLET_WEIGHTS_FORMAT');
    expect(message).toEqual(naming(whole.length - 1));
    expect((await problemOf(whole.subarray(0, 60))).code).toBe('CIRCLET_WEIGHTS_UNSUPPORTED');
  });

  it.each([
    ['since version 1.6', torchArchive],
    ['before it', torchPickles],
  ])('of the layout %s is read or rejected with a WeightsError after any byte is changed', async (_, layout) => {
    const whole = torchFile(new Map([['x', { shape: [6], values }]]), layout);
    for (let at = 0; at < whole.length; at += 1) {
      const changed = Buffer.from(whole);
      changed[at] = (changed[at] as number) ^ (1 << (at % 8));
      const { code, message } = await problemOf(changed);
      expect(code === '' ? message : code, `byte ${at}`).toMatch(/^(it was read|CIRCLET_(WEIGHTS|CHECKPOINT)_\w+)$/);
    }
  });
});

it('reports a missing file', async () => {
  await expect(readWeights(join(folder, 'none'))).rejects.toMatchObject({ code: 'CIRCLET_WEIGHTS_UNREADABLE' });
  await expect(readWeights(folder)).rejects.toMatchObject({ code: 'CIRCLET_WEIGHTS_UNREADABLE' });
});
