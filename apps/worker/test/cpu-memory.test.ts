import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { temporaryFolder } from '@circlet/testing/folders';
import { expect, it } from 'vitest';
import { CpuMemory, readHostMemory, roomInHost } from '../src/cpu-memory.ts';
import { ShareTooLarge } from '../src/errors.ts';

const GIB = 2 ** 30;

// A generation has one letter for each worker's host. The share needs between 4 and 8 GiB.
it.each([
  ['a roomy host', ['aaaa', 'a'], 32, 32, true],
  ['a host whose lost workers need their part again', ['aaaa', 'a'], 16, 32, false],
  ['the same host, seen by a replacement', ['a'], 16, 32, false],
  ['a host that has lost none of its own workers', ['aabb', 'aa'], 16, 32, true],
  ['a host that has taken in a further worker', ['abcd', 'aa'], 8, 32, false],
  ['a large host that other programs fill', ['aaaa', 'a'], 64, 2, false],
])('tells whether a larger share fits on %s', (_what, generations, usable, free, fits) => {
  const memory = new CpuMemory(1, () => ({ usableBytes: usable * GIB, freeBytes: free * GIB, ownBytes: GIB / 2 }));
  for (const hosts of generations) memory.enter({ rank: 0, members: [...hosts].map((host) => ({ host })) }, 4);
  const check = expect(() => memory.assertFits(3 * GIB));
  if (fits) check.not.toThrow();
  else check.toThrow(ShareTooLarge);
  expect(memory.fits(3 * GIB)).toBe(fits);
});

it.each([
  ['what no program holds', { usableBytes: 10, freeBytes: 3, ownBytes: 2 }, 3],
  ["a container's limit, if it hides its usage", { usableBytes: 10, freeBytes: 10, ownBytes: 2 }, 8],
  ['nothing above that limit', { usableBytes: 10, freeBytes: 10, ownBytes: 12 }, 0],
])('has room for %s', (_what, memory, bytes) => {
  expect(roomInHost(memory)).toBe(bytes);
});

// The cgroup `pod` may take 1,000 bytes and is charged with 900. Of its page cache, 300 are files and 200 shared memory.
it.each([
  [
    'v2',
    '0::/pod/job',
    {
      'pod/memory.max': 1000,
      'pod/memory.current': 900,
      'pod/memory.stat': 'anon 350\nfile 500\nshmem 200\ninactive_file 100\nactive_file 200\nslab_reclaimable 50',
      'pod/job/memory.max': 'max',
      'pod/job/memory.current': 10,
    },
    450,
  ],
  [
    'v1',
    '4:memory:/pod/job\n0::/',
    {
      'memory/pod/memory.limit_in_bytes': 1000,
      'memory/pod/memory.usage_in_bytes': 900,
      'memory/pod/memory.stat':
        'inactive_file 0\nactive_file 0\ntotal_cache 500\ntotal_inactive_file 100\ntotal_active_file 200',
      'memory/pod/job/memory.limit_in_bytes': 800,
      'memory/pod/job/memory.usage_in_bytes': 10,
    },
    400,
  ],
  ['v2 with a lower memory.high', '0::/', { 'memory.max': 1000, 'memory.high': 700, 'memory.current': 100 }, 600],
  ['v2 with a higher memory.high', '0::/', { 'memory.max': 1000, 'memory.high': 2000, 'memory.current': 100 }, 900],
  ["v2 with a parent's memory.high", '0::/job', { 'memory.high': 700, 'job/memory.high': 'max' }, 700],
  ['a container that hides its usage', '0::/docker/abc', { 'memory.max': 1000 }, 1000],
])('counts what its cgroups hold and cannot reclaim, in %s', async (_what, memberships, files, freeBytes) => {
  await using root = await temporaryFolder();
  for (const [name, text] of Object.entries({ ...files, '../../../proc/self/cgroup': memberships })) {
    const path = join(root.path, 'sys/fs/cgroup', name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, `${text}\n`);
  }
  expect(readHostMemory(root.path)).toMatchObject({ freeBytes });
});
