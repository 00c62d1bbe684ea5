import { availableParallelism, loadavg } from 'node:os';
import { readOrEmpty } from '@circlet/common/internal';

/** The load on this worker's host, which helps to explain a straggler. A fraction is −1 if it is unknown. */
export interface HostLoad {
  /** The one-minute load average. */
  readonly load: number;
  readonly cores: number;
  /** The fraction of the last ten seconds in which a process waited for a CPU (Linux's pressure stall information). */
  readonly cpuPressure: number;
  /** The fraction of time that the hypervisor gave to other virtual machines. */
  readonly cpuSteal: number;
}

/** The average over ten seconds reaches this value about three seconds after the CPUs have become overloaded. */
const BUSY_PRESSURE = 0.25;

/** Returns a function that reads the load. Its steal time covers the interval since the previous call. */
export function hostLoad(): () => HostLoad {
  let last = cpuTimes();
  return () => {
    const now = cpuTimes();
    const elapsed = now === null || last === null ? 0 : now.total - last.total;
    const cpuSteal = elapsed > 0 ? ((now?.steal ?? 0) - (last?.steal ?? 0)) / elapsed : -1;
    last = now;
    return { load: loadavg()[0] ?? 0, cores: availableParallelism(), cpuPressure: cpuPressure(), cpuSteal };
  };
}

/** Tells whether this host's processes queue for its CPUs, so that any work may take much longer than usual. */
export function isHostBusy(): boolean {
  const pressure = cpuPressure();
  return pressure < 0 ? (loadavg()[0] ?? 0) > availableParallelism() : pressure >= BUSY_PRESSURE;
}

/** Parses the percentage in a line such as `some avg10=1.52 avg60=…`. */
function cpuPressure(): number {
  const [, percent] = /^some avg10=([\d.]+)/.exec(readOrEmpty('/proc/pressure/cpu')) ?? [];
  return percent === undefined ? -1 : Number(percent) / 100;
}

/** Parses the ticks in `cpu user nice system idle iowait irq softirq steal guest …`. User time includes guest time. */
function cpuTimes(): { readonly total: number; readonly steal: number } | null {
  const [, ticks] = /^cpu +(.*)$/m.exec(readOrEmpty('/proc/stat')) ?? [];
  if (ticks === undefined) return null;
  const values = ticks.split(' ').slice(0, 8).map(Number);
  return { total: values.reduce((sum, value) => sum + value, 0), steal: values[7] ?? 0 };
}
