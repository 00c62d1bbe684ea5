import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { until } from '../support/deadline.ts';
import { type Place, temporaryPlace } from '../support/place.ts';
import { entries, type RunningProgram, start } from '../support/program.ts';
import { ENDLESS } from '../support/recipe.ts';
import { checkpointsOf, JSON_LOG, launch, run, savedFrom, succeeded } from '../support/runs.ts';

// The first job runs on a host of its own name and network, so the second cannot tell it from a dead one.

const HOST = [
  '--user',
  '--map-root-user',
  '--uts',
  '--net',
  'sh',
  '-c',
  'hostname a && ip link set lo up && exec "$@"',
  'sh',
];
const hasNamespaces = spawnSync('unshare', [...HOST, 'true']).status === 0;

function signalAll(program: RunningProgram, signal: NodeJS.Signals): void {
  for (const { pid } of program.processes()) spawnSync('kill', ['-s', signal.slice(3), String(pid)]);
}

/** Returns the hash of each file. */
function filesOf(place: Place): Record<string, string> {
  const found = readdirSync(join(place.path, 'run'), { recursive: true, withFileTypes: true });
  const paths = found.filter((entry) => entry.isFile()).map(({ parentPath, name }) => join(parentPath, name));
  return Object.fromEntries(paths.map((path) => [path, createHash('sha256').update(readFileSync(path)).digest('hex')]));
}

describe.skipIf(!hasNamespaces)('a host that freezes with its coordinator and its workers', async () => {
  // With a checkpoint after every step, most moments lie within one.
  const delaysMs = await fc.sample(fc.integer({ min: 0, max: 400 }), { numRuns: 2 });

  it.each([
    ['has trained on', delaysMs[0]],
    ['has finished', delaysMs[1]],
  ])(
    'changes nothing when it wakes after its successor %s (frozen %i ms after a checkpoint)',
    async (when, delayMs) => {
      using place = temporaryPlace();
      const recipe = place.recipe({ steps: ENDLESS, checkpointEvery: 1 });
      const flags = [`--recipe=${recipe}`, '--run-dir=run', '--nodes=1', '--node-rank=0', '--skip-embeddings'];
      const command = [process.execPath, entries.circlet, 'launch', '--threads=1', JSON_LOG, ...flags, '--workers=2'];
      await using first = start('unshare', [...HOST, ...command], { cwd: place.path });
      await first.logged(savedFrom(2));
      await sleep(delayMs);
      signalAll(first, 'SIGSTOP');

      const savedStep = Number(checkpointsOf(place, 'run').at(-1)?.slice('step-'.length));
      await using second = launch(place, [...flags, '--workers=1', `--steps=${savedStep + 20}`]);
      await second.logged({ event: 'checkpoint saved' });
      // The successor stands still meanwhile, so that any change comes from the first host.
      if (when === 'has finished') await succeeded(second);
      else signalAll(second, 'SIGSTOP');
      const before = filesOf(place);
      signalAll(first, 'SIGCONT');
      expect((await first.ended).code).toBe(1);
      expect(first.output).toContain('CIRCLET_COORDINATOR_SUPERSEDED');
      await until('the end of the first host’s processes', first.processes, ({ length }) => length === 0);
      const after = filesOf(place);
      // A writer that wakes may still remove its own temporary file.
      for (const path of Object.keys(before)) if (path.endsWith('.partial') && !(path in after)) delete before[path];
      expect(after).toEqual(before);

      signalAll(second, 'SIGCONT');
      await succeeded(second);
      await run(place, ['audit', 'run']);
    },
  );
});
