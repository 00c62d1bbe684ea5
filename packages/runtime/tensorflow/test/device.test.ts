import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import type { Gpu } from '../src/hardware/nvidia-smi.ts';
import { defaultDecoders } from '../src/hardware/decoders.ts';
import { claimAssignedGpu, claimFreeGpu } from '../src/hardware/gpu-claim.ts';
import { bindToCpus, numaBindingOf } from '../src/hardware/numa.ts';

const isLinux = process.platform === 'linux';

/** Claims are host-wide, so every test has UUIDs of its own. */
function newGpus(count: number): Gpu[] {
  return Array.from({ length: count }, (_, index) => {
    const board = { index: String(index), uuid: `GPU-${randomUUID()}`, busId: '' };
    return { id: board.index, uuid: board.uuid, name: 'H100', capability: 9, board };
  });
}

function folderWith(files: Readonly<Record<string, string | Uint8Array>>): Disposable & { readonly path: string } {
  const path = mkdtempSync(join(tmpdir(), 'circlet-device-'));
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(path, name)), { recursive: true });
    writeFileSync(join(path, name), content);
  }
  return { path, [Symbol.dispose]: () => rmSync(path, { recursive: true }) };
}

describe.runIf(isLinux)('GPU claims', () => {
  it('give workers that start together a GPU each, and refuse one too many', async () => {
    // They are like the MIG slices of one board.
    const gpus = newGpus(4).map((gpu, _, all) => ({ ...gpu, board: all[0]!.board }));
    const claims = await Promise.all(gpus.map(() => claimFreeGpu(gpus, 0)));
    expect(claims.map(({ gpu }) => gpu.id).toSorted()).toEqual(['0', '1', '2', '3']);
    await expect(claimFreeGpu(gpus, 0)).rejects.toMatchObject({ code: 'CIRCLET_TENSORFLOW_DEVICE' });
    claims.forEach((claim) => claim[Symbol.dispose]());
  });

  it('keep others off an assigned GPU, and let it be shared on purpose', async () => {
    const gpus = newGpus(2);
    using first = await claimAssignedGpu(gpus[0] as Gpu);
    using second = await claimAssignedGpu(gpus[0] as Gpu);
    using third = await claimFreeGpu(gpus, 0);
    expect([first, second, third].map(({ gpu }) => gpu.id)).toEqual(['0', '0', '1']);
  });

  it('end with a process that is killed', async () => {
    const gpus = newGpus(1);
    const module = new URL('../dist/hardware/gpu-claim.js', import.meta.url).href;
    const script = `await (await import('${module}')).claimFreeGpu(${JSON.stringify(gpus)}); console.log(); process.stdin.resume();`;
    const holder = spawn(process.execPath, ['--input-type=module', '-e', script], { env: {} });
    await once(holder.stdout, 'data');
    await expect(claimFreeGpu(gpus, 0)).rejects.toMatchObject({ code: 'CIRCLET_TENSORFLOW_DEVICE' });
    holder.kill('SIGKILL');
    using claim = await claimFreeGpu(gpus, 120_000);
    expect(claim.gpu).toBe(gpus[0]);
  });
});

describe('NUMA binding', () => {
  it.each([
    ['two sockets', '1', '0-15', 4, { node: 1, cpus: [4, 5, 6, 7, 12, 13, 14, 15] }],
    ['a cpuset across both', '1', '2-5', 1, { node: 1, cpus: [4, 5] }],
    ['a cpuset on the other socket', '1', '0-3', 1, null],
    ['more threads than the node has CPUs', '1', '0-15', 16, null],
    ['too few CPUs for both GPUs of the node', '1', '0-15', 5, null],
    ['an unknown node', '-1', '0-15', 1, null],
  ])('with %s', (_what, node, allowed, minCpus, expected) => {
    using root = folderWith({
      'sys/bus/pci/devices/0000:1a:00.0/numa_node': `${node}\n`,
      'sys/bus/pci/drivers/nvidia/0000:1a:00.0/numa_node': `${node}\n`,
      'sys/bus/pci/drivers/nvidia/0000:1b:00.0/numa_node': `${node}\n`,
      'sys/bus/pci/drivers/nvidia/0000:8a:00.0/numa_node': '0\n',
      'sys/devices/system/node/node1/cpulist': '4-7,12-15\n',
      'proc/self/status': `Name:\tnode\nCpus_allowed_list:\t${allowed}\nMems_allowed_list:\t0-1\n`,
    });
    expect(numaBindingOf('00000000:1A:00.0', minCpus, root.path)).toEqual(expected);
  });
});

describe('decoder processes', () => {
  it('default to one on the CPU, and follow cores and memory on a GPU', () => {
    const [gpu = null] = newGpus(1);
    const count = (cores: number, memoryBytes = 1e11): number =>
      defaultDecoders({ gpu, cores, memoryBytes, numaNode: null });
    expect([count(1), count(12), count(128), count(128, 4e9)]).toEqual([1, 9, 16, 2]);
    expect(defaultDecoders({ gpu: null, cores: 64, memoryBytes: 1e11, numaNode: null })).toBe(1);
  });
});

// This comes last, because it confines the test's own process.
it.runIf(isLinux)('binds the process to the given CPUs', () => {
  const allowed = (): string =>
    /^Cpus_allowed_list:\s*(.*)$/m.exec(readFileSync('/proc/self/status', 'utf8'))?.[1] ?? '';
  const last = /\d+$/.exec(allowed())?.[0];
  expect(bindToCpus([Number(last)])).toBe(true);
  expect(allowed()).toBe(last);
});
