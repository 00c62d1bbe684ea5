import { describe, expect, it } from 'vitest';
import { auditOf } from './support/audit.ts';
import { type Place, temporaryPlace } from './support/place.ts';
import { circlet, kill, type LiveProcess, type RunningProgram, untilAllGone } from './support/program.ts';
import { ENDLESS } from './support/recipe.ts';
import { expectSameBits, launch, stop, succeeded, trainsWith, workersOf } from './support/runs.ts';

// Eight shards of two images, dropout, augmentation, both levels of losses, a moving average: whatever could depend on who runs what.

const more = `threads: 1
movingAverage: { decay: 0.9 }
validation: { everySteps: 10 }
`;
const losses = '[{ kind: pair-circle, gamma: 80, margin: 0.4 }, { kind: class-circle, gamma: 64, margin: 0.25 }]';

function launchDeterministic(place: Place, args: readonly string[]): RunningProgram {
  const recipe = place.recipe({ steps: ENDLESS, losses, more });
  const settings = {
    deterministic: true,
    'batch.global': 16,
    'batch.shardSize': 2,
    'data.sampler.K': 4,
    'data.augmentation.erase': 0.3,
    'model.dropout': 0.2,
    'optimizer.clipNorm': 5,
  };
  const sets = Object.entries(settings).map(([key, value]) => `--set=${key}=${value}`);
  return launch(place, [`--recipe=${recipe}`, '--min-dwell=0', '--security=plain', ...sets, ...args]);
}

describe('a deterministic run', () => {
  it('gives the bits of one worker with three workers, of which one is killed and one leaves', async () => {
    using place = temporaryPlace();
    await using program = launchDeterministic(place, ['--workers=3', '--run-dir=disturbed']);
    await program.logged({ event: 'checkpoint saved' });
    const [, second, third] = workersOf(program) as [LiveProcess, LiveProcess, LiveProcess];
    kill(third.pid);
    await program.logged({ event: 'generation committed' });
    await program.logged({ event: 'step' });
    kill(second.pid, 'SIGTERM');
    // The replacement of the killed worker may join before or after the other has left.
    await program.logged({ event: 'worker left', pid: second.pid });
    await trainsWith(program, 2);
    const steps = await stop(program);
    await untilAllGone(program);
    expect((await auditOf(place, 'disturbed')).kinds).toEqual(['unfinished']);

    await using alone = launchDeterministic(place, ['--workers=1', `--steps=${steps}`, '--run-dir=alone']);
    await succeeded(alone);
    expectSameBits(place, 'disturbed', 'alone');

    // A CPU with fewer instructions would compute other bits.
    const env = { ONEDNN_MAX_CPU_ISA: 'SSE41' };
    await using elsewhere = circlet(['launch', '--resume=alone', `--steps=${steps + 1}`], { cwd: place.path, env });
    const refused = await elsewhere.ended;
    expect(refused.code).toBe(2);
    expect(refused.stderr).toContain('ONEDNN_MAX_CPU_ISA=SSE41');
  });
});
