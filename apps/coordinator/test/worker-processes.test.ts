import { spawn } from 'node:child_process';
import { naming } from '@circlet/testing/matchers';
import { describe, expect, it, onTestFinished } from 'vitest';
import { Router } from 'zeromq';
import { hostProcessTree } from '../src/cluster/processes/process-tree.ts';
import { startWorkers } from '../src/cluster/processes/worker-processes.ts';

const tree = hostProcessTree();

describe('a worker of a coordinator that was killed', () => {
  it('is monitored by the next coordinator, and killed with its children', async () => {
    const code = 'setInterval(() => undefined, 1000)';
    const children = [0, 1].map(() => spawn(process.execPath, ['-e', code], { detached: true, stdio: 'ignore' }));
    const adopted = children.map(({ pid = 0 }, slot) => ({ slot, pid, began: tree.info(pid)?.began ?? '' }));
    // A number that another process has by now.
    const reused = { slot: 2, pid: process.pid, began: 'long ago' };
    const ends: unknown[] = [];
    const each = { threads: 1, gpus: [], verbose: false, environment: process.env, joinToken: () => null, tree };
    const workers = startWorkers(
      { numWorkers: 3, coordinatorAddress: 'nowhere', patienceMs: 1, ...each, adopted: [...adopted, reused] },
      { exited: (...end) => ends.push(end), line: () => undefined },
    );
    expect(workers.started).toHaveLength(3);
    await expect.poll(() => ends).toEqual([[2, naming('ended'), false, []]]);
    expect(workers.started).toEqual(adopted);
    children[0]?.kill('SIGKILL');
    await expect.poll(() => ends.length).toBe(2);
    workers.kill();
    await workers.ended();
    expect(ends).toContainEqual([0, naming('ended'), false, []]);
    expect(ends).toContainEqual([1, naming('ended'), false, []]);
  });
});

describe('a worker that exits', () => {
  const each = { numWorkers: 1, threads: 1, gpus: [], verbose: false, joinToken: () => null, patienceMs: 1_000 };

  it("is reported with advice and without V8's stack when it ran out of memory", async () => {
    const ends: unknown[] = [];
    const environment = { ...process.env, NODE_OPTIONS: '--max-old-space-size=2' };
    const workers = startWorkers(
      { ...each, coordinatorAddress: 'nowhere', environment, tree },
      { exited: (...end) => ends.push(end), line: () => undefined },
    );
    await workers.ended();
    const lines = [
      expect.stringMatching(/JavaScript (heap )?out of memory|javascript OOM/),
      naming('batch.microBatchSize'),
    ];
    expect(ends).toEqual([[0, naming('memory'), true, lines]]);
  });

  it('is reported as a possible OOM kill when the kernel has killed processes', async () => {
    const ends: unknown[][] = [];
    // A coordinator that never answers.
    const silent = new Router({ linger: 0 });
    onTestFinished(() => silent.close());
    await silent.bind('tcp://127.0.0.1:*');
    let numEnded = 3;
    const busy = { ...tree, numOomKills: () => numEnded };
    const workers = startWorkers(
      {
        ...each,
        coordinatorAddress: silent.lastEndpoint ?? '',
        patienceMs: 60_000,
        environment: process.env,
        tree: busy,
      },
      { exited: (...end) => ends.push(end), line: () => undefined },
    );
    numEnded++;
    workers.kill();
    await workers.ended();
    const lines = [naming('memory')];
    expect(ends).toEqual([[0, naming('SIGKILL'), true, lines]]);
  });

  it('is reported with its exit code and its output', async () => {
    const ends: unknown[] = [];
    const workers = startWorkers(
      {
        numWorkers: 2,
        // The worker program refuses this before it does anything else.
        coordinatorAddress: 'nowhere',
        threads: 1,
        gpus: [],
        verbose: false,
        environment: process.env,
        joinToken: () => null,
        patienceMs: 1_000,
        tree,
      },
      { exited: (...end) => ends.push(end), line: () => undefined },
    );
    await workers.ended();
    const lines = [naming('--coordinator', 'nowhere')];
    expect(ends).toHaveLength(2);
    expect(ends).toContainEqual([0, naming(2), false, lines]);
    expect(ends).toContainEqual([1, naming(2), false, lines]);
  });
});
