import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { auditOf } from './support/audit.ts';
import { temporaryPlace } from './support/place.ts';
import { kill, type LiveProcess, type RunningProgram, untilAllGone, worker } from './support/program.ts';
import { ENDLESS } from './support/recipe.ts';
import { coordinatorFlagOf, launch, recorded, serve, stop, trainsWith, workersOf } from './support/runs.ts';

describe('elastic training', () => {
  it('continues through kill, stop and continue, a request to leave, and a worker that joins by hand', async () => {
    using place = temporaryPlace();
    const recipe = `--recipe=${place.recipe({ steps: ENDLESS })}`;
    // A stopped worker is noticed by its missing heartbeats.
    const flags = ['--workers=2', '--min-dwell=0', '--security=plain', '--heartbeat-timeout=8'];
    await using program = launch(place, [recipe, '--run-dir=run', ...flags]);
    await program.logged({ event: 'checkpoint saved' });
    const [first, second] = workersOf(program) as [LiveProcess, LiveProcess];

    kill(second.pid);
    await program.logged({ event: 'worker lost', pid: second.pid });
    await program.logged({ event: 'worker started again', slot: 1 });
    await trainsWith(program, 2);
    const { file } = await recorded(place, 'run', program, { event: 'flight record' });
    expect(JSON.parse(readFileSync(join(place.path, 'run', String(file)), 'utf8'))).toMatchObject({
      cause: expect.stringContaining('rank 1') as string,
      workers: [{ rank: 0, record: { entries: expect.any(Array) as unknown } }, { rank: 1 }],
    });

    // Rank 0 reports for all and writes the checkpoints. The other worker takes its place, and the same process joins again later.
    kill(first.pid, 'SIGSTOP');
    await program.logged({ event: 'worker lost', pid: first.pid });
    await trainsWith(program, 1);
    kill(first.pid, 'SIGCONT');
    await trainsWith(program, 2);
    expect(workersOf(program).map(({ pid }) => pid)).toContain(first.pid);

    kill(first.pid, 'SIGTERM');
    await trainsWith(program, 1);
    expect(program.log).toContainEqual(expect.objectContaining({ event: 'worker left', pid: first.pid }));

    const [, address = ''] = /--coordinator (\S+)/.exec(workersOf(program)[0]?.command ?? '') ?? [];
    await using late = worker(['join', `--coordinator=${address}`, '--threads=1'], { cwd: place.path });
    await trainsWith(program, 2);

    await stop(program);
    expect((await late.ended).code).toBe(0);
    await untilAllGone(program);

    const { kinds, generations } = await auditOf(place, 'run');
    expect(kinds).toEqual(['unfinished']);
    // The ledger has every generation that the log has.
    const begun = program.log.filter(({ event }) => event === 'training started' || event === 'generation committed');
    expect(generations.map(({ workers }) => workers)).toEqual(begun.map(({ workers }) => workers));
  });

  it('replaces a lost worker with a spare', async () => {
    using place = temporaryPlace();
    const limits = ['--workers=2', '--min-workers=2', '--max-workers=2', '--min-dwell=0'];
    await using coordinator = serve(place, [`--recipe=${place.recipe({ steps: ENDLESS })}`, ...limits]);
    const address = await coordinatorFlagOf(coordinator);
    const joined = (): RunningProgram => worker(['join', address, '--threads=1'], { cwd: place.path });
    await using first = joined();
    await using second = joined();
    await coordinator.logged({ event: 'checkpoint saved' });
    await using spare = joined();
    await coordinator.logged({ event: 'worker joined', joined: 3 });
    for (const { pid } of second.processes()) kill(pid);
    await trainsWith(coordinator, 2);
    await stop(coordinator);
    const ends = await Promise.all([first.ended, spare.ended]);
    expect(ends.map(({ code }) => code)).toEqual([0, 0]);
  });
});
