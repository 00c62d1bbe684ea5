import { EventEmitter } from 'node:events';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import type { Socket } from 'zeromq';
import { watchConnections } from '../src/index.ts';

// With real sockets: allow-list.test.ts. Here events come in an order that they have on a busy host only.

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

function watched() {
  const events = new EventEmitter();
  const told: string[] = [];
  const watch = watchConnections({ events } as unknown as Socket, (reason) => void told.push(reason));
  watch.onLast(() => told.push('last'));
  return {
    told,
    happens: (...names: readonly string[]): void => names.forEach((name) => void events.emit(name)),
  };
}

it('does not report a member that reconnects before its old connection is seen to close', () => {
  const { told, happens } = watched();
  // Of two, when this process was stopped for a while.
  happens('accept', 'accept', 'handshake', 'handshake');
  happens('accept', 'disconnect', 'accept', 'disconnect', 'handshake', 'handshake');
  vi.runAllTimers();
  expect(told).toEqual([]);
  happens('disconnect');
  expect(told).toEqual([]);
  happens('disconnect');
  expect(told).toEqual(['last']);
});

it('reports a silent unauthorized peer after a timeout if members are connected', () => {
  const { told, happens } = watched();
  happens('accept', 'handshake', 'accept', 'disconnect');
  expect(told).toEqual([]);
  vi.runAllTimers();
  expect(told).toEqual(['no-keys']);
  happens('disconnect');
  expect(told).toEqual(['no-keys', 'last']);
});

it('reports an unauthorized peer at once if no member is connected', () => {
  const { told, happens } = watched();
  happens('accept', 'disconnect');
  expect(told).toEqual(['no-keys']);
});
