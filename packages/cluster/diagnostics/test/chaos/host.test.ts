import { type ChildProcess, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { naming } from '@circlet/testing/matchers';
import { afterAll, describe, expect, it, vi } from 'vitest';
import { leftoversOf, snapshotHost } from '../../src/chaos/leftovers.ts';
import { performFault, type FaultTarget } from '../../src/chaos/perform-fault.ts';
import type { PlannedFault } from '../../src/chaos/plan-faults.ts';
import { readUsage, processesWith } from '../../src/chaos/processes.ts';

// What is done to processes, and what is seen of them, with processes of this test's own.

const folder = mkdtempSync(join(tmpdir(), 'circlet-host-'));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

/** A process that says when it is there, and ends with this one. */
async function startProcess(mark: string): Promise<ChildProcess & { readonly pid: number }> {
  const child = spawn(process.execPath, ['-e', 'console.log("here"); process.stdin.resume()'], {
    stdio: ['pipe', 'pipe', 'ignore'],
    env: { ...process.env, MARK: mark },
  });
  await once(child.stdout, 'data');
  return child as ChildProcess & { readonly pid: number };
}

describe.skipIf(process.platform !== 'linux')('injecting faults into processes', () => {
  const target = (pid: number | null): FaultTarget => ({
    inside: folder,
    ownDisk: null,
    processOf: () => pid,
    replaceCoordinator: () => null,
  });
  const planned = (fault: PlannedFault['fault']): PlannedFault => ({ step: 1, fault, waitsForAll: false, draw: 0 });
  /** A signal is delivered when the process has its turn. */
  const becomes = (pid: number, isStopped: boolean): Promise<void> =>
    vi.waitFor(() => expect(stateOf(pid) === 'T').toBe(isStopped), { timeout: 120_000 });
  const stateOf = (pid: number): string => /\) (\w) /.exec(readFileSync(`/proc/${pid}/stat`, 'latin1'))?.[1] ?? '';

  it('suspends, continues and kills a process', async () => {
    const child = await startProcess('none');
    const stopped = await performFault(planned({ kind: 'stop', victim: 0, forMs: 500 }), target(child.pid));
    // Without a turn of the event loop, in which its time could be over before it has taken the signal.
    const pause = new Int32Array(new SharedArrayBuffer(4));
    for (let looks = 0; looks < 24_000 && stateOf(child.pid) !== 'T'; looks++) Atomics.wait(pause, 0, 0, 5);
    expect(stateOf(child.pid)).toBe('T');
    if (stopped.kind === 'done') await stopped.over;
    await becomes(child.pid, false);
    await performFault(planned({ kind: 'stop', victim: 0, forMs: null }), target(child.pid));
    await becomes(child.pid, true);
    await performFault(planned({ kind: 'continue', victim: 0 }), target(child.pid));
    await becomes(child.pid, false);
    const ended = once(child, 'exit');
    await performFault(planned({ kind: 'kill', victim: 0 }), target(child.pid));
    expect(await ended).toEqual([null, 'SIGKILL']);
  });

  it('slows a process to about the given fraction, and releases it', async () => {
    const child = await startProcess('none');
    const done = await performFault(planned({ kind: 'slow', victim: 0, share: 0.3, forMs: 300 }), target(child.pid));
    if (done.kind === 'done') await done.over;
    expect(done.kind).toBe('done');
    await becomes(child.pid, false);
    child.kill('SIGKILL');
    await once(child, 'exit');
  });

  it('reports a fault that cannot be injected, with its target', async () => {
    expect(await performFault(planned({ kind: 'kill', victim: 3 }), target(null))).toEqual({
      kind: 'failed',
      reason: naming('worker 3'),
    });
    expect(await performFault(planned({ kind: 'corrupt', victim: 3 }), target(process.pid))).toEqual({
      kind: 'failed',
      reason: naming(process.pid),
    });
    expect(await performFault(planned({ kind: 'coordinator' }), target(null))).toMatchObject({ kind: 'failed' });
    expect(await performFault(planned({ kind: 'fill', forMs: 100 }), target(null))).toMatchObject({
      kind: 'impossible',
    });
  });
});

describe.skipIf(process.platform !== 'linux')('leftoversOf', () => {
  it('finds leftover processes, sockets and temporary files', async () => {
    const mark = randomUUID();
    const temporary = join(folder, mark);
    mkdirSync(temporary);
    const before = snapshotHost();
    const child = await startProcess(mark);
    expect(processesWith(mark).map(({ pid }) => pid)).toEqual([child.pid]);
    expect(readUsage(child.pid)?.descriptors).toBeGreaterThan(2);
    const server = createServer().listen(join(folder, `circlet-${mark}`));
    await once(server, 'listening');
    writeFileSync(join(temporary, 'half-written'), '');
    const options = { mark, temporary, before, pids: new Set([child.pid]), goneMs: 0 };
    const left = await leftoversOf(options);
    expect(left.map((text) => text.replace(/ \/.*circlet-/, ' circlet-'))).toEqual([
      expect.stringMatching(`process ${child.pid}: .*node`),
      `socket circlet-${mark}`,
      naming('half-written'),
    ]);
    child.kill('SIGKILL');
    server.close();
    rmSync(join(temporary, 'half-written'));
    expect(await leftoversOf({ ...options, goneMs: 120_000 })).toEqual([]);
  });
});
