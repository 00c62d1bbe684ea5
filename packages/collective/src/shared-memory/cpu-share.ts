import { readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';

/**
 * Returns this process's share of the CPUs that it may use. Only the ranks that may use some of the same CPUs compete
 * for them, so those that are bound to another NUMA node, or to cores of their own, do not count.
 *
 * @param pids - The processes of all ranks of this host, this one included.
 */
export function cpuShare(pids: readonly number[]): number {
  const ownCpus = cpuMaskOf(process.pid);
  const numSharing = pids.filter((pid) => (cpuMaskOf(pid) & ownCpus) !== 0n).length;
  return availableParallelism() / numSharing;
}

/** Returns one bit for each CPU that a process may use. All are set if the system does not tell. */
function cpuMaskOf(pid: number): bigint {
  try {
    const [, words = ''] = /^Cpus_allowed:\s*(\S+)$/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8')) ?? [];
    return BigInt(`0x${words.replaceAll(',', '')}`);
  } catch {
    return -1n;
  }
}
