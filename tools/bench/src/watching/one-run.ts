import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { startLineProcess } from '../line-process.ts';
import type { WatchingOptions } from './options.ts';
import { PROBE_FOLDER, readSamples, type Sample, type Window } from './samples.ts';
import { watch, type Watcher, WATCHERS } from './watchers.ts';

/** The resource samples of a run, with the time windows in which each kind of monitoring was active. */
export interface WatchedRun {
  readonly processes: readonly (readonly Sample[])[];
  /** The time at which each step was applied. */
  readonly stepsMs: readonly number[];
  readonly windows: Readonly<Record<Watcher, readonly Window[]>>;
}

const COORDINATOR = join(import.meta.dirname, '../../../../apps/coordinator/dist/main.js');
const PROBE = pathToFileURL(join(import.meta.dirname, 'probe.js')).href;
/**
 * By this step, all graphs are compiled, including those for other world sizes and for the 64 slices of the weights'
 * hash.
 */
const FIRST_STEPS = 66;
/** Each kind of monitoring gets this many windows, so that other changes during the run affect all kinds alike. */
const ROUNDS = 4;

export async function watchRun({ recipe, seconds }: WatchingOptions, isTraced: boolean): Promise<WatchedRun> {
  const folder = mkdtempSync(join(tmpdir(), 'circlet-watching-'));
  const probed = join(folder, 'probed');
  mkdirSync(probed);
  // Validations and checkpoints are off, because they would fall into only some of the windows.
  const length = ['--epochs=1000', '--set=validation.everyEpochs=0', '--set=checkpoints.everySteps=1000000'];
  const args = ['launch', '--workers=2', `--recipe=${recipe}`, ...length, `--run-dir=${join(folder, 'run')}`];
  const flags = ['--log-format=json', '--coordinator-wait=1', ...(isTraced ? ['--trace'] : [])];
  const environment = { NODE_OPTIONS: `--import=${PROBE}`, [PROBE_FOLDER]: probed };
  const run = startLineProcess('the run', process.execPath, [COORDINATOR, ...args, ...flags], environment);
  const windows: Record<Watcher, Window[]> = { nobody: [], page: [], metrics: [], both: [] };
  const stepsMs: number[] = [];
  let processes: readonly (readonly Sample[])[] = [];
  let isOver = false;
  try {
    let origin = '';
    for (let numSteps = 0; numSteps < FIRST_STEPS;) {
      const { event, text } = await run.next();
      if (event === 'step') numSteps++;
      origin = /dashboard is at (\S+)\//.exec(String(text))?.[1] ?? origin;
    }
    // The output is drained, because a full pipe would block the coordinator.
    const reading = (async () => {
      while (!isOver) if ((await run.next())['event'] === 'step') stepsMs.push(Date.now());
    })();
    reading.catch(() => undefined);
    for (let round = 0; round < ROUNDS; round++) {
      for (const watcher of round % 2 === 0 ? WATCHERS : WATCHERS.toReversed()) {
        const beginMs = Date.now();
        const watching = new AbortController();
        const watched = watch(origin, watcher, watching.signal);
        await Promise.race([sleep((1_000 * seconds) / ROUNDS), reading, watched.then(() => sleep(1_000 * seconds))]);
        watching.abort();
        await watched;
        windows[watcher].push({ beginMs, endMs: Date.now() });
      }
    }
  } finally {
    isOver = true;
    // The workers notice that their coordinator is gone, and exit.
    run.kill();
    await run[Symbol.asyncDispose]();
    processes = readSamples(probed);
    rmSync(folder, { recursive: true, force: true });
  }
  return { processes, stepsMs, windows };
}
