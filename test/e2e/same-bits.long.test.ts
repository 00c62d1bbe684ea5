import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { auditOf } from './support/audit.ts';
import { type OpenedPage, openedPage } from './support/live-feed.ts';
import { type Place, temporaryPlace } from './support/place.ts';
import { circlet, kill, type RunningProgram, untilAllGone } from './support/program.ts';
import { ENDLESS } from './support/recipe.ts';
import {
  expectSameBits,
  JSON_LOG,
  launch,
  originOf,
  recorded,
  savedFrom,
  stop,
  succeeded,
  trainsWith,
  workersOf,
} from './support/runs.ts';

// A killed worker, SIGTERM and resuming are in recovery.long.test.ts.

/** Kills a coordinator and starts its successor, whose dashboard must be at the same address and have the same history. */
async function failOver(place: Place, coordinator: RunningProgram): Promise<[RunningProgram, OpenedPage]> {
  const origin = await originOf(coordinator);
  const before = await openedPage(origin);
  kill(coordinator.pid);
  await coordinator.ended;
  const successor = circlet(['take-over', 'disturbed', JSON_LOG], { cwd: place.path });
  try {
    expect(await originOf(successor)).toBe(origin);
    const after = await openedPage(origin);
    const texts = ({ events }: OpenedPage): string[] => events.map(({ text }) => text);
    expect(texts(before).length).toBeGreaterThanOrEqual(2);
    expect(texts(after)).toEqual(expect.arrayContaining(texts(before).slice(0, 2)));
    await successor.logged({ event: 'worker came back' });
    await successor.logged({ event: 'worker came back' });
    return [successor, after];
  } catch (error) {
    await successor[Symbol.asyncDispose]();
    throw error;
  }
}

it('a run has the bits of an undisturbed one after two coordinators and then all workers were killed', async () => {
  using place = temporaryPlace();
  const args = [`--recipe=${place.recipe({ steps: ENDLESS })}`, '--workers=2', '--min-workers=2'];
  await using first = launch(place, [...args, '--run-dir=disturbed']);

  // While the first generation forms.
  await first.logged({ event: 'worker joined', joined: 2 });
  await using second = (await failOver(place, first))[0];

  // While it trains.
  await recorded(place, 'disturbed', second, savedFrom(15));
  const [successor, { state, steps }] = await failOver(place, second);
  await using third = successor;
  expect(state.run?.name).toBeDefined();
  expect(state.status.lastCheckpointStep).toBeGreaterThanOrEqual(15);
  expect(steps.columns.loss.at(-1)).toBeGreaterThan(0);
  const { step: savedStep = NaN } = await third.logged({ event: 'checkpoint saved' });

  // The workers are still those that the first coordinator started. Their replacements resume from the last checkpoint.
  const workers = workersOf(first);
  expect(workers).toHaveLength(2);
  workers.forEach(({ pid }) => kill(pid));
  await trainsWith(third, 2);
  const numSteps = await stop(third);
  await Promise.all([first, second, third].map(untilAllGone));

  const { kinds, generations } = await auditOf(place, 'disturbed');
  expect(kinds).toEqual(['unfinished']);
  // The first generation outlived two coordinators.
  expect(generations[0]).toMatchObject({ step: 0, abandoned: null });
  expect(generations[0]?.endStep).toBeGreaterThanOrEqual(savedStep);
  expect(readdirSync(join(place.path, 'disturbed')).filter((name) => name.startsWith('coordinator'))).toEqual([
    'coordinator.log',
  ]);

  await using undisturbed = launch(place, [...args, `--steps=${numSteps}`, '--run-dir=undisturbed']);
  await succeeded(undisturbed);
  expectSameBits(place, 'disturbed', 'undisturbed');
});
