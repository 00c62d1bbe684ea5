import { type ClusterTally, startCluster } from './cluster.ts';
import { befall } from './faults.ts';
import { longestPauseMs } from './liveness.ts';
import type { Schedule } from './schedule.ts';
import type { Plant } from './worker.ts';
import { loadWorkerCode } from './worker-code.ts';

/** The result of one simulated fault schedule. */
export interface ScheduleResult {
  /** The first violated invariant, or null if all held. */
  readonly problem: { readonly invariant: string; readonly text: string; readonly atMs: number } | null;
  readonly events: number;
  readonly virtualMs: number;
  readonly tally: ClusterTally;
  readonly faults: Readonly<Record<string, number>>;
  /** The last lines of the simulation's log. */
  readonly last: readonly string[];
}

const MAX_LINES = 60;
/** This deadline exceeds the longest quarantine, restart backoff and wait for workers together. */
const END_MS = 1_200_000;
/** This limit on events ends a simulation whose virtual time does not advance. */
const MAX_EVENTS = 5_000_000;

export interface RunOptions {
  readonly plant?: Plant | null;
  /** Receives every line of the log. */
  readonly tell?: (line: string) => void;
}

/** Simulates a job under a fault schedule until it ends. The same schedule always gives the same result. */
export async function runSchedule(
  schedule: Schedule,
  { plant = null, tell: tellAll }: RunOptions = {},
): Promise<ScheduleResult> {
  const { seed, cluster: settings, faults } = schedule;
  /** The log's lines are formatted lazily, because most are never read. */
  const last: (readonly [ms: number, text: () => string])[] = [];
  let problem: ScheduleResult['problem'] = null;
  let nowMs = (): number => 0;
  const lineOf = ([ms, text]: (typeof last)[number]): string => `${(ms / 1000).toFixed(3)} ${text()}`;
  const tell = (text: () => string): void => {
    const one = [nowMs(), text] as const;
    last.push(one);
    if (last.length > 2 * MAX_LINES) last.splice(0, MAX_LINES);
    tellAll?.(lineOf(one));
  };
  const fail = (invariant: string, text: string): void => {
    tell(() => `FAILED ${invariant}: ${text}`);
    problem ??= { invariant, text, atMs: nowMs() };
  };
  const cluster = startCluster({ seed, settings, plant, tell, fail, linkWorker: await loadWorkerCode() });
  const { clock, network } = cluster;
  nowMs = () => clock.nowMs;
  const happened = befall(cluster, faults, tell);
  const calmMs = Math.max(0, ...faults.map(({ atMs, forMs }) => atMs + forMs)) + 1;
  clock.after(calmMs, () => {
    tell(() => 'all faults are over');
    network.healAll();
    cluster.workers.forEach(({ process }) => process.go());
  });
  // A user who starts the workers by hand replaces those that are missing.
  const topUp = (): void => {
    const { workers } = cluster;
    const sound = workers.filter(
      ({ process, soundness, isLeaving }) => process.isAlive && soundness === 'sound' && !isLeaving,
    );
    if (!settings.isLaunched)
      for (let missing = settings.numWorkers - sound.length; missing > 0; missing--) cluster.join('sound');
    clock.after(20_000, topUp);
  };
  clock.after(calmMs, topUp);
  const stepMs = settings.computeMs + longestPauseMs(settings) / 4;
  const endMs = calmMs + END_MS + 4 * settings.totalSteps * stepMs;
  while (problem === null && !cluster.isComplete && clock.advance()) {
    await new Promise((resolve) => setImmediate(resolve));
    if (clock.nowMs > endMs)
      fail('progress', `the job is not complete ${Math.round(END_MS / 1000)} s after the last fault`);
    if (clock.numEvents > MAX_EVENTS) fail('progress', `${MAX_EVENTS} events and no end`);
  }
  return {
    problem,
    events: clock.numEvents,
    virtualMs: clock.nowMs,
    tally: cluster.tally,
    faults: happened,
    last: last.slice(-MAX_LINES).map(lineOf),
  };
}
