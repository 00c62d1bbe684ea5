import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import koffi from 'koffi';

export interface NumaBinding {
  readonly node: number;
  readonly cpus: readonly number[];
}

/**
 * Returns the CPUs of a GPU's NUMA node that this process may use. Returns null when binding to them gains nothing or would
 * starve the worker: the node is unknown, the process is confined to it already, or it offers fewer than `minCpus` for
 * each of its GPUs.
 *
 * @param busId The PCI address as nvidia-smi prints it, `00000000:1A:00.0`.
 * @param root The root of the file system, for tests.
 */
export function numaBindingOf(busId: string, minCpus: number, root = '/'): NumaBinding | null {
  try {
    const read = (path: string): string => readFileSync(join(root, path), 'utf8');
    // sysfs writes the PCI domain with four digits, unless it needs more.
    const address = busId.toLowerCase().replace(/^0+(?=[\da-f]{4,}:)/, '');
    const node = Number(read(`sys/bus/pci/devices/${address}/numa_node`));
    const allowed = new Set(parseCpuList(/^Cpus_allowed_list:(.*)$/m.exec(read('proc/self/status'))?.[1] ?? ''));
    const cpus = parseCpuList(read(`sys/devices/system/node/node${node}/cpulist`)).filter((cpu) => allowed.has(cpu));
    const driver = 'sys/bus/pci/drivers/nvidia';
    const gpus = existsSync(join(root, driver))
      ? readdirSync(join(root, driver)).filter((name) => name.includes(':'))
      : [];
    const numGpusOnNode = gpus.filter((name) => Number(read(`${driver}/${name}/numa_node`)) === node).length;
    const hasEnoughCpus = cpus.length >= Math.max(1, minCpus) * Math.max(1, numGpusOnNode);
    const isAlreadyConfined = cpus.length >= allowed.size;
    return hasEnoughCpus && !isAlreadyConfined ? { node, cpus } : null;
  } catch {
    // Virtual machines and single-socket hosts report node -1, and some containers have no sysfs.
    return null;
  }
}

/**
 * Confines all threads of this process to the given CPUs. Later threads and decoder processes inherit that, and Linux places
 * their memory on the same node. Returns false when the system refuses.
 */
export function bindToCpus(cpus: readonly number[]): boolean {
  const setAffinity = koffi.load(null).func('sched_setaffinity', 'int', ['int', 'size_t', 'const uint8_t *']);
  // The mask is a whole number of 64-bit words. CPU n is bit n mod 8 of byte ⌊n / 8⌋.
  const mask = Buffer.alloc(8 * Math.ceil((Math.max(...cpus) + 1) / 64));
  for (const cpu of cpus) mask[cpu >> 3] = (mask[cpu >> 3] ?? 0) | (1 << (cpu & 7));
  if (setAffinity(process.pid, mask.length, mask) !== 0) return false;
  for (const thread of readdirSync('/proc/self/task')) setAffinity(Number(thread), mask.length, mask);
  return true;
}

/** Expands a list such as `0-3,8`. */
function parseCpuList(text: string): number[] {
  return [...text.matchAll(/(\d+)(?:-(\d+))?/g)].flatMap(([, first, last = first]) =>
    Array.from({ length: Number(last) - Number(first) + 1 }, (_, offset) => Number(first) + offset),
  );
}
