import { expect, it } from 'vitest';
import { isFromMemberOrJoin, ranksOf, removedMembers } from '../src/cluster/membership/members.ts';
import { agreedPlan, countRemaining, hasCommitted, type MembershipState } from '../src/cluster/membership/state.ts';
import { joinTimeoutMs, pingIntervalMs, silenceTimeouts, taskTimeoutMs } from '../src/cluster/membership/timeouts.ts';
import { ScenarioRun } from './support/scenario.ts';

/** Plays a scenario, and returns the states before and after its last command. */
function play(commands: string): [before: MembershipState, after: MembershipState] {
  const run = new ScenarioRun();
  let before = run.state;
  for (const command of commands.split('; ')) {
    before = run.state;
    run.play(command);
  }
  return [before, run.state];
}

it.each([
  ['join a,b; available a,b', false],
  ['join a,b; available a,b; ready a', false],
  ['join a,b; available a,b; ready a,b', true],
  ['join a,b; available a,b; leaving b SIGTERM; ready a,b', true],
  ['started a b; progress a 0', false],
])('tells whether a generation begins to train at the end of: %s', (commands, expected) => {
  expect(hasCommitted(...play(commands))).toBe(expected);
});

it.each([
  ['started a b; tick', []],
  ['started a b; beat a busy', []],
  ['started a b; join c', []],
  ['started a b; gone b', ['b']],
  ['started a@0 b@1; join c slot=0', ['a']],
])('lists the workers that go at the end of: %s', (commands, ids) => {
  expect(removedMembers(...play(commands)).map(({ id }) => id)).toEqual(ids);
});

it('lists the ranks with their hosts, and does so anew only when the members change', () => {
  const [before, after] = play('started b@1 a@0; join c; beat a busy');
  expect(ranksOf(before)).toEqual([
    { id: 'b', rank: 1, host: 'host-b' },
    { id: 'a', rank: 0, host: 'host-a' },
  ]);
  expect(ranksOf(after)).toBe(ranksOf(before));
});

it('takes the plan from the lowest rank that is ready', () => {
  const start = 'workers 3; join b slot=1; join c slot=2; join a slot=0; available a,b,c';
  const planAfter = (more: string) => agreedPlan(play(start + more)[1])?.planHash;
  const lastTwo = '; ready c plan=c; ready b plan=b';
  expect(['', lastTwo, '; ready c plan=c; ready a plan=a'].map(planAfter)).toEqual([undefined, 'b', 'a']);
});

it('counts the other workers that neither leave nor have finished', () => {
  const [, state] = play('workers 5; started a b c d e; leaving b SIGTERM; finished c');
  expect(countRemaining(state, 'a')).toBe(2);
});

it('hears nothing but a join from a stranger', () => {
  const [, state] = play('started a b');
  expect(isFromMemberOrJoin(state, 'a', 'progress')).toBe(true);
  expect(isFromMemberOrJoin(state, 'x', 'progress')).toBe(false);
  expect(isFromMemberOrJoin(state, 'x', 'join')).toBe(true);
});

it.each([1, 256, 257, 4_096])(
  'pings %i workers as often as 1,024 pings a second allow, up to every 250 ms',
  (count) => {
    const pingsPerSecond = (intervalMs: number): number => (1_000 * count) / intervalMs;
    expect(pingsPerSecond(pingIntervalMs(count))).toBeLessThanOrEqual(1_024);
    expect(pingsPerSecond(pingIntervalMs(count) - 250)).toBeGreaterThan(1_024);
    expect(pingIntervalMs(count)).toBeGreaterThanOrEqual(250);
  },
);

it.each([
  { flags: [2, 5], join: 60, task: 30, shardedTask: 130, silence: 30, building: 660 },
  { flags: [30, 60], join: 64, task: 64, shardedTask: 130, silence: 120, building: 660 },
  { flags: [600, 5], join: 120, task: 724, shardedTask: 724, silence: 724, building: 724 },
])('waits as the reference says with timeouts of $flags s', ({ flags: [heartbeat = 0, hang = 0], ...seconds }) => {
  const timeouts = { heartbeatTimeoutMs: 1_000 * heartbeat, hangTimeoutMs: 1_000 * hang };
  expect({
    join: joinTimeoutMs(timeouts) / 1_000,
    task: taskTimeoutMs(timeouts, false) / 1_000,
    shardedTask: taskTimeoutMs(timeouts, true) / 1_000,
    silence: silenceTimeouts(timeouts).silenceMs / 1_000,
    building: silenceTimeouts(timeouts).buildingSilenceMs / 1_000,
  }).toEqual(seconds);
});
