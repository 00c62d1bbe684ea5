import { existsSync } from 'node:fs';
import { availableParallelism, totalmem } from 'node:os';
import { dirname, join } from 'node:path';
import { readOrEmpty } from '@circlet/common/internal';

/** The limits that a container or a batch scheduler has set on this process's cgroup. Null means no limit. */
export interface CgroupLimits {
  readonly cores: number | null;
  readonly memoryBytes: number | null;
}

/** cgroup v1 reports "no limit" as a number above this. */
const NO_LIMIT_BYTES = 2 ** 60;

/** Returns the lowest limits of this process's cgroup and its ancestors, if any (Linux). Tests replace `root`. */
export function cgroupLimits(root = '/'): CgroupLimits {
  const memberships = readOrEmpty(join(root, 'proc/self/cgroup'));
  const limits = memberships
    .trim()
    .split('\n')
    .flatMap((line) => {
      // A line is `0::/path` in cgroup v2, and like `4:memory:/path` in v1.
      const [, controllers = '', path = ''] = /^\d+:([^:]*):(.*)$/.exec(line) ?? [];
      if (controllers === '') return groupAndAncestors(join(root, 'sys/fs/cgroup'), path).map(limitsOfVersion2);
      return controllers
        .split(',')
        .flatMap((name) => groupAndAncestors(join(root, 'sys/fs/cgroup', name), path).map(limitsOfVersion1));
    });
  return {
    cores: minLimit(limits.map(({ cores }) => cores)),
    memoryBytes: minLimit(limits.map(({ memoryBytes }) => memoryBytes)),
  };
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

function limitsOfVersion2(folder: string): CgroupLimits {
  const [quota, period] = readOrEmpty(join(folder, 'cpu.max')).split(/\s+/).map(Number);
  return {
    cores: quotaInCores(quota, period),
    memoryBytes: parseMemoryLimit(readOrEmpty(join(folder, 'memory.max'))),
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
