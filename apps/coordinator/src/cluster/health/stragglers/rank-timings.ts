import type { ControlBodies } from '@circlet/protocol';

/** The step timings and host load that a rank reports about once a second. */
export type TimingReport = ControlBodies['pace'];

/** One rank's timings, summed over a few steps. They are compared between ranks to find one that slows the others. */
export interface RankTimings {
  readonly rank: number;
  readonly host: string;
  readonly steps: number;
  readonly lastStep: number;
  readonly seconds: number;
  readonly dataSeconds: number;
  readonly computeSeconds: number;
  /** How long its images were being read or decoded, beside the steps. */
  readonly loadingSeconds?: number;
  /** Its share of the global batch. */
  readonly imagesPerStep?: number | undefined;
  readonly exchangedBytes: number;
  /** How long data was in flight to each other rank. */
  readonly busySeconds: ReadonlyMap<number, number>;
  /** The host's last reported load. */
  readonly load: HostLoad;
}

export interface HostLoad {
  /** The load average of the last minute. */
  readonly load: number;
  readonly cores: number;
  /** The fractions of time that processes waited for a CPU, and that other VMs took it. Negative means unknown. */
  readonly cpuPressure: number;
  readonly cpuSteal: number;
}

export function emptyTimings(rank: number, host: string): RankTimings {
  const load = { load: 0, cores: 1, cpuPressure: -1, cpuSteal: -1 };
  const sums = { steps: 0, lastStep: 0, seconds: 0, dataSeconds: 0, computeSeconds: 0, exchangedBytes: 0 };
  return { rank, host, ...sums, busySeconds: new Map(), load };
}

export function accumulateTimings(sums: RankTimings, timing: TimingReport): RankTimings {
  const busySeconds = new Map(sums.busySeconds);
  timing.edges.forEach(({ to, share }) => busySeconds.set(to, (busySeconds.get(to) ?? 0) + share * timing.seconds));
  const { load, cores, cpuPressure, cpuSteal } = timing;
  return {
    ...sums,
    steps: sums.steps + timing.steps,
    lastStep: timing.lastStep,
    seconds: sums.seconds + timing.seconds,
    dataSeconds: sums.dataSeconds + timing.dataSeconds,
    computeSeconds: sums.computeSeconds + timing.computeSeconds,
    loadingSeconds: (sums.loadingSeconds ?? 0) + (timing.loadingSeconds ?? 0),
    imagesPerStep: timing.imagesPerStep || sums.imagesPerStep,
    exchangedBytes: sums.exchangedBytes + timing.exchangedBytes,
    busySeconds,
    load: { load, cores: Math.max(1, cores), cpuPressure, cpuSteal },
  };
}
