import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { temporaryPlace } from '../support/place.ts';
import { circlet, kill, worker } from '../support/program.ts';
import { ENDLESS } from '../support/recipe.ts';
import { launch, recorded, savedFrom, workersOf } from '../support/runs.ts';

/** This is longer than every default that a stopped worker would trip: heartbeat 2 s, hang 5 s, and peer 5 s plus its interval. */
const STALL_MS = 8_000;

it('raised timeouts reach remote workers, survive a take-over, and can be lowered by one', async () => {
  using place = temporaryPlace();
  // With this pool size a worker does not start itself again, so the signals reach the process that trains.
  const env = { UV_THREADPOOL_SIZE: '16', CIRCLET_HEARTBEAT_TIMEOUT: undefined, CIRCLET_HANG_TIMEOUT: undefined };
  const options = { cwd: place.path, env };
  const events = (): string[] =>
    readFileSync(join(place.path, 'run/events.jsonl'), 'utf8')
      .split('\n')
      .slice(0, -1)
      .map((line) => (JSON.parse(line) as { event: string }).event);
  const count = (name: string): number => events().filter((event) => event === name).length;
  const until = (name: string, times: number): Promise<void> =>
    expect.poll(() => count(name), { timeout: 120_000, message: name }).toBeGreaterThanOrEqual(times);

  const flags = [`--recipe=${place.recipe({ steps: 100_000 })}`, '--run-dir=run', '--security=plain', '--workers=2'];
  await using first = circlet(['serve', '--bind=tcp://127.0.0.1:*', '--heartbeat-timeout=120', ...flags], {
    ...options,
    env: { ...env, CIRCLET_HANG_TIMEOUT: '120' },
  });
  const [address] = await first.printed(/--coordinator=\S+/);
  await using _steady = worker(['join', address, '--threads=1'], options);
  await using stalling = worker(['join', address, '--threads=1'], options);
  await first.printed(/checkpoint was saved/);
  const stallWithoutConsequence = async (): Promise<void> => {
    await until('checkpoint saved', count('checkpoint saved') + 1);
    kill(stalling.pid, 'SIGSTOP');
    await sleep(STALL_MS);
    kill(stalling.pid, 'SIGCONT');
    await until('checkpoint saved', count('checkpoint saved') + 2);
    expect(events().filter((event) => /hang|lost|abandon/.test(event))).toEqual([]);
  };
  await stallWithoutConsequence();

  kill(first.pid);
  await first.ended;
  await using second = circlet(['take-over', 'run'], options);
  await until('worker came back', 2);
  await stallWithoutConsequence();

  kill(second.pid);
  await second.ended;
  await using _third = circlet(['take-over', '--heartbeat-timeout=15', '--hang-timeout=1', 'run'], options);
  await until('worker came back', 4);
  // A deadline is three times the longest of the last 64 steps, so the step that waited for this coordinator must leave that window.
  const numSaved = count('checkpoint saved');
  for (let more = 1; more <= 65; more++) await until('checkpoint saved', numSaved + more);
  kill(stalling.pid, 'SIGSTOP');
  await expect.poll(events, { timeout: 60_000 }).toEqual(expect.arrayContaining(['hang', 'worker lost']));
}, 600_000);

it('waits for a stalled worker that holds a shard of the head, and saves by time', async () => {
  using place = temporaryPlace();
  const losses = '[{ kind: class-circle, gamma: 16, margin: 0.25 }]';
  const recipe = place.recipe({ steps: ENDLESS, checkpointEvery: ENDLESS, losses });
  const settings = ['--set=head.sharded=true', '--set=checkpoints.everyMinutes=0.02', '--heartbeat-timeout=2'];
  await using program = launch(place, [`--recipe=${recipe}`, '--workers=2', '--run-dir=run', ...settings]);
  const { step = 0 } = await recorded(place, 'run', program, savedFrom(1));
  const { pid } = workersOf(program)[1]!;
  kill(pid, 'SIGSTOP');
  await sleep(STALL_MS);
  const stalledAt = program.log.findLast(({ event }) => event === 'step')?.step ?? step;
  kill(pid, 'SIGCONT');
  await recorded(place, 'run', program, savedFrom(stalledAt + 10));
  expect(place.events('run').filter(({ event }) => /lost|abandon/.test(event ?? ''))).toEqual([]);
});
