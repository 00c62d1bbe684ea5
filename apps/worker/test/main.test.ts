import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';

import { isUserError } from '../src/errors.ts';
import { sentError } from '../src/tasks/messages.ts';

const MAIN = join(import.meta.dirname, '../dist/main.js');

function worker(...args: string[]): { readonly status: number | null; readonly stderr: string } {
  const { status, stderr } = spawnSync(process.execPath, [MAIN, ...args], {
    encoding: 'utf8',
    timeout: 120_000,
    killSignal: 'SIGKILL',
  });
  return { status, stderr };
}

describe('the worker program', () => {
  it('exits with code 2 and one sentence for a missing model', () => {
    const { status, stderr } = worker('evaluate', '--model', 'no/such/model.safetensors');
    expect(status).toBe(2);
    expect(stderr).toContain('no/such/model.safetensors');
    expect(stderr).not.toContain('    at ');
  });

  it('exits with code 1 in bounded time when no coordinator answers', async () => {
    // This test holds the port, and never answers the handshake.
    const silent = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
    onTestFinished(() => void silent.close());
    await once(silent, 'listening');
    const address = `tcp://127.0.0.1:${(silent.address() as AddressInfo).port}`;
    const { status, stderr } = worker('join', '--coordinator', address, '--patience=1');
    expect(status).toBe(1);
    expect(stderr).toContain(address);
  });
});

describe('isUserError', () => {
  it.each([
    ['CIRCLET_DATA_MISSING', true],
    ['CIRCLET_RECIPE_INVALID', true],
    ['CIRCLET_CHECKPOINT_DAMAGED', true],
    ['CIRCLET_COLLECTIVE_PEER_LOST', false],
    ['CIRCLET_WORKER_COORDINATOR_UNREACHABLE', false],
    ['CIRCLET_DATA_DECODER_CRASHED', false],
    [undefined, false],
  ])('classifies %s as %s', (code, expected) => {
    expect(isUserError(Object.assign(new Error('x'), { code }))).toBe(expected);
    const passing = Object.assign(new Error('x', { cause: { code: 'EIO' } }), { code });
    expect([passing, sentError(passing)].map(isUserError)).toEqual([false, false]);
  });
});
