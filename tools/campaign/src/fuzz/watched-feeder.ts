import { fork } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { extname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Failure, FromFeeder, Given, Tally, Task } from './messages.ts';

/**
 * An input that takes this much wall time counts as a hang. It is far above the CPU limits, because the machine may be
 * busy.
 */
export const HANG_MS = 60_000;
const POLL_MS = 500;
/** This heap limit catches a parser that leaks its inputs. */
const HEAP_MEGABYTES = 384;

export interface Feeding {
  readonly failures: readonly Failure[];
  /** This is null if the process crashed or hung. */
  readonly tally: Tally | null;
  /** How the process ended early, such as `was killed by SIGSEGV`. */
  readonly end: string | null;
}

/** Runs a task in a feeder process, and kills that process if it hangs. */
export function feed(task: Task, hangMs: number = HANG_MS): Promise<Feeding> {
  const child = fork(fileURLToPath(new URL(`feeder${extname(import.meta.url)}`, import.meta.url)), [], {
    execArgv: [`--max-old-space-size=${HEAP_MEGABYTES}`],
    stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
    serialization: 'json',
  });
  const failures: Failure[] = [];
  let tally: Tally | null = null;
  let isDone = false;
  let complaint = '';
  let hang = false;
  child.stderr?.setEncoding('utf8').on('data', (text: string) => (complaint = (complaint + text).slice(-2_000)));
  child.on('message', (message: FromFeeder) => {
    if (message.kind === 'failure') failures.push(message.failure);
    else [tally, isDone] = [message.tally, true];
  });
  const place = mkdtempSync(join(tmpdir(), `circlet-fuzz-${task.parser}-`));
  child.send({ task, place } satisfies Given);
  let last = { index: -1, atMs: performance.now() };
  const watching = setInterval(() => {
    const index = task.kind === 'range' ? indexIn(task.progress) : 0;
    if (index !== last.index) last = { index, atMs: performance.now() };
    else if (performance.now() - last.atMs > hangMs) hang = child.kill('SIGKILL');
  }, POLL_MS);
  return new Promise((resolve, reject) => {
    child.once('error', reject);
    child.once('close', (code, signal) => {
      clearInterval(watching);
      rmSync(place, { recursive: true, force: true });
      const how = signal === null ? `exited with code ${code}` : `was killed by ${signal}`;
      const output =
        complaint
          .trim()
          .split('\n')
          .find((line) => /error|fatal/i.test(line)) ?? '';
      const end = isDone
        ? null
        : hang
          ? `did nothing more for ${hangMs / 1000} s`
          : `${how}${output === '' ? '' : ` saying "${output.trim()}"`}`;
      resolve({ failures, tally, end });
    });
  });
}

/** Reads the index of a feeder's current input from its progress file. */
export function indexIn(progress: string): number {
  const bytes = readFileSync(progress);
  return bytes.length < 4 ? 0 : bytes.readUInt32LE(0);
}
