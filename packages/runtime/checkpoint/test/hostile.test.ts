import { createHash } from 'node:crypto';
import { mkdir, readFile, rm, truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { contentOf } from '@circlet/testing/checkpoint-content';
import { temporaryFolder } from '@circlet/testing/folders';
import { failure, naming } from '@circlet/testing/matchers';
import { describe, expect, it } from 'vitest';
import { latestCheckpoint, readCheckpoint, readSafetensors, writeCheckpoint } from '../src/index.ts';

/** Forges a state with changed fields and a matching checksum. */
async function rewriteState(path: string, change: (body: Record<string, unknown>) => unknown): Promise<void> {
  const {
    format,
    sha256: _,
    ...body
  } = JSON.parse(await readFile(join(path, 'state.json'), 'utf8')) as Record<string, unknown>;
  const changed = change(body) as Record<string, unknown>;
  const sha256 = createHash('sha256').update(JSON.stringify(changed)).digest('hex');
  await writeFile(join(path, 'state.json'), JSON.stringify({ format, sha256, ...changed }));
}

describe('a forged checkpoint with a valid checksum', () => {
  const digest = { bytes: 8, sha256: 'a'.repeat(64) };
  it.each<[string, unknown]>([
    ['step', '7'],
    ['step', -1],
    ['step', 2 ** 60],
    ['epoch', null],
    ['recipe', {}],
    ['sampler', undefined],
    ['metadata', undefined],
    ['metadata', []],
    ['files', undefined],
    ['files', { 'model.safetensors': null, 'optimizer.safetensors': digest }],
    ['files', { 'model.safetensors': { ...digest, sha256: '../x' }, 'optimizer.safetensors': digest }],
  ])('is rejected with the field name if %s is %j', async (field, value) => {
    await using folder = await temporaryFolder();
    const { path } = await writeCheckpoint(folder.path, contentOf(7));
    await rewriteState(path, (body) => ({ ...body, [field]: value }));
    await expect(readCheckpoint(path)).rejects.toMatchObject({
      code: 'CIRCLET_CHECKPOINT_DAMAGED',
      message: naming(field),
    });
  });

  it('is rejected if its lists are nested too deeply', async () => {
    await using folder = await temporaryFolder();
    const { path } = await writeCheckpoint(folder.path, contentOf(7));
    await writeFile(join(path, 'state.json'), `{"format":1,"random":${'['.repeat(400_000)}${']'.repeat(400_000)}}`);
    await expect(readCheckpoint(path)).rejects.toThrow(failure('CIRCLET_CHECKPOINT_DAMAGED', 32));
  });

  it('is read without its unknown fields', async () => {
    await using folder = await temporaryFolder();
    const { path } = await writeCheckpoint(folder.path, contentOf(7));
    await rewriteState(path, (body) => ({ ...body, model: 'x', further: 1 }));
    const read = await readCheckpoint(path);
    expect(read.model).toBeInstanceOf(Map);
    expect(Object.keys(read)).not.toContain('further');
  });
});

describe('an untrusted checkpoint folder', () => {
  it('is reported as damaged, with the path, if a file is a folder', async () => {
    await using folder = await temporaryFolder();
    const { path } = await writeCheckpoint(folder.path, contentOf(7));
    for (const name of ['optimizer.safetensors', 'model.safetensors', 'state.json']) {
      await rm(join(path, name));
      await mkdir(join(path, name));
      await expect(readCheckpoint(path)).rejects.toMatchObject({
        code: 'CIRCLET_CHECKPOINT_DAMAGED',
        path: join(path, name),
      });
    }
  });

  it.each(['../../../etc', '/etc/passwd', 'step-000009', 'x'.repeat(1_000)])(
    'resumes from the last checkpoint if its pointer is %j',
    async (pointer) => {
      await using folder = await temporaryFolder();
      const { path } = await writeCheckpoint(folder.path, contentOf(7));
      await writeFile(join(folder.path, 'latest'), pointer);
      expect((await latestCheckpoint(folder.path)).path).toBe(path);
    },
  );

  it('resumes from the last checkpoint if its pointer is a folder', async () => {
    await using folder = await temporaryFolder();
    const { path } = await writeCheckpoint(folder.path, contentOf(7));
    await rm(join(folder.path, 'latest'));
    await mkdir(join(folder.path, 'latest'));
    expect((await latestCheckpoint(folder.path)).path).toBe(path);
  });

  it('is rejected if state.json exceeds the size limit', async () => {
    await using folder = await temporaryFolder();
    const { path } = await writeCheckpoint(folder.path, contentOf(7));
    await truncate(join(path, 'state.json'), 2 ** 30);
    await expect(readCheckpoint(path)).rejects.toThrow(failure('CIRCLET_CHECKPOINT_DAMAGED', 2 ** 20, 2 ** 30));
  });
});

describe('an untrusted model file', () => {
  it('is rejected before allocating memory if its header length exceeds the limit', async () => {
    await using folder = await temporaryFolder();
    const path = join(folder.path, 'model.safetensors');
    const length = Buffer.alloc(8);
    length.writeBigUInt64LE(2n ** 28n);
    await writeFile(path, length);
    await truncate(path, 2 ** 30);
    await expect(readSafetensors(path)).rejects.toThrow(failure('CIRCLET_CHECKPOINT_DAMAGED', 2 ** 24));
  });

  it('cannot inject terminal escapes through a tensor’s name', async () => {
    await using folder = await temporaryFolder();
    const path = join(folder.path, 'model.safetensors');
    const json = Buffer.from('{"\\u001b[2J":{"dtype":"F32","shape":[1],"data_offsets":[4,8]}}');
    const length = Buffer.alloc(8);
    length.writeBigUInt64LE(BigInt(json.length));
    await writeFile(path, Buffer.concat([length, json, Buffer.alloc(8)]));
    await expect(readSafetensors(path)).rejects.toThrow(failure('CIRCLET_CHECKPOINT_DAMAGED', String.raw`\u001b[2J`));
  });
});
