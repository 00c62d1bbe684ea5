import { appendFileSync, cpSync, existsSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { temporaryPlace } from '../e2e/support/place.ts';
import { circlet, kill, start, worker, workspace } from '../e2e/support/program.ts';
import {
  coordinatorFlagOf,
  expectSameBits,
  lastJson,
  launch,
  originOf,
  reportOf,
  run,
  serve,
  stop,
  succeeded,
  trainsWith,
  workersOf,
} from '../e2e/support/runs.ts';

const place = temporaryPlace();
const examples = join(workspace, 'examples');
cpSync(examples, join(place.path, 'mine'), { recursive: true });
afterAll(() => place[Symbol.dispose]());

const flagsOf = (folder: string, ...names: string[]): string[] => names.map((name) => `--plugin=${folder}/${name}.mjs`);
const ALL = ['own-model', 'own-loss', 'own-dataset'];
const RECIPE = '--recipe=mine/recipe.yaml';

describe('plugins', () => {
  it('train a layers model on two workers through the library', async () => {
    await using program = start(process.execPath, [join(examples, 'train.mjs')], { cwd: place.path });
    const stdout = await succeeded(program);
    expect(Number(/Recall@1 .*: ([\d.]+)/.exec(stdout)?.[1])).toBeGreaterThan(0.5);
  });

  it('resume to the same bits, and serve the report, evaluate, embed, search and export', async () => {
    await using whole = launch(place, [RECIPE, '--workers=1', '--run-dir=whole']);
    await succeeded(whole);
    expect(existsSync(join(place.path, 'whole/summary.json'))).toBe(true);
    await run(place, [
      'launch',
      RECIPE,
      '--workers=1',
      '--threads=1',
      '--run-dir=half',
      '--steps=20',
      '--skip-embeddings',
    ]);
    const resumed = ['--resume=half', '--run-dir=rest', '--threads=1', '--set=maxSteps=null', '--skip-embeddings'];
    await run(place, ['launch', ...resumed, ...flagsOf('mine', ...ALL)]);
    expectSameBits(place, 'rest', 'whole');

    // None of these needs the plugin of the loss.
    const model = ['--model=whole', ...flagsOf('mine', 'own-model')];
    const scores = lastJson<{ recallAt1: number }>(
      await run(place, ['evaluate', ...model, ...flagsOf('mine', 'own-dataset'), '--json']),
    );
    expect(scores.recallAt1).toBeCloseTo((reportOf(whole)?.['scores'] as typeof scores).recallAt1, 6);
    await run(place, ['embed', ...model, '--images=images', '--output=images.jsonl']);
    expect(readFileSync(join(place.path, 'images.jsonl'), 'utf8').trimEnd().split('\n')).toHaveLength(48);
    const found = await run(place, ['search', ...model, '--index=images.jsonl', '--query=images', '--k=1', '--json']);
    expect(lastJson<{ results: unknown[] }>(found).results).toHaveLength(48);
    await run(place, ['export', ...model, '--format=onnx', '--out=model.onnx', '--fold']);
    expect(statSync(join(place.path, 'model.onnx')).size).toBeGreaterThan(10_000);
  });

  it('survive the loss of a worker, with metrics', async () => {
    const layers = [...flagsOf('mine', 'layers-model'), '--set=model.backbone=layers-cnn', '--set=model.options={}'];
    await using program = launch(place, [
      RECIPE,
      ...layers,
      '--workers=2',
      '--epochs=100000',
      '--min-dwell=0',
      '--run-dir=elastic',
    ]);
    await program.logged({ event: 'step' });
    kill(workersOf(program)[1]?.pid ?? NaN);
    await trainsWith(program, 2);
    const metrics = await (await fetch(`${await originOf(program)}/metrics`)).text();
    expect(Number(/^circlet_\w*loss\b\S* (\S+)$/m.exec(metrics)?.[1])).toBeGreaterThan(0);
    expect(await stop(program)).toBeGreaterThan(1);
  });

  it('are named by each worker that joins, and compared by their hash', async () => {
    for (const folder of ['copy', 'edited']) cpSync(examples, join(place.path, folder), { recursive: true });
    appendFileSync(join(place.path, 'edited/own-loss.mjs'), '// edited\n');
    await using server = serve(place, [
      RECIPE,
      '--workers=1',
      '--epochs=100000',
      '--run-dir=served',
      '--security=plain',
    ]);
    const joining = ['join', await coordinatorFlagOf(server), '--threads=1'];
    await using member = circlet([...joining, ...flagsOf('copy', ...ALL.toReversed())], { cwd: place.path });
    await server.logged({ event: 'step' });
    for (const [flags, named] of [
      [[], 'mine/own-model.mjs'],
      [flagsOf('edited', ...ALL), 'edited/own-loss.mjs'],
    ] as const) {
      await using other = worker([...joining, ...flags], { cwd: place.path });
      expect(await other.ended).toMatchObject({ code: 2, stderr: expect.stringContaining(named) as string });
    }
    expect(await stop(server)).toBeGreaterThan(0);
    expect((await member.ended).code).toBe(0);
  });
});
