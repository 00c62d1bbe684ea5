import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { checkpointName } from '@circlet/checkpoint';
import { PREFIX_LOCK, s3Folder } from '@circlet/storage';
import { locateRuntime } from '@circlet/tensorflow';
import { standInDetector, standInPhoto } from '@circlet/testing/stand-in-detector';
import { describe, expect, it, vi } from 'vitest';
import { auditOf } from '../e2e/support/audit.ts';
import { until } from '../e2e/support/deadline.ts';
import { walkChanges } from '../e2e/support/head-walk.ts';
import { temporaryPlace } from '../e2e/support/place.ts';
import { circlet, kill } from '../e2e/support/program.ts';
import { ENDLESS } from '../e2e/support/recipe.ts';
import { lastJson, launch, reportOf, run, savedFrom, succeeded } from '../e2e/support/runs.ts';
import { shellIn, statusOf, untilStatus } from '../e2e/support/status.ts';
import { filesBelow, namesAt, place, server, uploadPrepared, url, useBucket, useOwnCache } from './support/bucket.ts';
import { BUCKET, hasWeed, WITHOUT_WEED } from './support/s3-server.ts';

describe.skipIf(!hasWeed)(`training with S3${WITHOUT_WEED}`, () => {
  useBucket();

  it("passes a prepared set's face detector on to the model", async () => {
    vi.stubEnv('CIRCLET_TENSORFLOW_DIR', locateRuntime().directory);
    useOwnCache();
    for (let person = 0; person < 8; person++) {
      mkdirSync(join(place.path, `people/p${person}`), { recursive: true });
      for (let row = 0; row < 4; row++) {
        const photo = standInPhoto([{ person, row, column: person % 6 }], 20 * row + person);
        writeFileSync(join(place.path, `people/p${person}/${row}.ppm`), photo);
      }
    }
    writeFileSync(join(place.path, 'yunet.onnx'), standInDetector());
    await run(place, ['prepare', '--data=people', '--out=set', '--detector=yunet.onnx']);
    for (const file of filesBelow(join(place.path, 'set')))
      await server.put(`faces/${basename(file)}`, readFileSync(file));

    const recipe = place.recipe({ steps: 1, data: url('faces') });
    await run(place, [
      'launch',
      `--recipe=${recipe}`,
      '--run-dir=a',
      '--workers=1',
      '--threads=1',
      '--skip-embeddings',
    ]);
    expect(readFileSync(join(place.path, 'a/detector.onnx'))).toEqual(readFileSync(join(place.path, 'yunet.onnx')));
    expect(readFileSync(join(place.path, 'a/recipe.yaml'), 'utf8')).toContain('faces: true');
  });

  it('keeps the rows of sub-centers through joins, leaves and a death, in a run that is kept in the bucket', async () => {
    vi.stubEnv('CIRCLET_TENSORFLOW_DIR', locateRuntime(undefined, { forCpu: true }).directory);
    useOwnCache();
    const runDirectory = url('runs/elastic');
    const open = async (name: string): Promise<string> => {
      mkdirSync(join(place.path, name), { recursive: true });
      for (const file of ['model.safetensors', 'optimizer.safetensors', 'state.json'])
        await s3Folder(runDirectory).download(`checkpoints/${name}/${file}`, join(place.path, name, file));
      return join(place.path, name);
    };
    const losses = '[{ kind: subcenter-arcface, scale: 4, centers: 3 }]';
    await walkChanges(place, { seed: 2, numChanges: 3, maxWorkers: 3, losses, runDirectory, open });
  }, 900_000);

  it('trains from and into the bucket through an outage, and resumes on a machine with an empty disk', async () => {
    vi.stubEnv('CIRCLET_TENSORFLOW_DIR', locateRuntime(undefined, { forCpu: true }).directory);
    useOwnCache();
    await uploadPrepared('train');
    const recipe = place.recipe({ steps: ENDLESS, data: url('train') });
    await using first = launch(place, [`--recipe=${recipe}`, '--workers=1', `--run-dir=${url('runs/first')}`]);
    const saved = await first.logged(savedFrom(5));
    expect(saved['path']).toBe(url(`runs/first/checkpoints/${checkpointName(saved.step ?? 0)}`));
    server.isCut = (line) => line.includes('optimizer.safetensors');
    await first.logged({ event: 'checkpoint failed' });
    await first.logged({ event: 'step' });
    const { step: lastSaved = 0 } = first.log.findLast(({ event }) => event === 'checkpoint saved') ?? {};
    for (const { pid } of first.processes()) kill(pid);
    await first.ended;
    server.isCut = () => false;

    using fresh = temporaryPlace();
    const resume = [`--resume=${url('runs/first')}`, `--run-dir=${url('runs/second')}`, `--steps=${lastSaved + 7}`];
    await using second = launch(fresh, resume);
    await succeeded(second);
    expect(await second.logged({ event: 'step' })).toMatchObject({ step: lastSaved });
    expect(reportOf(second)).toMatchObject({ complete: true, model: url('runs/second/model.safetensors') });
    expect(await namesAt('runs/second')).toEqual(
      expect.arrayContaining(['report.json', 'report/index.html', 'tensorboard/events.out.tfevents.000001.circlet']),
    );
    expect(await auditOf(place, url('runs/second'))).toMatchObject({ isProven: true });
    const scored = await run(place, ['evaluate', `--model=${url('runs/second')}`, '--json']);
    expect(lastJson<{ recallAt1: number }>(scored).recallAt1).toBeGreaterThan(0);
  });

  it('refuses a second job, survives a failover, and stays in the bucket with the printed command', async () => {
    const flags = [`--recipe=${place.recipe({ steps: ENDLESS })}`, '--workers=1', `--run-dir=${url('runs/locked')}`];
    await using first = launch(place, flags);
    await first.logged(savedFrom(5));
    using fresh = temporaryPlace();
    await using rival = launch(fresh, flags);
    expect((await rival.ended).code).toBe(2);
    expect(rival.output).toContain('CIRCLET_STORAGE_LOCKED');

    kill(first.pid);
    await using successor = circlet(['take-over', `runs/s3/${BUCKET}/runs/locked`], { cwd: place.path });
    const latest = async (): Promise<string> => String(await s3Folder(url('runs/locked')).read('checkpoints/latest'));
    const before = await latest();
    await until('a checkpoint of the successor', latest, (name) => name !== before, 250);
    // A machine that has nothing but the URL sees the successor, and stops it.
    const elsewhere = shellIn(fresh);
    await untilStatus(
      elsewhere,
      url('runs/locked'),
      'training',
      ({ coordinator }) => coordinator?.pid === successor.pid,
    );
    expect(await elsewhere(['stop', url('runs/locked'), '--timeout=300'])).toMatchObject({ code: 0 });
    const [, resume = ''] = await successor.printed(/Resume it: .* launch (.*)\n/);
    await succeeded(successor);
    expect(await namesAt('runs/locked')).not.toContain(PREFIX_LOCK);

    const steps = Number(/\d+/.exec(await latest())?.[0]) + 2;
    await run(fresh, ['launch', ...resume.split(' '), `--steps=${steps}`, '--skip-embeddings']);
    expect(await latest()).toContain(checkpointName(steps));
    expect(await statusOf(shellIn(place), url('runs/locked'))).toMatchObject({ state: 'finished', step: steps });
    useOwnCache();
    expect(await auditOf(place, url('runs/locked'))).toMatchObject({ isProven: true, steps });
  });

  it('resumes when a launcher starts the same command again on a machine with an empty disk', async () => {
    const args = [`--recipe=${place.recipe({ steps: ENDLESS })}`, '--workers=1', `--run-dir=${url('runs/requeued')}`];
    const slurm = {
      SLURM_JOB_ID: '1',
      SLURM_STEP_ID: '0',
      SLURM_STEP_NUM_NODES: '1',
      SLURM_STEP_NUM_TASKS: '1',
      SLURM_PROCID: '0',
    };
    await using first = launch(place, args, slurm);
    await first.logged(savedFrom(5));
    first.child.kill('SIGTERM');
    await first.ended;
    const steps = reportOf(first)?.['steps'] as number;

    using fresh = temporaryPlace();
    await using second = launch(fresh, [...args, `--steps=${steps + 3}`], slurm);
    await succeeded(second);
    expect(await second.logged({ event: 'step' })).toMatchObject({ step: steps });
    useOwnCache();
    expect(await auditOf(place, url('runs/requeued'))).toMatchObject({ isProven: true });
  });
});
