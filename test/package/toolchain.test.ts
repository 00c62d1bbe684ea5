import { spawnSync } from 'node:child_process';
import { programPath } from '@circlet/common';
import { describe, expect, it, onTestFinished } from 'vitest';
import { evaluate } from '../../packages/circlet/src/evaluate.ts';
import { loadModel } from '../../packages/circlet/src/load-model.ts';
import { train } from '../../packages/circlet/src/train.ts';
import { forkGroup } from '../../packages/collective/src/fork-group.ts';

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

it.each([
  ['doctor', true], // It opens ZeroMQ's sockets.
  ['compare a.jpg b.jpg --model=package.json', true], // It starts a worker process.
  ['explain-env', false],
])('circlet %s under Bun says that it needs Node: %s', (command, needsNode) => {
  const pose = '--import=data:text/javascript,process.versions.bun="1.0.0"';
  const { status, stderr } = spawnSync(process.execPath, [pose, programPath('coordinator'), ...command.split(' ')], {
    encoding: 'utf8',
  });
  expect([status, stderr.includes('CIRCLET_NEEDS_NODE')]).toEqual([needsNode ? 2 : 0, needsNode]);
});
