import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { FlightRecordFile } from '@circlet/protocol';
import { naming } from '@circlet/testing/matchers';
import { describe, expect, it } from 'vitest';
import { temporaryPlace } from './support/place.ts';
import { kill, type LiveProcess, type RunningProgram, untilAllGone } from './support/program.ts';
import { ENDLESS } from './support/recipe.ts';
import { launch, recorded, savedFrom, stop, workersOf } from './support/runs.ts';

// A real worker that gets no images any more, because the process that decodes them is stopped.

const HANG_SECONDS = 10;

function parentOf(pid: number): number {
  // Behind the command in parentheses: state, parent.
  const [, parent = ''] = readFileSync(`/proc/${pid}/stat`, 'latin1').split(') ').at(-1)?.split(' ') ?? [];
  return Number(parent);
}

/** The processes that decode for the worker in a slot. */
function decodersOf(program: RunningProgram, slot: number): LiveProcess[] {
  const worker = workersOf(program)[slot];
  const isUnder = (pid: number): boolean => pid === worker?.pid || (pid > 1 && isUnder(parentOf(pid)));
  return program.processes().filter(({ pid, command }) => command.includes('decoder') && isUnder(pid));
}

function flightFile(path: string, name: string): FlightRecordFile {
  return JSON.parse(readFileSync(join(path, name), 'utf8')) as FlightRecordFile;
}

describe('a run whose worker hangs in its input', () => {
  it('names the worker within seconds, saves the flight records, and continues when the input returns', async () => {
    using place = temporaryPlace();
    const recipe = place.recipe({ steps: ENDLESS, checkpointEvery: ENDLESS });
    const flags = ['--workers=3', `--recipe=${recipe}`, '--run-dir=run', `--hang-timeout=${HANG_SECONDS}`];
    await using program = launch(place, flags);
    await program.logged({ event: 'step', step: 2 });
    const stopped = decodersOf(program, 1);
    expect(stopped.length).toBeGreaterThanOrEqual(1);
    stopped.forEach(({ pid }) => kill(pid, 'SIGSTOP'));

    const hang = await recorded(place, 'run', program, { event: 'hang' });
    expect(hang['cause']).toMatchObject({ kind: 'busy', rank: 1, phase: 'waiting for data' });
    expect(hang['seconds']).toBeGreaterThanOrEqual(HANG_SECONDS);
    await program.logged({ event: 'warning', text: hang.text ?? '' });
    const { file } = await recorded(place, 'run', program, { event: 'flight record' });
    const { format, cause, workers } = flightFile(join(place.path, 'run'), String(file));
    expect({ format, cause, ranks: workers.map(({ rank }) => rank) }).toEqual({
      format: 1,
      cause: hang.text,
      ranks: [0, 1, 2],
    });
    const last = workers.map(({ record }) => record?.entries.at(-1));
    expect(last[1]).toMatchObject({ kind: 'phase', name: 'waiting for data', endedAgo: -1 });
    for (const rank of [0, 2]) {
      expect(last[rank]).toMatchObject({ kind: 'collective', endedAgo: -1 });
      // In shared memory a rank waits at a barrier for everybody.
      expect(last[rank]?.waits.join()).toMatch(/^everybody$|receive from \d/);
    }

    stopped.forEach(({ pid }) => kill(pid, 'SIGCONT'));
    await recorded(place, 'run', program, { event: 'hang is over' });
    // The hang is reported once, however long it lasted.
    const hangs = place.events('run').filter(({ event }) => event.startsWith('hang'));
    expect(hangs.map(({ event }) => event)).toEqual(['hang', 'hang is over']);

    await stop(program);
    await untilAllGone(program);
  });

  it('replaces its only worker if the input never returns, and resumes from the checkpoint', async () => {
    using place = temporaryPlace();
    // This timeout ends a hang after a minute.
    const flags = ['--workers=1', `--recipe=${place.recipe({ steps: ENDLESS })}`, '--run-dir=run', '--hang-timeout=1'];
    const preload = join(import.meta.dirname, 'support/unkillable-decoders.mjs');
    await using program = launch(place, flags, { NODE_OPTIONS: `--import=${preload}` });
    await program.logged(savedFrom(10));
    const { pid } = workersOf(program)[0] as LiveProcess;
    decodersOf(program, 0).forEach((decoder) => kill(decoder.pid, 'SIGSTOP'));

    expect(await program.logged({ event: 'worker lost' })).toMatchObject({ pid, reason: naming('input pipeline') });
    const { step } = await program.logged({ event: 'generation committed' });
    expect(step).toBeGreaterThanOrEqual(10);
    await program.logged({ event: 'step' });
    expect(workersOf(program).map((worker) => worker.pid)).not.toContain(pid);
    await stop(program);
    await untilAllGone(program);
    expect(place.events('run').filter(({ event }) => event === 'worker crashed')).toEqual([]);
  });
});
