import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { COORDINATOR, kill } from '../run-circlet.ts';

const SAMPLE_MS = 100;
const TICKS_PER_SECOND = 100;

/** What a phase of a run has cost. The first three are sums over the coordinator, the workers and their decoders. */
export interface Cost {
  readonly cpuSeconds: number;
  readonly numReads: number;
  readonly bytesRead: number;
  /** The peak resident memory of the largest process, which is a worker. */
  readonly peakBytes: number;
}

const NOTHING: Cost = { cpuSeconds: 0, numReads: 0, bytesRead: 0, peakBytes: 0 };

/** A `circlet launch` whose processes are measured through Linux's /proc. Disposing of it kills them. */
export class MeteredRun implements Disposable {
  readonly #child: ChildProcess;
  readonly #exited: Promise<unknown[]>;
  readonly #lines: AsyncIterator<string>;
  readonly #timer = setInterval(() => this.#sample(), SAMPLE_MS);
  #errors = '';
  #total = NOTHING;
  #before = NOTHING;

  constructor(flags: readonly string[], environment: NodeJS.ProcessEnv) {
    const args = [COORDINATOR, 'launch', '--log-format=json', ...flags];
    const child = spawn(process.execPath, args, { env: environment, stdio: ['ignore', 'pipe', 'pipe'] });
    child.stderr.on('data', (text) => (this.#errors += String(text)));
    this.#child = child;
    this.#exited = once(child, 'close');
    this.#lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  }

  /** Waits until a step, counted from 0, or a later one has been trained. */
  async untilStep(wanted: number): Promise<void> {
    for (let line = await this.#lines.next(); line.done !== true; line = await this.#lines.next()) {
      const { event, step = 0 } = JSON.parse(line.value) as { event: string; step?: number };
      if (event === 'step' && step >= wanted) return;
    }
    await this.#exited;
    throw new Error(`the run has ended before step ${wanted}: ${this.#errors}`);
  }

  async stop(): Promise<void> {
    this.#child.kill('SIGTERM');
    const [code] = await this.#exited;
    if (code !== 0) throw new Error(`the stop has ended with the code ${String(code)}: ${this.#errors}`);
  }

  /** Returns the cost since the last call. */
  takeCost(): Cost {
    this.#sample();
    const [total, before] = [this.#total, this.#before];
    this.#total = this.#before = { ...total, peakBytes: 0 };
    // This resets each process's peak memory (proc(5)).
    for (const pid of this.#processes()) attempt(() => writeFileSync(`/proc/${pid}/clear_refs`, '5'));
    return {
      cpuSeconds: total.cpuSeconds - before.cpuSeconds,
      numReads: total.numReads - before.numReads,
      bytesRead: total.bytesRead - before.bytesRead,
      peakBytes: total.peakBytes,
    };
  }

  /** A process's counts include its children that have exited, so the sum over a tree only grows. */
  #sample(): void {
    const costs = this.#processes().map(costOf);
    const sum = (key: keyof Cost): number =>
      Math.max(
        this.#total[key],
        costs.reduce((total, cost) => total + cost[key], 0),
      );
    const peakBytes = Math.max(this.#total.peakBytes, ...costs.map((cost) => cost.peakBytes));
    this.#total = { cpuSeconds: sum('cpuSeconds'), numReads: sum('numReads'), bytesRead: sum('bytesRead'), peakBytes };
  }

  #processes(): number[] {
    const below = (pid: number): number[] => [
      pid,
      ...(readProc(`${pid}/task/${pid}/children`).match(/\d+/g) ?? []).map(Number).flatMap(below),
    ];
    return this.#child.exitCode === null && this.#child.pid !== undefined ? below(this.#child.pid) : [];
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
    for (const pid of this.#processes()) kill(pid, 'SIGKILL');
  }
}

function costOf(pid: number): Cost {
  const stat = readProc(`${pid}/stat`);
  // These are the user and system time of the process and of its exited children: fields 14 to 17 of proc(5).
  const ticks = stat.slice(stat.lastIndexOf(')') + 2).split(' ').slice(11, 15).map(Number); // prettier-ignore
  const counts = readProc(`${pid}/io`) + readProc(`${pid}/status`);
  const count = (name: string): number => Number(new RegExp(`^${name}:\\s*(\\d+)`, 'm').exec(counts)?.[1] ?? 0);
  return {
    cpuSeconds: ticks.reduce((sum, each) => sum + each, 0) / TICKS_PER_SECOND,
    numReads: count('syscr'),
    bytesRead: count('rchar'),
    peakBytes: 1024 * count('VmHWM'),
  };
}

function readProc(path: string): string {
  return attempt(() => readFileSync(`/proc/${path}`, 'latin1')) ?? '';
}

/** A process may exit at any time. */
function attempt<T>(access: () => T): T | undefined {
  try {
    return access();
  } catch {
    return undefined;
  }
}
