import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { auditOf } from '../support/audit.ts';
import { temporaryPlace } from '../support/place.ts';
import type { LiveProcess } from '../support/program.ts';
import { ENDLESS } from '../support/recipe.ts';
import { launch, stop, trainsWith, workersOf } from '../support/runs.ts';

// A real worker that gets no more memory from the system: which of its allocations is refused first is left open.

const canLimit = spawnSync('prlimit', ['--version']).status === 0;

/** Half the address space that it has: what it holds already stays. */
function refuseMemory({ pid }: LiveProcess): void {
  const [, kibibytes = ''] = /VmSize:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8')) ?? [];
  expect(spawnSync('prlimit', ['--pid', String(pid), `--as=${Number(kibibytes) * 512}`]).status).toBe(0);
}

describe.skipIf(!canLimit)(`a worker that runs out of memory${canLimit ? '' : ' (skipped: no prlimit)'}`, () => {
  it('is named and replaced, while the other goes on', async () => {
    using place = temporaryPlace();
    const args = [`--recipe=${place.recipe({ steps: ENDLESS })}`, '--run-dir=run', '--min-dwell=0'];
    await using program = launch(place, ['--workers=2', ...args]);
    await program.logged({ event: 'checkpoint saved' });
    refuseMemory(workersOf(program)[1] as LiveProcess);
    // Some libraries end the process without a word, or fail for a reason of their own.
    await program.logged({ event: 'worker lost', rank: 1 });
    await trainsWith(program, 2);
    await stop(program);
    expect(program.log.filter(({ event, rank }) => event === 'worker lost' && rank === 0)).toEqual([]);
    expect((await auditOf(place, 'run')).kinds).toEqual(['unfinished']);
  });
});
