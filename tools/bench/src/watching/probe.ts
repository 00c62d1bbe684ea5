import { appendFileSync, existsSync, openSync, readSync } from 'node:fs';
import { join } from 'node:path';
import { monitorEventLoopDelay } from 'node:perf_hooks';
import { isMainThread } from 'node:worker_threads';
import { PROBE_FOLDER, type Sample } from './samples.ts';

// Loaded into every process of a run, by NODE_OPTIONS: writes each second what the process has used, into a file of its own.

/** A turn of the event loop that takes longer is what the benchmark looks for. */
const TURN_MS = 5;
const SAMPLE_MS = 1_000;

const folder = process.env[PROBE_FOLDER];
if (isMainThread && folder !== undefined) {
  const file = join(folder, `${process.pid}.jsonl`);
  const program = /apps\/(\w+)\//.exec(process.argv[1] ?? '')?.[1] ?? 'other';
  const delay = monitorEventLoopDelay({ resolution: TURN_MS });
  const threadMs = threadClock();
  // The other threads' work keeps no message waiting.
  const computedMs = (): number => threadMs() ?? processorMs();
  let turnMs = computedMs();
  let workMs = 0;
  // Woken 400 times a second, workers would pay more for being measured than for being watched.
  if (program === 'coordinator') {
    delay.enable();
    // What a turn has computed, not how long it lasted: on a busy machine it waits for a processor too.
    setInterval(() => {
      const now = computedMs();
      workMs = Math.max(workMs, now - turnMs);
      turnMs = now;
    }, TURN_MS).unref();
  }
  setInterval(() => {
    const delayMs = Math.max(0, delay.max / 1e6 - TURN_MS);
    const sample: Sample = {
      program,
      atMs: Date.now(),
      processorMs: processorMs(),
      threadMs: threadMs(),
      workMs,
      delayMs,
    };
    appendFileSync(file, `${JSON.stringify(sample)}\n`);
    workMs = 0;
    delay.reset();
  }, SAMPLE_MS).unref();
}

function processorMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000;
}

/** Milliseconds of the thread that runs JavaScript; null where the system does not tell. */
function threadClock(): () => number | null {
  const path = '/proc/self/schedstat';
  if (!existsSync(path)) return () => null;
  const descriptor = openSync(path, 'r');
  // One for all readings: a buffer each would bring about the collections whose pauses are then found.
  const line = Buffer.alloc(64);
  return () => parseInt(line.toString('latin1', 0, readSync(descriptor, line, 0, line.length, 0)), 10) / 1e6;
}
