import { appendFileSync, existsSync, openSync, readSync } from 'node:fs';
import { join } from 'node:path';
import { monitorEventLoopDelay } from 'node:perf_hooks';
import { isMainThread } from 'node:worker_threads';
import { PROBE_FOLDER, type Sample } from './samples.ts';

// NODE_OPTIONS preloads this file into every process of a run. It writes the process's CPU usage to a file every
// second.

/** The benchmark looks for event loop iterations that take longer than this. */
const TURN_MS = 5;
const SAMPLE_MS = 1_000;

const folder = process.env[PROBE_FOLDER];
if (isMainThread && folder !== undefined) {
  const file = join(folder, `${process.pid}.jsonl`);
  const program = /apps\/(\w+)\//.exec(process.argv[1] ?? '')?.[1] ?? 'other';
  const delay = monitorEventLoopDelay({ resolution: TURN_MS });
  const threadMs = threadClock();
  // Only the JavaScript thread's time counts, because other threads do not delay messages.
  const computedMs = (): number => threadMs() ?? processorMs();
  let turnMs = computedMs();
  let workMs = 0;
  // Workers get no timer, because 400 wakeups a second would cost them more than the monitoring does.
  if (program === 'coordinator') {
    delay.enable();
    // This measures CPU time, because on a busy machine the wall time includes waiting for a core.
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

/** Returns a reader of the JavaScript thread's CPU milliseconds. It gives null if the system does not report them. */
function threadClock(): () => number | null {
  const path = '/proc/self/schedstat';
  if (!existsSync(path)) return () => null;
  const descriptor = openSync(path, 'r');
  // One buffer is reused, because allocating one for each reading would cause the pauses that are being measured.
  const line = Buffer.alloc(64);
  return () => parseInt(line.toString('latin1', 0, readSync(descriptor, line, 0, line.length, 0)), 10) / 1e6;
}
