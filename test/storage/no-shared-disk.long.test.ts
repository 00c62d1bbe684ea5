import { readdirSync } from 'node:fs';
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { verifyCheckpoint } from '@circlet/checkpoint';
import { describe, expect, it } from 'vitest';
import { auditOf } from '../e2e/support/audit.ts';
import { until } from '../e2e/support/deadline.ts';
import { temporaryPlace } from '../e2e/support/place.ts';
import { circlet, kill, type RunningProgram } from '../e2e/support/program.ts';
import { ENDLESS } from '../e2e/support/recipe.ts';
import {
  checkpointsOf,
  JSON_LOG,
  lastJson,
  run,
  savedFrom,
  serve,
  stop,
  succeeded,
  trainsWith,
} from '../e2e/support/runs.ts';
import { shellIn, untilStatus } from '../e2e/support/status.ts';
import { hasMountNamespaces, startNode } from './support/nodes.ts';

const LOSSES = '[{ kind: class-circle, gamma: 16, margin: 0.25 }]';
const skipped = hasMountNamespaces ? '' : ' (skipped: unshare cannot create a mount namespace)';

async function joinFlags(coordinator: RunningProgram): Promise<string[]> {
  const [, flags = ''] = await coordinator.printed(/(--coordinator=[^\s"]+(?: --token-file=[^\s"]+)?)[\s"]/);
  return flags.split(' ');
}

describe.skipIf(!hasMountNamespaces)(`workers without the coordinator's disk${skipped}`, () => {
  it('keep a sharded head in the run folder through the loss of rank 0, and resume from it', async () => {
    using place = temporaryPlace();
    const recipe = place.recipe({ steps: ENDLESS, losses: LOSSES, more: 'head: { sharded: true }' });
    const token = `--token-file=${join(place.path, 'join.token')}`;
    await using first = serve(place, [
      `--recipe=${recipe}`,
      '--workers=2',
      '--min-workers=2',
      '--run-dir=runs/first',
      token,
    ]);
    const flags = await joinFlags(first);
    await using rankZero = startNode(place, flags);
    await first.logged({ event: 'worker joined' });
    await using survivor = startNode(place, flags);
    const saved = await first.logged(savedFrom(10));
    expect(saved['path']).toBe(
      join(place.path, 'runs/first/checkpoints', `step-${String(saved.step).padStart(6, '0')}`),
    );

    for (const { pid } of rankZero.program.processes()) kill(pid);
    await using replacement = startNode(place, flags);
    await trainsWith(first, 2);
    const steps = await stop(first);
    expect(checkpointsOf(place, 'runs/first').at(-1)).toBe(`step-${String(steps).padStart(6, '0')}`);
    expect(checkpointsOf(place, 'runs/first')).toHaveLength(3);
    const { generations } = await auditOf(place, 'runs/first');
    expect(generations.at(-1)?.step).toBeGreaterThanOrEqual(10);

    const resume = ['--resume=runs/first', '--run-dir=runs/second', '--workers=1', `--steps=${steps + 3}`];
    await using second = serve(place, resume);
    await using alone = startNode(place, await joinFlags(second));
    await succeeded(second);
    expect(place.events('runs/second').find(({ event }) => event === 'training')).toMatchObject({ firstStep: steps });
    expect(await auditOf(place, 'runs/second')).toMatchObject({ isProven: true });
    const scored = await run(place, ['evaluate', '--model=runs/second', '--json']);
    expect(lastJson<{ recallAt1: number }>(scored).recallAt1).toBeGreaterThan(0);
    for (const { disk } of [rankZero, survivor, replacement, alone]) expect(readdirSync(disk)).toEqual([]);
  });

  it('finish the upload of a large checkpoint to a coordinator that takes over in the middle of it', async () => {
    using place = temporaryPlace();
    const flags = [
      `--recipe=${place.recipe({ steps: 1 })}`,
      '--set=model.width=2',
      '--workers=1',
      '--run-dir=runs/first',
    ];
    await using first = serve(place, [
      ...flags,
      '--security=encrypted',
      `--token-file=${join(place.path, 'join.token')}`,
    ]);
    await using _node = startNode(place, await joinFlags(first));
    await first.logged({ event: 'training started' });
    const checkpoints = join(place.path, 'runs/first/checkpoints');
    const files = (): Promise<string[]> => readdir(checkpoints, { recursive: true }).catch(() => []);
    await until('the upload to begin', files, (names) => names.some((name) => name.endsWith('model.safetensors')), 5);
    kill(first.pid);
    await using second = circlet(['take-over', 'runs/first', JSON_LOG], { cwd: place.path });
    await succeeded(second);
    expect(place.events('runs/first').filter(({ event }) => /^checkpoint|lost/.test(event))).toMatchObject([
      { event: 'checkpoint saved', step: 1 },
    ]);
    await verifyCheckpoint(join(checkpoints, 'step-000001'), 1);
  });

  it('re-shard the head after a loss, grow again, and the ledger proves the whole run', async () => {
    using place = temporaryPlace();
    const recipe = place.recipe({ steps: ENDLESS, losses: LOSSES, more: 'head: { sharded: true }' });
    const sizes = [
      '--workers=3',
      '--set=batch.global=12',
      '--set=data.sampler.K=3',
      '--worker-wait=1',
      '--min-dwell=0',
    ];
    await using first = serve(place, [`--recipe=${recipe}`, '--run-dir=runs/first', ...sizes]);
    const flags = await joinFlags(first);
    await using rankZero = startNode(place, flags);
    await first.logged({ event: 'worker joined' });
    await using _second = startNode(place, flags);
    await using _third = startNode(place, flags);
    await first.logged(savedFrom(10));

    for (const { pid } of rankZero.program.processes()) kill(pid);
    await first.logged({ event: 'head resharded', workers: 2 });
    const { step: restored = 0 } = await first.logged({ event: 'generation committed', workers: 2 });
    expect(restored).toBeGreaterThanOrEqual(10);
    await first.logged({ event: 'step' });
    await untilStatus(shellIn(place), 'runs/first', 'training', ({ missingWorkers }) => missingWorkers === 1);

    await using _returned = startNode(place, flags);
    const grown = await first.logged({ event: 'generation committed', workers: 3 });
    const before = first.log.slice(0, first.log.indexOf(grown)).findLast(({ event }) => event === 'step');
    expect(await first.logged({ event: 'step' })).toMatchObject({ step: Number(before?.step) + 1 });
    await untilStatus(shellIn(place), 'runs/first', 'training', ({ missingWorkers }) => missingWorkers === 0);
    const steps = await stop(first);

    await run(place, ['launch', '--resume=runs/first', '--run-dir=runs/second', '--workers=1', `--steps=${steps + 1}`]);
    const audit = await auditOf(place, 'runs/second');
    expect(audit).toMatchObject({ isProven: true });
    expect(audit.generations.map(({ workers }) => workers)).toEqual([3, 2, 3, 1]);
  });
});
