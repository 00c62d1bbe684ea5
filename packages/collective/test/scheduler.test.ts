import { setImmediate as nextTurn } from 'node:timers/promises';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { memoryGroups } from '../src/index.ts';
import { memoryTransports } from '../src/memory-transport.ts';
import { type QueuedOp, Scheduler, type SchedulerOptions } from '../src/scheduler.ts';

it("keeps a lane's ops from using a connection at the same time, whichever stage ends next", async () => {
  const stageCounts = fc.array(fc.constantFrom(1, 2, 3, 3, 3), { minLength: 2, maxLength: 5 });
  const property = fc.property(stageCounts, fc.iterator(fc.nat()), async (counts, choices) => {
    const options = { generation: 1, deadlockWarningMs: null } as SchedulerOptions;
    const scheduler = new Scheduler(memoryTransports(2)[0]!, options);
    const running: (() => void)[] = [];
    const events: string[] = [];
    const ops = counts.map((count, op) => {
      const stages = Array.from({ length: count }, (_, stage) => async () => {
        events.push(`begin ${op}.${stage}`);
        await new Promise<void>((end) => running.push(end));
        events.push(`end ${op}.${stage}`);
      });
      return scheduler.run({ options: { name: `op ${op}` }, stages } as unknown as QueuedOp);
    });
    for (await nextTurn(); running.length > 0; await nextTurn())
      running.splice((choices.next().value as number) % running.length, 1)[0]!();
    expect(events).toHaveLength(2 * counts.reduce((sum, count) => sum + count));
    await Promise.all(ops);

    const expectOrder = (first: string, second: string) =>
      expect(events.indexOf(first), `${first} before ${second} in ${events.join(', ')}`).toBeLessThan(
        events.indexOf(second),
      );
    counts.slice(1).forEach((count, before) => {
      const [op, last] = [before + 1, count - 1];
      if (count === 1 || count !== counts[before])
        return expectOrder(`end ${before}.${counts[before]! - 1}`, `begin ${op}.0`);
      for (const stage of [0, last]) expectOrder(`end ${before}.${stage}`, `begin ${op}.${stage}`);
      // The ops do overlap, or else the network would idle between two buckets.
      if (count > 2) expectOrder(`begin ${op}.0`, `end ${before}.1`);
    });
  });
  await fc.assert(property, { numRuns: 100 });
});

it('lets the signal of a finished op be aborted, without harm to the next op', async () => {
  const sums = memoryGroups(2, { generation: 1 }).map(async (group) => {
    const [step, buffer] = [new AbortController(), Float32Array.of(1)];
    await group.allReduce(buffer, { name: 'first', signal: step.signal });
    step.abort();
    await group.allReduce(buffer, { name: 'second' });
    return buffer[0];
  });
  expect(await Promise.all(sums)).toEqual([4, 4]);
});
