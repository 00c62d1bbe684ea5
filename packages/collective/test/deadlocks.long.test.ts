import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import type { Group } from '../src/index.ts';
import { algorithms, type MakeGroups, transports } from './support/groups.ts';

const warnings: string[] = [];
beforeEach(() => {
  warnings.length = 0;
  vi.spyOn(console, 'warn').mockImplementation((text: string) => warnings.push(text));
});
afterEach(() => vi.restoreAllMocks());

async function open(makeGroups: MakeGroups, size: number): Promise<Group[]> {
  const groups = await makeGroups(size, { deadlockWarningMs: 20 });
  onTestFinished(async () => void (await Promise.all(groups.map((group) => group[Symbol.asyncDispose]()))));
  return groups;
}

/** Collects what the ranks say, as a warning or as an error. */
const run = (groups: Group[], program: (group: Group) => Promise<unknown>): void =>
  groups.forEach((group) => void program(group).catch(({ message }: Error) => warnings.push(message)));
const reduce = (group: Group) => group.allReduce(new Float32Array(1000), { name: 'gradients' });
const said = (pattern: RegExp) => expect.poll(() => warnings.join('\n')).toMatch(pattern);

describe.each(Object.entries(algorithms))('with %s', (_name, makeGroups) => {
  it.each(['urgent', 'bulk'] as const)('a rank with one batch more is named, at a barrier on %s', async (lane) => {
    run(await open(makeGroups, 3), async (group) => {
      for (let batch = 0; batch < (group.rank === 1 ? 3 : 2); batch++) await reduce(group);
      await group.barrier({ name: 'end', lane });
    });
    await said(
      lane === 'urgent'
        ? /ranks 0, 2 wait in barrier 'end' \(op 1 of the lane urgent\); rank 1 waits in allReduce 'gradients' \(op 3 /
        : /'end'.*'gradients'|'gradients'.*'end'/,
    );
  });
});

describe.each(Object.entries(transports))('over %s', (_name, makeGroups) => {
  it('ranks that each expect a broadcast from the other say so', async () => {
    run(await open(makeGroups, 2), (group) => group.broadcast(new Float32Array(1), 1 - group.rank, { name: 'state' }));
    await said(/ranks 0, 1 wait in broadcast 'state'.*same root/);
  });

  it('a rank that is in no op is listed too, and the ranks can still go on', async () => {
    const [first, second, third] = (await open(makeGroups, 3)) as [Group, Group, Group];
    const barrier = (group: Group) => group.barrier({ name: 'end' });
    const early = [barrier(first), reduce(second)];
    await said(/rank 0 waits in barrier.*rank 1 waits in allReduce.*rank 2 waits in no collective op/);
    await Promise.all([...early, reduce(first), reduce(third), barrier(second), barrier(third)]);
  });

  it('a slow rank draws no warning', async () => {
    const [slow, ...others] = await open(makeGroups, 3);
    const waiting = others.map(reduce);
    await sleep(200);
    expect(warnings).toEqual([]);
    await Promise.all([...waiting, reduce(slow!)]);
  });
});
