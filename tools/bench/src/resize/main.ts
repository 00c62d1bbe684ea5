import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { installNullGpu, nullGpuEnvironment, peakBytes, readLog } from '@circlet/null-gpu';
import { readFlags, runBench } from '../command-line.ts';
import { writeRecordIo } from '../large-run/made-up-faces.ts';
import { type LineProcess, nextEvent, startLineProcess } from '../line-process.ts';
import { COORDINATOR, kill } from '../run-circlet.ts';

const USAGE = `Trains face-r100 with a sharded head on two null GPUs. A third worker joins and leaves again, and then rank 0 leaves.
It prints the pause and the peak memory of each change.

  npx nx run bench:resize

  --classes=N     the number of classes (default 360000)
  --no-xla        train without XLA, which takes most of the time to compile
  --help          this text`;

interface Options {
  readonly classes: number;
  readonly hasXla: boolean;
}

interface Worker {
  readonly pid: number;
  /** Resolves to the time of the worker's exit. */
  readonly exitMs: Promise<number>;
}

function parseOptions(args: readonly string[]): Options | null {
  const flags = readFlags(args, { texts: ['classes'], switches: ['no-xla'], usage: USAGE });
  if (flags === null) return null;
  const classes = flags.count('classes', 360_000);
  flags.mustBeRight();
  return { classes, hasXla: !flags.isSet('no-xla') };
}

const seconds = (fromMs: number, toMs: number): string => `${((toMs - fromMs) / 1000).toFixed(1)} s`;
const largestGib = (bytes: readonly number[]): string => `${(Math.max(...bytes) / 2 ** 30).toFixed(1)} GiB`;

/** Returns a process's peak resident memory since the last call. */
function takePeakBytes({ pid }: Worker): number {
  const kib = Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]);
  writeFileSync(`/proc/${pid}/clear_refs`, '5');
  return 1024 * kib;
}

/** Follows the next change of workers, and describes its parts. `staying` are the workers that train after it. */
async function timeChange(run: LineProcess, staying: readonly Worker[], logFolder: string): Promise<string> {
  const timeOf = (event: string): Promise<number> => nextEvent(run, event).then(() => performance.now());
  const peak = (): string => largestGib(staying.map(takePeakBytes));
  const drained = await timeOf('generation drained');
  peak();
  const [saved, saving] = [await timeOf('head resharded'), peak()];
  const [restored, restoring] = [await timeOf('generation committed'), peak()];
  const [compiled, compiling] = [await timeOf('step'), peak()];
  const [stepped, stepping] = [await timeOf('step'), peak()];
  const onGpu = largestGib(staying.map(({ pid }) => peakBytes(readLog(logFolder, pid).events)));
  return [
    `  finishing the step and saving: ${seconds(drained, saved)}, ${saving} of RAM`,
    `  rebuilding and restoring: ${seconds(saved, restored)}, ${restoring}`,
    `  the first step, which compiles: ${seconds(restored, compiled)}, ${compiling}`,
    `  the next step: ${seconds(compiled, stepped)}, ${stepping}`,
    `  the GPU's peak since the start: ${onGpu}`,
  ].join('\n');
}

await runBench(parseOptions, USAGE, async ({ classes, hasXla }) => {
  const folder = mkdtempSync(join(tmpdir(), 'circlet-bench-resize-'));
  using _folder = { [Symbol.dispose]: () => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }) };
  const data = join(folder, 'faces');
  mkdirSync(data);
  await writeRecordIo(data, classes, 1);
  Object.assign(process.env, nullGpuEnvironment(installNullGpu(), { gpus: 3, host: process.pid, logFolder: folder }));
  await using run = startLineProcess('the run', process.execPath, [
    COORDINATOR,
    ...['serve', '--bind=tcp://127.0.0.1:*', '--workers=2', '--min-dwell=0', '--log-format=json'],
    ...['--heartbeat-timeout=600', '--hang-timeout=1800', '--coordinator-wait=1', `--run-dir=${join(folder, 'run')}`],
    ...['--recipe=face-r100', `--data=${data}`, '--batch-size=128', '--set=head.sharded=true', `--set=xla=${hasXla}`],
    '--set=checkpoints.everyMinutes=0',
  ]);
  using _kill = { [Symbol.dispose]: () => run.kill() };
  let address = '';
  while (address === '') address = /--coordinator=tcp:[/\d.:]+\d/.exec(JSON.stringify(await run.next()))?.[0] ?? '';
  const start = async (gpu: number): Promise<Worker> => {
    const env = { ...process.env, CUDA_VISIBLE_DEVICES: String(gpu) };
    const child = spawn(process.execPath, [COORDINATOR, 'join', address], {
      env,
      stdio: 'ignore',
    });
    const exitMs = once(child, 'exit').then(() => performance.now());
    return { pid: Number((await nextEvent(run, 'worker joined'))['pid']), exitMs };
  };
  const dismiss = async (name: string, leaver: Worker, staying: readonly Worker[]): Promise<void> => {
    const askedMs = performance.now();
    kill(leaver.pid, 'SIGTERM');
    const change = await timeChange(run, staying, folder);
    console.log(`${name} leaves, and has exited after ${seconds(askedMs, await leaver.exitMs)}.\n${change}`);
  };

  const [first, second] = [await start(0), await start(1)];
  for (let step = 0; step < 2; step++) await nextEvent(run, 'step');
  console.log(
    `Two workers train, with a peak of ${largestGib([peakBytes(readLog(folder, first.pid).events)])} on a GPU.`,
  );
  const third = await start(2);
  console.log(`A third worker joins.\n${await timeChange(run, [first, second, third], folder)}`);
  await dismiss('The third worker', third, [first, second]);
  await dismiss('Rank 0', first, [second]);
  kill(second.pid, 'SIGKILL');
});
