import { spawnSync } from 'node:child_process';
import { runInNewContext } from 'node:vm';
import { programPath } from '@circlet/common';
import { temporaryFolder } from '@circlet/testing/folders';
import { describe, expect, it, onTestFinished } from 'vitest';
import { forkGroup } from '../../packages/collective/src/index.ts';
import { evaluate, loadModel, openIndex, train } from '../../packages/circlet/src/index.ts';

describe.each(['Bun', 'Deno'])('under %s', (runtime) => {
  const key = runtime.toLowerCase();

  it.each([
    ['train', () => train({ recipe: 'missing.yaml' })],
    ['evaluate', () => evaluate({ model: 'missing', data: 'missing' })],
    ['loadModel', () => loadModel('missing')],
    ['forkGroup', () => forkGroup(1)],
  ])('%s says that it needs Node', async (_name, call) => {
    process.versions[key] = '1.0.0';
    onTestFinished(() => void delete process.versions[key]);
    await expect(call()).rejects.toMatchObject({
      code: 'CIRCLET_NEEDS_NODE',
      message: expect.stringContaining(runtime) as string,
    });
  });
});

it('a command under Bun says that it needs Node', () => {
  const pose = '--import=data:text/javascript,process.versions.bun="1.0.0"';
  const { status, stderr } = spawnSync(process.execPath, [pose, programPath('coordinator'), 'status'], {
    encoding: 'utf8',
  });
  expect([status, stderr]).toEqual([2, expect.stringContaining('CIRCLET_NEEDS_NODE')]);
});

it('an index takes vectors from another realm', async () => {
  const model = { sha256: 'a'.repeat(64), dimension: 2, embed: () => Promise.resolve([]) };
  await using folder = await temporaryFolder();
  await using index = await openIndex(`${folder.path}/index`, { model, onWarning() {} });
  await index.add(runInNewContext('Float32Array.of(1, 0)') as Float32Array, { label: 'mug' });
  expect(await index.search(runInNewContext('Float64Array.of(1, 0.1)') as number[], { k: 1 })).toMatchObject([
    { label: 'mug' },
  ]);
});
