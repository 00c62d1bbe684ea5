import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { COORDINATOR, kill } from '../run-circlet.ts';

interface Line {
  readonly event: string;
  readonly time: string;
  readonly text?: string;
  readonly pid?: number;
}

const secondsOf = (line: Line | undefined): number => Date.parse(line?.time ?? '') / 1000;
const now = (): number => Date.now() / 1000;

/** A run of `serve` and its workers, which is timed by its log. Disposal kills them. */
export class TimedRun implements Disposable {
  readonly #coordinator: ChildProcess;
  readonly #lines: AsyncIterator<string>;
  readonly #log: Line[] = [];
  readonly #workers: { readonly child: ChildProcess; readonly pid: number }[] = [];
  readonly #numWorkers: number;
  readonly #hasGpus: boolean;
  #address = '';

  constructor(numWorkers: number, flags: readonly string[], hasGpus: boolean) {
    const serve = ['serve', '--bind=tcp://127.0.0.1:*', `--workers=${numWorkers}`, '--max-workers=3', '--min-dwell=0'];
    const patience = ['--heartbeat-timeout=600', '--hang-timeout=1800', '--coordinator-wait=1'];
    const args = [COORDINATOR, ...serve, ...patience, '--log-format=json', ...flags];
    const coordinator = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] });
    this.#coordinator = coordinator;
    this.#lines = createInterface({ input: coordinator.stdout })[Symbol.asyncIterator]();
    this.#numWorkers = numWorkers;
    this.#hasGpus = hasGpus;
  }

  /** Starts the workers, and returns the seconds from then until the end of the first step. */
  async start(): Promise<number> {
    while (this.#address === '')
      this.#address = /--coordinator=tcp:[/\d.:]+\d/.exec((await this.#until('note')).text ?? '')?.[0] ?? '';
    const begin = now();
    while (this.#workers.length < this.#numWorkers) await this.addWorker();
    const seconds = secondsOf(await this.#until('step')) - begin;
    await this.#until('step');
    return seconds;
  }

  async addWorker(): Promise<void> {
    const env = { ...process.env, ...(this.#hasGpus && { CUDA_VISIBLE_DEVICES: String(this.#workers.length) }) };
    const args = [COORDINATOR, 'join', this.#address, ...(this.#hasGpus ? [] : ['--threads=1'])];
    const child = spawn(process.execPath, args, { env, stdio: 'ignore' });
    this.#workers.push({ child, pid: Number((await this.#until('worker joined')).pid) });
  }

  /** Returns the longest time without a step from the last one until two steps after this event. */
  async pauseUntil(event: string): Promise<number> {
    const from = this.#log.findLastIndex((line) => line.event === 'step');
    for (const awaited of [event, 'step', 'step']) await this.#until(awaited);
    const steps = this.#log.slice(from).filter((line) => line.event === 'step');
    return Math.max(...steps.slice(1).map((step, index) => secondsOf(step) - secondsOf(steps[index])));
  }

  /** Asks rank 0 to leave, and returns the seconds until it has exited. */
  async dismissFirstWorker(): Promise<number> {
    const [begin, child] = [now(), this.#workers.shift()?.child as ChildProcess];
    child.kill('SIGTERM');
    await once(child, 'exit');
    return now() - begin;
  }

  /** Stops the run, and returns the seconds until its last checkpoint was saved, and until it has exited. */
  async stop(): Promise<{ checkpoint: number; exit: number }> {
    const [begin, exited] = [now(), once(this.#coordinator, 'exit')];
    this.#coordinator.kill('SIGINT');
    while ((await this.#next()) !== null);
    await exited;
    const saved = this.#log.findLast(({ event }) => event === 'checkpoint saved');
    return { checkpoint: secondsOf(saved) - begin, exit: now() - begin };
  }

  /** Returns when the first such event was logged, in seconds since 1970. */
  timeOf(event: string): number {
    return secondsOf(this.#log.find((line) => line.event === event));
  }

  /** Returns the largest peak of a worker's resident memory since the last call. */
  takePeakBytes(): number {
    const peaks = this.#workers.map(({ pid }) => {
      const kib = Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]);
      writeFileSync(`/proc/${pid}/clear_refs`, '5');
      return 1024 * kib;
    });
    return Math.max(...peaks);
  }

  async #until(event: string): Promise<Line> {
    for (;;) {
      const line = await this.#next();
      if (line === null) throw new Error(`the run has ended before "${event}": ${JSON.stringify(this.#log.at(-1))}`);
      if (line.event === event) return line;
    }
  }

  async #next(): Promise<Line | null> {
    const next = await this.#lines.next();
    if (next.done === true) return null;
    this.#log.push(JSON.parse(next.value) as Line);
    return this.#log.at(-1) as Line;
  }

  [Symbol.dispose](): void {
    for (const { child, pid } of this.#workers) if (child.exitCode === null) kill(pid, 'SIGKILL');
    this.#coordinator.kill('SIGKILL');
  }
}
