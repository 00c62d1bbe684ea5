import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { until } from './deadline.ts';
import { describePattern, type EventPattern, matches, type RunEvent } from './events.ts';
import type { Place } from './place.ts';
import { abridged, circlet, type LiveProcess, type ProgramOptions, type RunningProgram } from './program.ts';

export const JSON_LOG = '--log-format=json';

/** Starts `circlet launch` with one thread for each worker and a JSON log. */
export function launch(place: Place, args: readonly string[], env: ProgramOptions['env'] = {}): RunningProgram {
  return circlet(['launch', '--threads=1', JSON_LOG, ...args], { cwd: place.path, env });
}

/** Starts `circlet serve` on a free port of this host, with a JSON log. */
export function serve(place: Place, args: readonly string[]): RunningProgram {
  return circlet(['serve', '--bind=tcp://127.0.0.1:*', JSON_LOG, ...args], { cwd: place.path });
}

/** Returns standard error without the progress lines that a command prints there when it takes long. */
export function complaintsIn(stderr: string): string {
  return stderr.replaceAll(/^(?:[\d,]+\D+[\d,]+ images\b.*|[\w ]+: \d+%, .* left|Building Circlet from .*)\n/gm, '');
}

/** Waits for a program to exit with code 0 and no complaint on standard error, and returns its standard output. */
export async function succeeded(program: RunningProgram): Promise<string> {
  const { code, stdout, stderr } = await program.ended;
  expect({ code, stderr: complaintsIn(stderr) }, abridged(stdout)).toEqual({ code: 0, stderr: '' });
  return stdout;
}

/** Runs a `circlet` command that must succeed, and returns its standard output. */
export async function run(place: Place, args: readonly string[]): Promise<string> {
  await using program = circlet(args, { cwd: place.path });
  return await succeeded(program);
}

/** The closing report in the JSON log of a run that has ended. */
export function reportOf(program: RunningProgram): RunEvent | undefined {
  return program.log.findLast(({ event }) => event === 'report');
}

/** Stops a run that has a JSON log with SIGTERM, and returns the number of steps that it has trained. */
export async function stop(program: RunningProgram): Promise<number> {
  program.child.kill('SIGTERM');
  await succeeded(program);
  const report = reportOf(program);
  expect(report).toMatchObject({ complete: false });
  return report?.['steps'] as number;
}

/** Waits for the first matching event in a run's events.jsonl, which has some events that the JSON log lacks. */
export async function recorded(
  place: Place,
  folder: string,
  program: RunningProgram,
  pattern: EventPattern,
): Promise<RunEvent> {
  const what = `the event ${describePattern(pattern)} in ${folder}/events.jsonl`;
  const find = (events: readonly RunEvent[]): RunEvent | undefined => events.find((event) => matches(event, pattern));
  const hasExited = (): boolean => program.child.exitCode !== null || program.child.signalCode !== null;
  const events = await until(
    what,
    () => place.events(folder),
    (all) => find(all) !== undefined || hasExited(),
  );
  const found = find(events);
  if (found === undefined) throw new Error(`The program exited before ${what}:\n${abridged(program.output)}`);
  return found;
}

/** Matches any checkpoint from `step` on. A given one may be skipped while the previous one is still being written. */
export function savedFrom(step: number): EventPattern {
  return (event) => event.event === 'checkpoint saved' && (event.step ?? 0) >= step;
}

/** Waits until a new generation of so many workers has trained a step. */
export async function trainsWith(program: RunningProgram, workers: number): Promise<void> {
  await program.logged({ event: 'generation committed', workers });
  await program.logged({ event: 'step' });
}

/** The origin of the dashboard and of /metrics, as the coordinator prints it. */
export async function originOf(program: RunningProgram): Promise<string> {
  const [, origin = ''] = await program.printed(/(http:\/\/[\d.]+:\d+)\//);
  return origin;
}

/** The `--coordinator` flag that `circlet serve` prints for its workers. */
export async function coordinatorFlagOf(program: RunningProgram): Promise<string> {
  const [flag] = await program.printed(/--coordinator=tcp:\/\/[\d.]+:\d+(?=\D)/);
  return flag;
}

/** The URL of a worker's /metrics in the first generation of a run. */
export function workerMetricsUrl(place: Place, folder: string, rank: number): string {
  const training = place.events(folder).find(({ event }) => event === 'training');
  return (training?.['workers'] as readonly { readonly metrics: string }[])[rank]?.metrics ?? '';
}

/** The workers that a program runs now, by slot. */
export function workersOf(program: RunningProgram): LiveProcess[] {
  const all = program.processes().filter(({ command }) => command.includes('worker/dist/main.js join'));
  const slotOf = ({ command }: LiveProcess): string => /--slot (\S+)/.exec(command)?.[1] ?? '';
  return all.toSorted((a, b) => slotOf(a).localeCompare(slotOf(b)));
}

/** The bytes of the model that a run published. */
export function modelOf(place: Place, folder: string): Buffer {
  return readFileSync(join(place.path, folder, 'model.safetensors'));
}

/** The names of a run's checkpoints, oldest first. */
export function checkpointsOf(place: Place, folder: string): string[] {
  const names = readdirSync(join(place.path, folder, 'checkpoints'));
  return names.filter((name) => /^step-\d+$/.test(name)).toSorted();
}

/** Asserts that the last checkpoints of two runs are of the same step, and have the same weights and optimizer state to the bit. */
export function expectSameBits(place: Place, folder: string, reference: string): void {
  const last = checkpointsOf(place, reference).at(-1) ?? '';
  expect(checkpointsOf(place, folder).at(-1)).toBe(last);
  for (const file of ['model.safetensors', 'optimizer.safetensors']) {
    const bytesOf = (name: string): Buffer => readFileSync(join(place.path, name, 'checkpoints', last, file));
    expect(bytesOf(folder).equals(bytesOf(reference)), `${file} of ${last}`).toBe(true);
  }
}

/** Recall@1 of each evaluation of a run on its held-out classes. */
export function recallsOf(place: Place, folder: string, what = 'unseen'): number[] {
  return place
    .events(folder)
    .filter((event) => matches(event, { event: 'evaluation', what }))
    .map(({ scores }) => scores as readonly { readonly name: string; readonly value: number }[])
    .map((scores) => scores.find(({ name }) => name === 'recallAt1')?.value ?? NaN);
}

/** Parses the last line of what a command printed with `--json`. */
export function lastJson<T>(stdout: string): T {
  return JSON.parse(stdout.trimEnd().split('\n').at(-1) ?? '') as T;
}
