import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { startLinkedHosts } from '../../../tools/bench/src/links/linked-hosts.ts';
import { COORDINATOR, kill } from '../../../tools/bench/src/run-circlet.ts';

export type Cause = 'none' | keyof typeof PART_OF;

/** The part of the account that each cause should show up in. */
export const PART_OF = { 'slow link': 'network', 'slow storage': 'images', 'slow worker': 'slowerWorker' } as const;

export interface PlantedRunOptions {
  readonly cause: Cause;
  /** How strong the cause is. At 1, it makes the steps about twice as long on a 2 GHz core. */
  readonly strength: number;
  /** The run is stopped when this returns true for its log so far. */
  readonly isDone: (log: readonly LogLine[]) => boolean;
  /** Further flags of `launch`. */
  readonly flags?: readonly string[];
}

export interface LogLine {
  readonly event: string;
  readonly time: string;
  readonly text?: string;
  readonly [field: string]: unknown;
}

export interface PlantedRun {
  readonly log: readonly LogLine[];
  /** The seconds of report.json's account, by part. */
  readonly stepTime: Readonly<Record<'steps' | 'computing' | 'images' | 'network' | 'slowerWorker', number>>;
  readonly page: string;
}

const RECIPE = `name: waits
model: { backbone: iresnet, depth: 10, width: 0.25, inputShape: [48, 48, 1], embeddingDimension: 32 }
losses: [{ kind: class-circle, gamma: 32, margin: 0.25 }]
data: { kind: stored, source: stored, unseenEvery: 0 }
batch: { global: 64 }
optimizer: { kind: sgd, learningRate: 0.001, momentum: 0.9 }
epochs: 1000
precision: fp32
`;

/** The data set is too large for the cache of decoded images, and each read takes `readMs` once the file `slow` exists. */
function datasetPlugin(readMs: number): string {
  return `import { existsSync } from 'node:fs';
import { defineDataset } from 'circlet';
export default defineDataset({
  name: 'stored',
  *open() { for (let n = 0; n < 60000; n++) yield { id: String(n), label: n % 8 }; },
  read(id) {
    if (existsSync('slow')) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ${readMs});
    const data = new Uint8Array(48 * 48).fill(Number(id) % 251).fill(255, 0, 200 * (Number(id) % 8));
    return { data, height: 48, width: 48, channels: 1 };
  },
});
`;
}

/** Trains on two simulated hosts, `a` and `b`, with one planted cause of slowness. It needs root. */
export async function plantedRun({ cause, strength, isDone, flags = [] }: PlantedRunOptions): Promise<PlantedRun> {
  await using hosts = await startLinkedHosts(2);
  if (cause === 'slow link') await hosts.limit(Math.round(50 / strength));
  const [file, ...args] = hosts.on(0, 'ip', ['link', 'add', 'ib0', 'type', 'veth', 'peer', 'name', 'veth0']);
  execFileSync(file, args);
  for (const command of ['address add 10.98.0.1/24 dev ib0', 'link set ib0 up', 'link set veth0 up']) {
    const [ip, ...rest] = hosts.on(0, 'ip', command.split(' '));
    execFileSync(ip, rest);
  }
  const cwd = mkdtempSync(join(tmpdir(), 'circlet-waits-'));
  writeFileSync(join(cwd, 'recipe.yaml'), RECIPE);
  writeFileSync(join(cwd, 'stored.mjs'), datasetPlugin(15 * strength));
  const env = {
    ...process.env,
    CIRCLET_SECRET: 'the secret of a simulated cluster',
  };
  const tasks = ['a', 'b'].map((name, rank) => {
    const launch = [
      ...[process.execPath, COORDINATOR, 'launch', '--recipe=recipe.yaml', '--plugin=stored.mjs', '--run-dir=run'],
      ...['--nodes=2', `--node-rank=${rank}`, `--rendezvous=${hosts.addresses[0]}:29500`, '--threads=1'],
      ...['--log-format=json', '--heartbeat-timeout=120', '--hang-timeout=600', ...flags],
    ];
    const [program, ...rest] = hosts.on(rank, 'unshare', [
      '--uts',
      'sh',
      '-c',
      `hostname ${name}; exec "$@"`,
      'sh',
      ...launch,
    ]);
    return spawn(program, rest, { cwd, env, stdio: ['ignore', rank === 0 ? 'pipe' : 'ignore', 'inherit'] });
  });
  const exits = Promise.all(tasks.map((task) => once(task, 'exit')));
  const log: LogLine[] = [];
  let slowed: Disposable | undefined;
  let [isStopping, hasExited] = [false, false];
  try {
    for await (const line of createInterface(tasks[0]?.stdout as NodeJS.ReadableStream)) {
      log.push(JSON.parse(line) as LogLine);
      // The run reads some thousand images for its training record first, which would take minutes on the slow storage.
      if (cause === 'slow storage' && log.at(-1)?.event === 'step') writeFileSync(join(cwd, 'slow'), '');
      if (cause === 'slow worker' && log.at(-1)?.event === 'step') {
        const joined = log.find(({ event, host }) => event === 'worker joined' && host === 'b');
        slowed ??= throttle(Number(joined?.['pid']), strength);
      }
      if (!isStopping && isDone(log)) isStopping = tasks[0]?.kill('SIGINT') ?? true;
    }
    await exits;
    hasExited = true;
    const { stepTime } = JSON.parse(readFileSync(join(cwd, 'run/report.json'), 'utf8')) as PlantedRun;
    return { log, stepTime, page: readFileSync(join(cwd, 'run/report/index.html'), 'utf8') };
  } finally {
    slowed?.[Symbol.dispose]();
    for (const task of tasks) task.kill('SIGKILL');
    // The workers of a killed coordinator would wait for another one.
    if (!hasExited) for (const { event, pid } of log) if (event === 'worker joined') kill(Number(pid), 'SIGKILL');
    rmSync(cwd, { recursive: true, force: true });
  }
}

/** Suspends a process for `ratio` times as long as it runs, in turns that are short beside a step. */
function throttle(pid: number, ratio: number): Disposable {
  const RUNNING_MS = 10;
  let timer: NodeJS.Timeout;
  const turn = (isRunning: boolean): void => {
    kill(pid, isRunning ? 'SIGCONT' : 'SIGSTOP');
    timer = setTimeout(turn, isRunning ? RUNNING_MS : ratio * RUNNING_MS, !isRunning);
  };
  turn(true);
  return {
    [Symbol.dispose]() {
      clearTimeout(timer);
      kill(pid, 'SIGCONT');
    },
  };
}
