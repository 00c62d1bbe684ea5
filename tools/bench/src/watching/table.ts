import { availableParallelism } from 'node:os';
import { median } from '../report.ts';
import { watchRun, type WatchedRun } from './one-run.ts';
import type { WatchingOptions } from './options.ts';
import { type Usage, usageIn } from './samples.ts';
import { type Watcher, WATCHERS } from './watchers.ts';

/** The cost of one kind of monitoring, over all turns. */
export interface WatchingRow {
  readonly watcher: Watcher;
  readonly isTraced: boolean;
  /** The coordinator's CPU time, as a percentage of this machine's cores. */
  readonly coordinator: number;
  /** The milliseconds of JavaScript per step, over all workers. */
  readonly workerThreads: number;
  /** The extra CPU time of all processes in percent, relative to the same turn without monitoring or a trace. */
  readonly added: number;
  /** The median and maximum of the coordinator's longest event loop iteration in each second, in milliseconds. */
  readonly work: number;
  readonly mostWork: number;
  /** The number of seconds with an iteration above 5 ms, out of all that were sampled. */
  readonly long: number;
  readonly seconds: number;
  /** The median of each second's largest timer delay, including waits for a core, in milliseconds. */
  readonly delay: number;
}

/** The results that `--json` prints. */
export interface WatchingReport {
  readonly rows: readonly WatchingRow[];
}

const MOST_MS = 5;

export async function watchAll(options: WatchingOptions): Promise<WatchingReport> {
  const turns: Record<'plain' | 'traced', WatchedRun>[] = [];
  while (turns.length < options.turns) {
    // The order alternates, so that other load on the machine affects both runs alike.
    const isTracedFirst = turns.length % 2 === 1;
    const first = await watchRun(options, isTracedFirst);
    const second = await watchRun(options, !isTracedFirst);
    turns.push(isTracedFirst ? { plain: second, traced: first } : { plain: first, traced: second });
    console.log(`turn ${turns.length} of ${options.turns}`);
  }
  const rows = [false, true].flatMap((isTraced) => WATCHERS.map((watcher) => rowOf(turns, watcher, isTraced)));
  print(rows);
  return { rows };
}

function rowOf(
  turns: readonly Readonly<Record<'plain' | 'traced', WatchedRun>>[],
  watcher: Watcher,
  isTraced: boolean,
): WatchingRow {
  const usages = turns.map(({ plain, traced }) => usageOf(isTraced ? traced : plain, watcher));
  const before = turns.map(({ plain }) => usageOf(plain, 'nobody'));
  const works = usages.flatMap((usage) => usage.works);
  return {
    watcher,
    isTraced,
    coordinator: median(usages.map(({ coordinator }) => ofCores(coordinator))),
    workerThreads: median(usages.map(({ workerThreads }) => 1_000 * workerThreads)),
    added: median(usages.map((usage, turn) => addedTo(before[turn] as Usage, usage))),
    work: median(works),
    mostWork: Math.max(...works),
    long: works.filter((ms) => ms > MOST_MS).length,
    seconds: works.length,
    delay: median(usages.flatMap(({ delays }) => delays)),
  };
}

function usageOf({ processes, stepsMs, windows }: WatchedRun, watcher: Watcher): Usage {
  return usageIn(processes, stepsMs, windows[watcher]);
}

/**
 * Returns the added CPU time. The coordinator's is counted per second and the workers' per step, so that neither
 * depends on the training speed.
 */
function addedTo(before: Usage, usage: Usage): number {
  return (
    ofCores(usage.coordinator - before.coordinator) + (100 * (usage.workerThreads - before.workerThreads)) / before.all
  );
}

function ofCores(secondsInASecond: number): number {
  return (100 * secondsInASecond) / availableParallelism();
}

function print(rows: readonly WatchingRow[]): void {
  console.log(`
                      coordinator  workers' JS      added      coordinator's event loop, ms
                       % of cores    ms a step          %       work    most  > 5 ms   delay`);
  for (const row of rows) {
    const name = `${row.isTraced ? '--trace, ' : ''}${row.watcher}`;
    const shares = [row.coordinator, row.workerThreads, row.added].map((share) => share.toFixed(2).padStart(11));
    const times = [row.work, row.mostWork].map((ms) => ms.toFixed(1).padStart(8));
    const long = `${row.long}/${row.seconds}`.padStart(8);
    console.log(`${name.padEnd(20)}${shares.join('')}   ${times.join('')}${long}${row.delay.toFixed(1).padStart(8)}`);
  }
}
