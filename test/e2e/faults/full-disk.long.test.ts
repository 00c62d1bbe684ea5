import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { naming } from '@circlet/testing/matchers';
import { describe, expect, it } from 'vitest';
import { temporaryPlace } from '../support/place.ts';
import { entries, start } from '../support/program.ts';
import { ENDLESS } from '../support/recipe.ts';
import { checkpointsOf, JSON_LOG, modelOf, reportOf, run, stop, succeeded } from '../support/runs.ts';

// A real file system of a few megabytes, in a mount namespace of its own.

const NAMESPACE = ['--user', '--map-root-user', '--mount'];
const canMount = spawnSync('unshare', [...NAMESPACE, 'mount', '-t', 'tmpfs', 'tmpfs', '/tmp']).status === 0;

/**
 * Mounts it at `small`, fills it up, and goes on as it is told by files that appear in the working directory. It cannot become read-only while a
 * checkpoint is being written there.
 */
const SMALL_DISK = `
  mkdir small && mount -t tmpfs -o size=24m tmpfs small || exit 9
  head -c $((24 * 1024 * 1024 - 131072)) /dev/zero > small/filler
  kept=small/run/checkpoints
  when() { until [ -e "$1" ]; do sleep 0.1; done; }
  (when free; rm small/filler; 
   when read-only; mount --bind $kept $kept; until mount -o remount,bind,ro $kept 2>/dev/null; do :; done; when writable; umount -l $kept) &
  exec "$@"
`;

describe.skipIf(!canMount)('a disk that is full, then read-only', () => {
  it('causes a warning, and checkpoints resume when it recovers', async () => {
    using place = temporaryPlace();
    const say = (word: string): void => writeFileSync(join(place.path, word), '');
    const launch = [
      process.execPath,
      entries.circlet,
      'launch',
      '--workers=2',
      '--threads=1',
      '--run-dir=small/run',
      JSON_LOG,
    ];
    const recipe = place.recipe({ steps: ENDLESS });
    const inside = ['bash', '-c', SMALL_DISK, 'bash', ...launch, `--recipe=${recipe}`];
    await using program = start('unshare', [...NAMESPACE, ...inside], { cwd: place.path });
    const failsAndTrainsOn = async (): Promise<void> => {
      const { reason } = await program.logged({ event: 'checkpoint failed' });
      await program.logged({ event: 'step' });
      expect(program.log).toContainEqual(expect.objectContaining({ event: 'warning', text: reason }));
    };
    // Only the job's own processes see its disk.
    const saveFailure = () => {
      const status = readFileSync(`/proc/${program.pid}/cwd/small/run/status.json`, 'utf8');
      return (JSON.parse(status) as { saveFailure: string | null }).saveFailure;
    };
    await failsAndTrainsOn();
    await expect.poll(saveFailure).toMatch(/full/);
    say('free');
    await program.logged({ event: 'checkpoint saved' });
    await expect.poll(saveFailure).toBeNull();
    say('read-only');
    await failsAndTrainsOn();
    say('writable');
    await program.logged({ event: 'checkpoint saved' });
    await stop(program);
    const { failed } = reportOf(program)?.['checkpoints'] as { failed: readonly { reason: string }[] };
    expect(failed[0]?.reason).toMatch(/full|ENOSPC/);
    expect(failed.at(-1)?.reason).toMatch(/read-only|EROFS/);
  });
});

/**
 * Trains until there are several checkpoints, and restarts with fewer of them on a disk that has no free block, after a
 * command that is refused. An open file keeps the blocks of the oldest checkpoint for two seconds after its removal.
 */
const FULL_AT_RESTART = `
  mkdir small && mount -t tmpfs -o size=24m tmpfs small || exit 9
  "$@" --steps=12 --set=checkpoints.keep=9 >first.log || exit 9
  cat /dev/zero >small/filler 2>/dev/null
  stored() { find small/run -type f | sort | xargs sha256sum; }
  stored >before
  "$@" --steps=16 --set=seed=99 >refused.log 2>&1
  [ $? = 2 ] && stored | diff before - || exit 8
  oldest=small/run/checkpoints/step-000002
  (while [ -e $oldest ] && kill -0 $$; do sleep 0.1; done; sleep 2) 3<$oldest/model.safetensors 4<$oldest/optimizer.safetensors 5<$oldest/state.json &
  "$@" --steps=16 --set=checkpoints.keep=8 && cp -r small/run run
`;

it.skipIf(!canMount)(
  'a full disk costs a restarted run with a sharded head its old checkpoints, and no step',
  async () => {
    using place = temporaryPlace();
    const recipe = place.recipe({
      steps: 16,
      checkpointEvery: 2,
      losses: '[{ kind: class-circle, gamma: 32, margin: 0.25 }]',
    });
    const flags = [
      '--workers=2',
      '--threads=1',
      '--nodes=1',
      '--node-rank=0',
      '--run-dir=small/run',
      '--skip-embeddings',
    ];
    const settings = ['--set=head.sharded=true', '--set=checkpoints.keepEverySteps=7', `--recipe=${recipe}`, JSON_LOG];
    const launch = [process.execPath, entries.circlet, 'launch', ...flags, ...settings];
    const inside = ['bash', '-c', FULL_AT_RESTART, 'bash', ...launch];
    await using program = start('unshare', [...NAMESPACE, ...inside], { cwd: place.path });
    await succeeded(program);
    expect(reportOf(program)).toMatchObject({ complete: true, modelStep: 16, checkpoints: { failed: [] } });
    expect(program.log).toContainEqual(
      expect.objectContaining({ event: 'warning', text: naming('step-000002', 'full') }),
    );
    expect(checkpointsOf(place, 'run')).toEqual(expect.arrayContaining(['step-000007', 'step-000014', 'step-000016']));
    await run(place, ['audit', 'run']);
  },
);

describe('a limit on the size of files', () => {
  it('keeps the weights in memory until they can be written', async () => {
    using place = temporaryPlace();
    // The first checkpoint is tried and fails, and the last one; the model file is what the run cannot do without.
    const recipe = place.recipe({ steps: 12, checkpointEvery: 4 });
    const launch = [process.execPath, entries.circlet, 'launch', `--recipe=${recipe}`, '--run-dir=limited', JSON_LOG];
    await using program = start('bash', ['-c', 'ulimit -S -f 200; exec "$@"', 'bash', ...launch], { cwd: place.path });
    await program.logged(({ event, text = '' }) => event === 'warning' && text.includes('limited/model.safetensors'));
    for (const { pid } of program.processes()) spawnSync('prlimit', ['--pid', String(pid), '--fsize=unlimited:']);
    await succeeded(program);
    const failed = place.events('limited').filter(({ event }) => event === 'checkpoint failed');
    expect(failed.map(({ step }) => step)).toEqual(expect.arrayContaining([4, 12]));
    expect(modelOf(place, 'limited').length).toBeGreaterThan(200 * 1024);
  });
});
