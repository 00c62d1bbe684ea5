import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { installNullGpu, nullGpuEnvironment } from '@circlet/null-gpu';
import { readFlags, runBench } from '../command-line.ts';
import { nextEvent, startLineProcess } from '../line-process.ts';
import { median } from '../report.ts';
import { COORDINATOR, kill } from '../run-circlet.ts';

const USAGE = `Kills one worker of a run for good, and prints how much of the speed is left and how long the recovery took. It does so with
equal shares, and then with fixed micro-batches. The workers compute on null GPUs, whose time follows their images.

  npx nx run bench:shares --workers=8

  --workers=N     a divisor of the batch size (default 8)
  --batch=N       the global batch size (default 512)
  --face          train face-r100 with XLA and not a tiny network, to time its compilation. The GPUs then take no time
  --help          this text`;

interface Options {
  readonly workers: number;
  readonly batch: number;
  readonly isFace: boolean;
}

/** The graphs for fewer workers are traced during these steps. */
const WARM_UP_STEPS = 10;
const TIMED_STEPS = 4;
/** The GPUs are this slow so that two cores can serve sixteen of them. */
const BATCH_NORM_US_FOR_A_SHARE = 100_000;
const TINY = [
  '--image-size=16',
  '--embedding-dim=16',
  '--set=model.depth=10',
  '--set=model.width=0.0625',
  '--set=xla=false',
];

function parseOptions(args: readonly string[]): Options | null {
  const flags = readFlags(args, { texts: ['workers', 'batch'], switches: ['face'], usage: USAGE });
  if (flags === null) return null;
  const [workers, batch] = [flags.count('workers', 8), flags.count('batch', 512)];
  if (workers < 2 || workers > 16 || batch % workers !== 0)
    flags.problems.push(`--workers must be from 2 to 16 and divide the batch of ${batch}, got ${workers}`);
  flags.mustBeRight();
  return { workers, batch, isFace: flags.isSet('face') };
}

async function loseOneWorker(flags: readonly string[], timesOnlyRecovery: boolean): Promise<string> {
  const patient = ['--heartbeat-timeout=600', '--hang-timeout=1800', '--coordinator-wait=1'];
  // The lost worker is quarantined at once, and is not admitted again.
  const forGood = ['--max-failures=1', '--min-dwell=3600'];
  await using run = startLineProcess('the run', process.execPath, [
    COORDINATOR,
    'launch',
    '--log-format=json',
    ...patient,
    ...forGood,
    ...flags,
  ]);
  using _kill = { [Symbol.dispose]: () => run.kill() };
  const next = nextEvent.bind(null, run);
  const stepSeconds = async (numSteps: number): Promise<number> => {
    const seconds: number[] = [];
    while (seconds.length < numSteps) {
      const beginMs = performance.now();
      await next('step');
      seconds.push((performance.now() - beginMs) / 1000);
    }
    return median(seconds.slice(-TIMED_STEPS));
  };
  const { pid } = await next('worker joined');
  const before = await stepSeconds(WARM_UP_STEPS + TIMED_STEPS);
  const killedMs = performance.now();
  kill(Number(pid), 'SIGKILL');
  await next('generation committed');
  await next('step');
  const recovery = `the first step ends ${((performance.now() - killedMs) / 1000).toFixed(1)} s after the kill`;
  if (timesOnlyRecovery) return recovery;
  const after = await stepSeconds(WARM_UP_STEPS + TIMED_STEPS);
  return `a step takes ${before.toFixed(2)} s and then ${after.toFixed(2)} s, so ${(before / after).toFixed(3)} of the speed is left; ${recovery}`;
}

await runBench(parseOptions, USAGE, async ({ workers, batch, isFace }) => {
  const folder = mkdtempSync(join(tmpdir(), 'circlet-bench-shares-'));
  using _folder = { [Symbol.dispose]: () => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }) };
  const batchNormImageUs = isFace ? 0 : (BATCH_NORM_US_FOR_A_SHARE * workers) / batch;
  const deviceTimes = { productUs: 0, kernelUs: 0, copiedMegabyteUs: 0, batchNormImageUs };
  Object.assign(process.env, nullGpuEnvironment(installNullGpu(), { gpus: workers, host: process.pid, deviceTimes }));
  const flags = [
    '--recipe=face-r100',
    '--data=emoji',
    `--runs=${folder}`,
    `--batch-size=${batch}`,
    '--epochs=100',
    ...(isFace ? [] : TINY),
  ];
  console.log(`With equal shares, ${await loseOneWorker(flags, isFace)}.`);
  console.log(
    `With fixed micro-batches, ${await loseOneWorker([...flags, `--set=batch.microBatchSize=${batch / workers}`], isFace)}.`,
  );
});
