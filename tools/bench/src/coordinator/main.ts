import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { decodeJoinToken } from '@circlet/security';
import { Context } from 'zeromq';
import { readFlags, runBench } from '../command-line.ts';
import { cpuSecondsOf } from '../cpu-seconds.ts';
import { COORDINATOR } from '../run-circlet.ts';
import { metricsText, type StandIn, startStandIn, WORKERS_PER_NODE } from './stand-in.ts';

const USAGE = `Connects stand-in workers to a real \`circlet serve\`, with encryption. It measures the coordinator while they join, while
they train, while it is scraped, and when a node of ${WORKERS_PER_NODE} is killed. The stand-ins send what real workers send, but compute nothing.

  npx nx run bench:coordinator --workers=1024

  --workers=N     stand-in workers (default 1024)
  --seconds=N     time for which training is measured (default 16)
  --losses=N      nodes that are killed, one after another (default 3)
  --busy          for a host without two free cores: lengthen the coordinator's timeouts. Only the CPU times count then
  --help          this text`;

interface Options {
  readonly workers: number;
  readonly seconds: number;
  readonly losses: number;
  readonly isBusy: boolean;
}

const DEADLINE_MS = 300_000;
const POLL_MS = 20;
/** Each measurement waits this long for the work of the one before it to end. */
const SETTLE_MS = 3_000;

/** These are the paths and intervals of tools/deploy/prometheus/prometheus.yml. */
const SCRAPES = [
  { path: '/metrics?detail=false', intervalSeconds: 5 },
  { path: '/metrics/workers?detail=false', intervalSeconds: 15 },
] as const;
const SCRAPED_SECONDS = 30;

async function scrape(origin: string): Promise<void> {
  for (const { path, intervalSeconds } of SCRAPES) {
    let page = '';
    for (let at = 0; at < SCRAPED_SECONDS; at += intervalSeconds) page = await (await fetch(origin + path)).text();
    console.log(`${path} has ${page.match(/^\w/gm)?.length ?? 0} series in ${(page.length / 1e6).toFixed(1)} MB`);
  }
}

function parseOptions(args: readonly string[]): Options | null {
  const flags = readFlags(args, { texts: ['workers', 'seconds', 'losses'], switches: ['busy'], usage: USAGE });
  if (flags === null) return null;
  const [workers, losses] = [flags.count('workers', 1024), flags.count('losses', 3)];
  if (workers <= losses * WORKERS_PER_NODE) {
    flags.problems.push(`--workers must exceed the ${losses * WORKERS_PER_NODE} that --losses kills, got ${workers}`);
  }
  const seconds = flags.count('seconds', 16);
  flags.mustBeRight();
  return { workers, seconds, losses, isBusy: flags.isSet('busy') };
}

await runBench(parseOptions, USAGE, async ({ workers: numWorkers, seconds, losses, isBusy }) => {
  const folder = await mkdtemp(join(tmpdir(), 'circlet-bench-coordinator-'));
  const tokenFile = join(folder, 'token');
  const flags = [
    ...[
      '--bind=tcp://127.0.0.1:*',
      '--security=encrypted',
      `--token-file=${tokenFile}`,
      `--run-dir=${join(folder, 'run')}`,
    ],
    ...[`--workers=${numWorkers}`, `--batch-size=${8 * numWorkers}`, '--set=batch.shardSize=8'],
    ...(isBusy ? ['--heartbeat-timeout=600', '--hang-timeout=600'] : []),
  ];
  const serve = spawn(process.execPath, [COORDINATOR, 'serve', ...flags]);
  const exited = once(serve, 'exit');
  let output = '';
  for (const stream of [serve.stdout, serve.stderr]) stream.on('data', (text) => (output += String(text)));
  const until = async (isDone: () => boolean): Promise<void> => {
    for (const endMs = performance.now() + DEADLINE_MS; !isDone(); await sleep(POLL_MS)) {
      if (serve.exitCode !== null || performance.now() > endMs)
        throw new Error(`serve failed:\n${output.slice(-2000)}`);
    }
  };
  const measure = async (what: string, work: () => Promise<void>): Promise<number> => {
    const [beginMs, before] = [performance.now(), cpuSecondsOf([serve.pid ?? 0])];
    await work();
    const [elapsed, cpu] = [(performance.now() - beginMs) / 1000, cpuSecondsOf([serve.pid ?? 0]) - before];
    console.log(`${what}: ${elapsed.toFixed(1)} s, ${cpu.toFixed(1)} CPU-seconds`);
    await sleep(SETTLE_MS);
    return cpu;
  };
  const standIns: StandIn[] = [];
  const untilCommitted = (after: number): Promise<void> =>
    until(() => standIns.every(({ committed }) => committed > after));
  try {
    const addressOf = (): string | undefined => /--coordinator=(\S+)\s/.exec(output)?.[1];
    await until(() => addressOf() !== undefined);
    const run = JSON.parse(await readFile(join(folder, 'run/run.json'), 'utf8')) as {
      circlet: string;
      codeHash: string;
    };
    const cluster = {
      ...{
        context: new Context({ maxSockets: 2 * numWorkers, ioThreads: 4 }),
        address: addressOf() ?? '',
        numWorkers,
        step: 0,
      },
      numHeartbeats: 0,
      isPaused: false,
      metricsText: metricsText(),
      token: decodeJoinToken(await readFile(tokenFile, 'utf8')),
      circletVersion: run.circlet,
      codeHash: run.codeHash,
    };
    await measure(`${numWorkers} workers join`, () => {
      for (let index = 0; index < numWorkers; index++) standIns.push(startStandIn(cluster, index));
      return untilCommitted(0);
    });
    const cpuSeconds = await measure(`they send the reports of ${seconds} s of training`, async () => {
      cluster.numHeartbeats = 0;
      await until(() => cluster.numHeartbeats >= seconds * numWorkers);
      await Promise.race([Promise.all(standIns.map((standIn) => standIn.drained())), exited]);
    });
    console.log(`training takes ${(cpuSeconds / seconds).toFixed(2)} cores`);
    // The reports pause, so that their cost is not counted twice.
    cluster.isPaused = true;
    await Promise.race([Promise.all(standIns.map((standIn) => standIn.drained())), exited]);
    const origin = /http:\/\/[\d.]+:\d+/.exec(output)?.[0] ?? '';
    const scraping = await measure(`it answers the scrapes of ${SCRAPED_SECONDS} s`, async () => {
      await scrape(origin);
      cluster.isPaused = false;
    });
    console.log(`scraping takes ${(scraping / SCRAPED_SECONDS).toFixed(2)} cores`);
    for (let loss = 0; loss < losses; loss++) {
      await measure('a node is killed, and the others train again', () => {
        standIns.splice(-WORKERS_PER_NODE).forEach((standIn) => standIn[Symbol.dispose]());
        return untilCommitted(standIns[0]?.committed ?? 0);
      });
    }
  } finally {
    serve.kill('SIGKILL');
    standIns.forEach((standIn) => standIn[Symbol.dispose]());
    await exited;
    await rm(folder, { recursive: true });
  }
});
