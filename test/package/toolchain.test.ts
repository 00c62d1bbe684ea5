import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { programPath } from '@circlet/common';
import { openMemoryFile } from '@circlet/common/internal';
import { describe, expect, it, vi } from 'vitest';
import { evaluate } from '../../packages/circlet/src/evaluate.ts';
import { loadModel } from '../../packages/circlet/src/load-model.ts';
import { train } from '../../packages/circlet/src/train.ts';
import { forkGroup } from '../../packages/collective/src/fork-group.ts';
import { imageLoader } from '../../packages/data/src/index.ts';

const posingAs = (versions: object): string =>
  `--import=data:text/javascript,Object.defineProperty(process,"versions",{value:{...process.versions,...${JSON.stringify(versions)}}})`;

describe.each([
  ['Bun', 'bun', /Bun/],
  ['Deno', 'deno', /Deno/],
  ['Node 24', 'node', /Node 26/],
])('under %s', (_runtime, key, message) => {
  it.each([
    ['train', () => train({ recipe: 'missing.yaml' })],
    ['evaluate', () => evaluate({ model: 'missing', data: 'missing' })],
    ['loadModel', () => loadModel('missing')],
    ['forkGroup', () => forkGroup(1)],
  ])('%s says that it needs Node', async (_name, call) => {
    using _versions = vi.spyOn(process, 'versions', 'get').mockReturnValue({ ...process.versions, [key]: '24.0.0' });
    await expect(call()).rejects.toMatchObject({
      code: 'CIRCLET_NEEDS_NODE',
      message: expect.stringMatching(message) as string,
    });
  });
});

it('the image loader tells an old Node that it needs Node 26', () => {
  using _versions = vi.spyOn(process, 'versions', 'get').mockReturnValue({ ...process.versions, node: '24.0.0' });
  const shape = { height: 1, width: 1, channels: 1 } as const;
  expect(() => imageLoader({} as never, { shape, seed: 0 })).toThrow(/needs Node 26/);
});

it('gives Deno no file in memory, which its decoders could not use', () => {
  using _versions = vi.spyOn(process, 'versions', 'get').mockReturnValue({ ...process.versions, deno: '2.9.0' });
  expect(openMemoryFile('pixels')).toBeNull();
});

it.each([
  ['doctor', true], // It opens ZeroMQ's sockets.
  ['compare a.jpg b.jpg --model=package.json', true], // It starts a worker process.
  ['explain-env', false],
])('circlet %s under Bun says that it needs Node: %s', (command, needsNode) => {
  const pose = posingAs({ bun: '1.0.0' });
  const { status, stderr } = spawnSync(process.execPath, [pose, programPath('coordinator'), ...command.split(' ')], {
    encoding: 'utf8',
  });
  expect([status, stderr.includes('CIRCLET_NEEDS_NODE')]).toEqual([needsNode ? 2 : 0, needsNode]);
});

it.each([
  programPath('coordinator'),
  programPath('worker'),
  join(import.meta.dirname, '../../packages/circlet/bin/circlet.js'),
  join(import.meta.dirname, '../../tools/nx-plugin/index.js'),
])('%s tells an old Node in one line that it needs Node 26', (program) => {
  const ended = spawnSync(process.execPath, [posingAs({ node: '25.9.0' }), program, 'help'], { encoding: 'utf8' });
  expect(ended).toMatchObject({ status: 2, stdout: '', stderr: expect.stringMatching(/^.*Node 26.*\n$/) as string });
});
