import { encodeControl } from '@circlet/protocol';
import { expect, it, vi } from 'vitest';
import { Router } from 'zeromq';
import { controlServer } from '../src/cluster/job/control-server.ts';

it('delivers a message that is already waiting only after its caller has got the server', async () => {
  const bytes = encodeControl('leaving', { reason: '' }, { incarnation: 1, sequence: 0 });
  const next = vi
    .fn()
    .mockResolvedValueOnce({ value: [Buffer.of(1), Buffer.from(bytes)] })
    .mockResolvedValue({ done: true });
  using _waiting = vi.spyOn(Router.prototype, Symbol.asyncIterator).mockReturnValue({ next });
  const handlers = {
    message: vi.fn(),
    versionMismatch: vi.fn(),
    unauthorized: vi.fn(),
    unreachable: vi.fn(),
    disconnected: vi.fn(),
  };
  await using _server = await controlServer('tcp://127.0.0.1:*', {}, handlers);
  expect(handlers.message).not.toHaveBeenCalled();
  await expect.poll(() => handlers.message).toHaveBeenCalledOnce();
});
