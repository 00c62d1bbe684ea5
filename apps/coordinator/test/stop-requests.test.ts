import { EventEmitter } from 'node:events';
import type { ProcessInfo } from '@circlet/common/system';
import { naming } from '@circlet/testing/matchers';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import type { ProcessTree } from '../src/cluster/processes/process-tree.ts';
import { ancestorsOf } from '../src/cluster/processes/process-tree.ts';
import { onStopRequests } from '../src/cluster/processes/stop-requests.ts';

/** A fake process table, by pid. */
function treeOf(processes: Record<number, ProcessInfo>): ProcessTree {
  const facts = (pid: number): ProcessInfo | null => processes[pid] ?? null;
  return { info: facts, isAlive: ({ pid, began }) => facts(pid)?.began === began, numOomKills: () => 0 };
}

const throughNpx = {
  10: { parent: 1, began: '1', command: '/bin/bash' },
  20: { parent: 10, began: '2', command: 'npm exec nx run coordinator:launch' },
  30: { parent: 20, began: '3', command: 'sh -c nx run coordinator:launch' },
  40: { parent: 30, began: '4', command: 'node /project/node_modules/.bin/nx run coordinator:launch' },
  50: { parent: 40, began: '5', command: '/bin/sh -c node apps/coordinator/dist/main.js launch' },
};

describe('ancestorsOf', () => {
  it('finds Nx and npx, and the shells between, but not the user’s shell', () => {
    expect(ancestorsOf(treeOf(throughNpx), 50).map(({ pid }) => pid)).toEqual([50, 40, 30, 20]);
  });

  it('finds none when the program was started from a shell, which a run may outlive', () => {
    expect(ancestorsOf(treeOf(throughNpx), 10)).toEqual([]);
  });

  it("finds none when a user's script started the program through a shell", () => {
    const tree = treeOf({
      60: { parent: 10, began: '6', command: 'sh -c node apps/coordinator/dist/main.js' },
      ...throughNpx,
    });
    expect(ancestorsOf(tree, 60)).toEqual([]);
  });
});

describe('onStopRequests', () => {
  beforeEach(() => void vi.useFakeTimers());
  afterEach(() => void vi.useRealTimers());

  function listen(processes: Record<number, ProcessInfo> = {}, ppid = 10, ignoresHangup = false) {
    const emitter = Object.assign(new EventEmitter(), { ppid });
    const heard: string[] = [];
    const stop = onStopRequests(
      { first: (reason) => heard.push(`first: ${reason}`), second: () => heard.push('second') },
      {
        process: emitter as unknown as NodeJS.Process,
        tree: treeOf(processes),
        nowMs: () => Date.now(),
        intervalMs: 1_000,
        ignoresHangup,
      },
    );
    return { emitter, heard, stop };
  }

  it('counts one Ctrl-C once, however often it is forwarded', () => {
    const { emitter, heard } = listen();
    emitter.emit('SIGINT', 'SIGINT');
    vi.advanceTimersByTime(100);
    emitter.emit('SIGINT', 'SIGINT');
    vi.advanceTimersByTime(100);
    emitter.emit('SIGTERM', 'SIGTERM');
    expect(heard).toEqual(['first: interrupted']);
  });

  it('stops at once at the second press', () => {
    const { emitter, heard } = listen();
    emitter.emit('SIGTERM', 'SIGTERM');
    vi.advanceTimersByTime(1_000);
    emitter.emit('SIGTERM', 'SIGTERM');
    expect(heard).toEqual([naming(/^first: /, 'SIGTERM'), 'second']);
  });

  it('asks to stop when npx or Nx has been killed', () => {
    const processes: Record<number, ProcessInfo> = { ...throughNpx };
    const { heard } = listen(processes, 50);
    vi.advanceTimersByTime(3_000);
    expect(heard).toEqual([]);
    delete processes[20];
    vi.advanceTimersByTime(3_000);
    expect(heard).toEqual([naming(/^first: /, 'npm')]);
  });

  it('does not count late signals from an exiting npx, Nx or terminal as a second request', () => {
    const processes: Record<number, ProcessInfo> = { ...throughNpx };
    const { emitter, heard } = listen(processes, 50);
    delete processes[20];
    vi.advanceTimersByTime(1_000);
    vi.advanceTimersByTime(3_000);
    emitter.emit('SIGHUP', 'SIGHUP');
    vi.advanceTimersByTime(4_000);
    emitter.emit('SIGTERM', 'SIGTERM');
    expect(heard).toEqual([naming(/^first: /, 'npm')]);
    vi.advanceTimersByTime(1_000);
    emitter.emit('SIGINT', 'SIGINT');
    expect(heard).toEqual([naming(/^first: /, 'npm'), 'second']);
  });

  it("does not count Nx's SIGTERM after the terminal closes as a second request", () => {
    const { emitter, heard } = listen(throughNpx, 50);
    emitter.emit('SIGHUP', 'SIGHUP');
    vi.advanceTimersByTime(2_000);
    emitter.emit('SIGTERM', 'SIGTERM');
    expect(heard).toEqual([naming(/^first: /, 'SIGHUP')]);
  });

  it('names the hang-up, although Nx has died of it just before it arrives', () => {
    const processes: Record<number, ProcessInfo> = { ...throughNpx };
    const { emitter, heard } = listen(processes, 50);
    delete processes[40];
    vi.advanceTimersByTime(1_000);
    emitter.emit('SIGHUP', 'SIGHUP');
    vi.advanceTimersByTime(5_000);
    expect(heard).toEqual(['first: received SIGHUP']);
  });

  it('does not count the exit of Nx after a Ctrl-C as a second request', () => {
    const processes: Record<number, ProcessInfo> = { ...throughNpx };
    const { emitter, heard } = listen(processes, 50);
    emitter.emit('SIGINT', 'SIGINT');
    delete processes[40];
    vi.advanceTimersByTime(5_000);
    expect(heard).toEqual(['first: interrupted']);
  });

  it.each(['SIGUSR1', 'SIGUSR2'])('takes %s and the SIGTERM after it for one request', (signal) => {
    const { emitter, heard } = listen();
    emitter.emit(signal, signal);
    vi.advanceTimersByTime(30_000);
    emitter.emit('SIGTERM', 'SIGTERM');
    expect(heard).toEqual([naming(/^first: /, signal)]);
  });

  it.each([0, 1_500])('outlives an npx that died %i ms before an ignored hang-up, but not Nx later', (delayMs) => {
    const processes: Record<number, ProcessInfo> = { ...throughNpx };
    const { emitter, heard } = listen(processes, 50, true);
    delete processes[20];
    vi.advanceTimersByTime(delayMs);
    emitter.emit('SIGHUP', 'SIGHUP');
    vi.advanceTimersByTime(60_000);
    expect(heard).toEqual([]);
    delete processes[40];
    vi.advanceTimersByTime(2_000);
    expect(heard).toEqual([naming(/^first: /, 'nx')]);
  });

  it('stops listening when it is disposed of', () => {
    const { emitter, heard, stop } = listen(throughNpx, 50);
    stop();
    emitter.emit('SIGINT', 'SIGINT');
    expect(heard).toEqual([]);
    expect(vi.getTimerCount()).toBe(0);
  });
});
