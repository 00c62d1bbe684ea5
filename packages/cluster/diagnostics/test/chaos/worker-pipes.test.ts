import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { spawnRecorded, WORKER_PIPES } from '@circlet/common';
import { expect, it, onTestFinished } from 'vitest';
import { growthOf } from '../../src/chaos/growth.ts';
import { takeVitals, type Vitals } from '../../src/chaos/vitals.ts';

it.runIf(process.platform === 'linux')(
  'counts other sockets as a leak, but not the pipes to running workers',
  async () => {
    // This process plays a coordinator that has taken over and then restarts two workers.
    const folder = mkdtempSync(join(tmpdir(), 'circlet-pipes-'));
    const server = createServer((socket) => {
      const resources = process.getActiveResourcesInfo().length;
      socket.resume().end(JSON.stringify({ kind: 'memory', heapUsed: 0, external: 0, resources }));
    }).listen(join(folder, String(process.pid)));
    onTestFinished(() => {
      server.close();
      rmSync(folder, { recursive: true, force: true });
    });
    await once(server, 'listening');
    const sample = async (workers: readonly number[]): Promise<Vitals[]> => {
      const all: Vitals[] = [];
      while (all.length < 8) all.push(...(await takeVitals(folder, process.pid, workers, 0)));
      return all;
    };
    const before = await sample([]);
    const grownAfter = async (workers: readonly number[]): Promise<string[]> =>
      growthOf([...before, ...(await sample(workers))])
        .filter(({ isGrown, unit, name }) => isGrown && unit === '' && name !== 'threads')
        .map(({ name }) => name);

    const pids = [0, 1].map(() => {
      const child = spawnRecorded('sleep', ['600'], { stdio: ['ignore', ...WORKER_PIPES] });
      onTestFinished(() => void child.kill());
      return child.pid as number;
    });
    expect(await grownAfter(pids)).toEqual([]);
    // The same sockets are a leak when they lead to no worker of the run.
    expect(await grownAfter([])).toEqual(['file descriptors', 'sockets', 'open Node handles']);
  },
);
