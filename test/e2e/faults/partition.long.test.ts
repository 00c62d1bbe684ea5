import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { LINK_NAME, startLinkedHosts, whyNoLinkedHosts } from '../../../tools/bench/src/links/linked-hosts.ts';
import { temporaryPlace } from '../support/place.ts';
import { entries, type RunningProgram, start } from '../support/program.ts';
import { ENDLESS } from '../support/recipe.ts';
import { JSON_LOG, recorded, stop, trainsWith } from '../support/runs.ts';

// Hosts that are network namespaces, where this machine allows them.

const obstacle = await whyNoLinkedHosts();

describe.skipIf(obstacle !== null)(`a run between hosts${obstacle === null ? '' : ` (skipped: ${obstacle})`}`, () => {
  it('goes on without a host that is cut off, and takes it back', async () => {
    using place = temporaryPlace();
    await using hosts = await startLinkedHosts(2);
    const on = (host: number, command: string, ...args: readonly string[]): RunningProgram => {
      const [file, ...rest] = hosts.on(host, command, args);
      return start(file, rest, { cwd: place.path });
    };
    const [here = ''] = hosts.addresses;
    const token = `--token-file=${join(place.path, 'join.token')}`;
    // A cut link is noticed by missing heartbeats, well before it counts as a hang.
    const timeouts = ['--heartbeat-timeout=6', '--hang-timeout=15'];
    const serving = [
      'serve',
      '--bind=tcp://0.0.0.0:7000',
      token,
      '--workers=2',
      '--min-dwell=0',
      '--run-dir=run',
      JSON_LOG,
      ...timeouts,
    ];
    const recipe = place.recipe({ steps: ENDLESS });
    await using coordinator = on(0, process.execPath, entries.circlet, ...serving, `--recipe=${recipe}`);
    // As it is printed, on both hosts.
    const [, printed = ''] = await coordinator.printed(/(--coordinator=\S+ --token-file=[^\s"]+)[\s"]/);
    expect(printed).toBe(`--coordinator=tcp://${here}:7000 ${token}`);
    const joining = [entries.worker, 'join', ...printed.split(' '), '--threads=1'];
    await using near = on(0, process.execPath, ...joining);
    await using far = on(1, process.execPath, ...joining);
    await coordinator.logged({ event: 'checkpoint saved' });

    const link = async (state: 'down' | 'up'): Promise<void> => {
      await using set = on(1, 'ip', 'link', 'set', LINK_NAME, state);
      expect((await set.ended).code).toBe(0);
    };
    await link('down');
    await trainsWith(coordinator, 1);
    await link('up');
    await trainsWith(coordinator, 2);

    // Nobody else has the weights of the last one: it goes on meanwhile, in the same generation.
    near.child.kill('SIGTERM');
    // Past the first steps, in which it compiles: silence after saying so is no hang.
    await trainsWith(coordinator, 1);
    // The heartbeat status is sent once a second, so the last one may still say so for that long.
    const sinceMs = Date.parse(String((await coordinator.logged({ event: 'step' }))['time']));
    await coordinator.logged(({ event, time }) => event === 'step' && Date.parse(String(time)) > sinceMs + 3_000);
    await link('down');
    await recorded(
      place,
      'run',
      coordinator,
      ({ event, cause }) => event === 'hang' && (cause as { kind: string }).kind === 'silent',
    );
    await link('up');
    await coordinator.logged({ event: 'worker came back', rank: 0 });

    await stop(coordinator);
    const ends = await Promise.all([near.ended, far.ended]);
    expect(ends.map(({ code }) => code)).toEqual([0, 0]);
  });
});
