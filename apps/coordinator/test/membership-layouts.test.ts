import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { isInGeneration, isPreparing } from '../src/cluster/membership/state.ts';
import { step } from '../src/cluster/membership/step.ts';
import { checkInvariants } from './support/membership-invariants.ts';
import { ScenarioRun } from './support/scenario.ts';

const folder = join(import.meta.dirname, 'scenarios');

/** Plays a scenario in one layout, with equal shares and hand-overs that end at once. Returns who trains after each command. */
function whoTrains(file: string, hasShardedHead: boolean): string[] {
  const run = new ScenarioRun((state, event) => {
    const decision = step(state, event);
    checkInvariants(state, decision);
    return decision;
  });
  const blocks = readFileSync(join(folder, file), 'utf8').trim().split(/\n\n+/);
  const commands = blocks.flatMap((block) => block.split('\n----')[0]?.match(/^[^#].*/gm) ?? []);
  return commands.map((command) => {
    run.play(command);
    if (isPreparing(run.state, 'handOver')) {
      const ranks = run.state.members.filter(isInGeneration).map(({ id }) => id);
      for (const id of ranks) run.play(`available ${id} at=${run.state.prepared?.step}`);
    }
    const { settings, phase, members } = run.state;
    if (command.startsWith('workers')) {
      const shares = { globalBatch: 250, plannedWorkers: settings.numWorkers, tooLarge: 0 };
      run.state = { ...run.state, settings: { shares, ...settings, hasShardedHead } };
    }
    // A refused worker stays only to hand back its shard.
    const ids = members.filter((member) => isInGeneration(member) && member.refusal === undefined).map(({ id }) => id);
    return `${command}: ${phase} ${ids.join()}`;
  });
}

/** Other workers train in these scenarios, and in those that are about a sharded head. */
const DIFFERENT = [
  // After the loss of a shard, there is nothing to save, and the steps since the checkpoint are no progress.
  ...['back-off', 'too-few-workers', 'waits-for-workers', 'worker-wait-counts-once', 'hang-reports'],
  // The run waits longer before it gives a shard up.
  'reset-connection',
  ...['broken-link-ends', 'disconnected', 'nothing-to-save'],
  // A leaver's shard must reach another worker, and the loss of all ranks waits for their replacements.
  ...['leaving-with-the-weights', 'while-others-start', 'all-stuck', 'precedence', 'former-writer'],
];

it.each(readdirSync(folder))('%s follows the same rules in both layouts of the head', (file) => {
  const [sharded, replicated] = [whoTrains(file, true), whoTrains(file, false)];
  if (DIFFERENT.includes(file.replace('.txt', ''))) expect(sharded).not.toEqual(replicated);
  else if (!file.startsWith('sharded-head')) expect(sharded).toEqual(replicated);
});
