import { existsSync } from 'node:fs';
import { availableParallelism, totalmem } from 'node:os';
import { dirname, join } from 'node:path';
import { freeMemoryBytes, readOrEmpty } from '@circlet/common/internal';

/** The limits that a container or a batch scheduler has set on this process's cgroup. Null means no limit. */
export interface CgroupLimits {
  readonly cores: number | null;
  readonly memoryBytes: number | null;
}

/** cgroup v1 reports "no limit" as a number above this. */
const NO_LIMIT_BYTES = 2 ** 60;

const LIMITS_OF = { 1: limitsOfVersion1, 2: limitsOfVersion2 };

/**
 * The file with the memory of a cgroup and its descendants, and the keys of `memory.stat` for the part that the kernel
 * reclaims before it kills. `file` and `cache` would include tmpfs and shared memory, which it cannot drop. In v1, only
 * the keys with `total_` include the descendants. See admin-guide/cgroup-v2 and cgroup-v1/memory in Linux's documentation.
 */
const MEMORY_USAGE = {
  1: { usageFile: 'memory.usage_in_bytes', reclaimable: ['total_inactive_file', 'total_active_file'] },
  2: { usageFile: 'memory.current', reclaimable: ['inactive_file', 'active_file', 'slab_reclaimable'] },
};

/**
 * Returns the lowest limits of this process's cgroup and its ancestors, if any (Linux). Tests replace `root`.
 * With `onlyHard`, a memory limit counts only if the kernel kills at it.
 */
export function cgroupLimits(root = '/', onlyHard = false): CgroupLimits {
  const limits = ownCgroups(root).map(({ folder, version }) => LIMITS_OF[version](folder, onlyHard));
  return {
    cores: minLimit(limits.map(({ cores }) => cores)),
    memoryBytes: minLimit(limits.map(({ memoryBytes }) => memoryBytes)),
  };
}

/** Returns the memory that this process can still take from its host, from its cgroup and from each ancestor of that. */
export function freeUsableBytes(root = '/'): number {
  const freeBytes = ownCgroups(root).map(({ folder, version }) => {
    const { usageFile, reclaimable } = MEMORY_USAGE[version];
    const stat = readOrEmpty(join(folder, 'memory.stat'));
    const bytesOf = (key: string): number => Number(new RegExp(`^${key} (\\d+)$`, 'm').exec(stat)?.[1] ?? 0);
    const chargedBytes = Number(readOrEmpty(join(folder, usageFile))) || 0;
    const usedBytes = reclaimable.reduce((bytes, key) => bytes - bytesOf(key), chargedBytes);
    return (LIMITS_OF[version](folder).memoryBytes ?? Infinity) - Math.max(0, usedBytes);
  });
  return Math.max(0, Math.min(freeMemoryBytes(), ...freeBytes));
}

/** Lists this process's cgroups and their ancestors. */
function ownCgroups(root: string): { folder: string; version: 1 | 2 }[] {
  const memberships = readOrEmpty(join(root, 'proc/self/cgroup'));
  return memberships
    .trim()
    .split('\n')
    .flatMap((line) => {
      // A line is `0::/path` in cgroup v2, and like `4:memory:/path` in v1.
      const [, controllers = '', path = ''] = /^\d+:([^:]*):(.*)$/.exec(line) ?? [];
      const version = controllers === '' ? 2 : 1;
      return controllers
        .split(',')
        .flatMap((name) => groupAndAncestors(join(root, 'sys/fs/cgroup', name), path))
        .map((folder) => ({ folder, version }));
    });
}

/** Returns how many cores this process can keep busy: those of its CPU affinity, capped by its cgroup's CPU quota. */
export function usableCores({ cores }: CgroupLimits = cgroupLimits()): number {
  return Math.max(1, Math.min(availableParallelism(), Math.floor(cores ?? Infinity)));
}

/** Returns the host's memory, capped by the cgroup's limit. */
export function usableMemoryBytes({ memoryBytes }: CgroupLimits = cgroupLimits()): number {
  return Math.min(totalmem(), memoryBytes ?? Infinity);
}

/** Lists the existing folders of a cgroup and its ancestors. In a container, only the root of the path exists. */
function groupAndAncestors(mount: string, path: string): string[] {
  const folders: string[] = [];
  for (let folder = join(mount, path); folder.startsWith(mount); folder = dirname(folder)) folders.push(folder);
  return folders.filter((folder) => existsSync(folder));
}

function limitsOfVersion2(folder: string, onlyHard = false): CgroupLimits {
  const [quota, period] = readOrEmpty(join(folder, 'cpu.max')).split(/\s+/).map(Number);
  // Above `memory.high`, the kernel throttles the processes until they all but stand still.
  const memoryFiles = onlyHard ? ['memory.max'] : ['memory.max', 'memory.high'];
  return {
    cores: quotaInCores(quota, period),
    memoryBytes: minLimit(memoryFiles.map((name) => parseMemoryLimit(readOrEmpty(join(folder, name))))),
  };
}

function limitsOfVersion1(folder: string): CgroupLimits {
  const quota = Number(readOrEmpty(join(folder, 'cpu.cfs_quota_us')));
  const period = Number(readOrEmpty(join(folder, 'cpu.cfs_period_us')));
  return {
    cores: quotaInCores(quota, period),
    memoryBytes: parseMemoryLimit(readOrEmpty(join(folder, 'memory.limit_in_bytes'))),
  };
}

function quotaInCores(quota = NaN, period = NaN): number | null {
  return quota > 0 && period > 0 ? quota / period : null;
}

function parseMemoryLimit(text: string): number | null {
  const value = Number(text);
  return value > 0 && value < NO_LIMIT_BYTES ? value : null;
}

function minLimit(limits: readonly (number | null)[]): number | null {
  const values = limits.filter((value) => value !== null);
  return values.length === 0 ? null : Math.min(...values);
}
