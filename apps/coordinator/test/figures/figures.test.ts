import { mkdirSync, mkdtempSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CIRCLET_VERSION } from '@circlet/common';
import { applyOverrides, formatRecipe, parseRecipe, presetText } from '@circlet/recipe';
import { usageError } from '@circlet/testing/matchers';
import { startMockHub } from '@circlet/testing/mock-hub';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { type FigureFlags, figures } from '../../src/cli/commands/figures.ts';
import { exitCodeOf } from '../../src/errors.ts';
import type { DurableState } from '../../src/cluster/failover/durable-state.ts';
import { stateFile } from '../../src/cluster/failover/state-file.ts';
import { figureFacts } from '../../src/operations/figures/figure-data.ts';
import { planFigures } from '../../src/operations/figures/plan.ts';
import { runStatusOf } from '../../src/operations/figures/run-status.ts';
import { recipeWithPretrained } from '../../src/operations/pretrained/fill-recipe.ts';
import { hostProcessTree } from '../../src/cluster/processes/process-tree.ts';
import { initialState } from '../../src/cluster/membership/state.ts';
import { figureProgress } from '../../src/cli/commands/figures.ts';
import { readRun } from '../../src/cluster/report/read-run.ts';
import { settingsOf } from '../support/membership-events.ts';
import { trainedRun, type TrainedRunOptions } from '../support/trained-run.ts';

const recipe = parseRecipe(presetText('emoji-quickstart'));
const flags: FigureFlags = { out: '', level: 'pair', gammas: '80,256', margins: '0.4', workers: '1' };

let out = '';
beforeEach(() => (out = mkdtempSync(join(tmpdir(), 'circlet-figures-'))));
afterEach(() => rmSync(out, { recursive: true, force: true }));

/** A run in the folder of the figures, as a training leaves it. */
async function put(name: string, options: Omit<TrainedRunOptions, 'name'>): Promise<string> {
  using run = await trainedRun(options);
  renameSync(run.folder, join(out, name));
  return join(out, name);
}

function stateWith(processes: DurableState['processes']): DurableState {
  return {
    job: {
      ...{ address: 'tcp://127.0.0.1:7000', runsRoot: null, resumedRun: null, local: null },
      access: { mode: 'plain', tokenFile: undefined, tokenMs: 1 },
      pagePort: 0,
    },
    processes,
    membership: initialState(settingsOf(1)),
    observed: {
      ...{ shape: null, first: null, last: null, lastMs: 0, evaluations: {}, replicaDifferences: [] },
      checkpoints: { saved: 0, leftOut: 0, failed: [] },
    },
  };
}

describe('the status of a run', () => {
  it('is absent, begun or kept', async () => {
    const text = formatRecipe(recipe);
    expect(runStatusOf(join(out, 'absent'), recipe)).toBe('absent');
    mkdirSync(join(out, 'empty'));
    expect(runStatusOf(join(out, 'empty'), recipe)).toBe('absent');
    expect(runStatusOf(await put('begun', { recipe: text, hasEnded: false }), recipe)).toBe('begun');
    const kept = await put('kept', { recipe: text });
    expect(runStatusOf(kept, recipe)).toBe('kept');
    const report = join(kept, 'report.json');
    writeFileSync(report, readFileSync(report, 'utf8').replace('"complete":true', '"complete":false'));
    expect(runStatusOf(kept, recipe)).toBe('begun');
  });

  it('is training while a worker is alive, even if its coordinator was killed', async () => {
    const folder = await put('training', { recipe: formatRecipe(recipe), hasEnded: false });
    const began = hostProcessTree().info(process.pid)?.began ?? '';
    const state = stateFile(folder, 1, CIRCLET_VERSION, () => undefined);
    await state.write(stateWith([{ slot: 0, pid: process.pid, began }]));
    expect(runStatusOf(folder, recipe)).toBe('training');
    // Another process has reused the pid.
    await state.write(stateWith([{ slot: 0, pid: process.pid, began: 'long ago' }]));
    expect(runStatusOf(folder, recipe)).toBe('begun');
  });

  it('is begun if another release has left the state of a killed coordinator', async () => {
    const folder = await put('earlier', { recipe: formatRecipe(recipe), hasEnded: false });
    await stateFile(folder, 1, '0.3.0', () => undefined).write(stateWith([]));
    expect(runStatusOf(folder, recipe)).toBe('begun');
  });

  it.each([
    [{ 'validation.maxImages.test': 12 }, { 'validation.sampleSeed': 1 }],
    [{ 'model.whitening': true }, { 'validation.classEvery': 'auto' }],
  ])('is kept if the launch has added a default to %j', async (keys, defaults) => {
    const asked = applyOverrides(recipe, keys);
    const folder = await put('kept', { recipe: formatRecipe(applyOverrides(asked, defaults)) });
    expect(runStatusOf(folder, asked)).toBe('kept');
  });

  it('is an error for another recipe or other files, which stay untouched', async () => {
    const folder = await put('other', { recipe: formatRecipe(applyOverrides(recipe, { epochs: 5 })) });
    expect(() => runStatusOf(folder, recipe)).toThrow(usageError('--out', folder, 'epochs', 5, recipe.epochs));
    writeFileSync(join(out, 'notes.txt'), '');
    expect(() => runStatusOf(out, recipe)).toThrow(usageError('--out', out));
  });
});

describe('the data of the figures', () => {
  it('comes from the finished runs, and names the missing ones', async () => {
    const plan = planFigures({ recipe, level: 'pair', gammas: [80, 256], margins: [0.4] });
    const there = plan.runs.filter(({ name }) => /^(triplet|pair-circle-gamma80)/.test(name));
    const runs: (readonly [string, ReturnType<typeof readRun>])[] = [];
    for (const { name, recipe: own } of there) {
      runs.push([name, readRun(await put(name, { recipe: formatRecipe(own) }))]);
    }
    const facts = figureFacts(plan, { states: [], losses: [] }, new Map(runs));
    expect(facts.robustness[0]?.lines.map(({ points }) => points)).toEqual([[{ value: 80, recallAt1: 0.61 }], []]);
    expect(facts.robustness[0]?.rawPixels).toBe(0.327);
    const partial = new Map(runs.map(([name, run]) => [name, { ...run, leftOutQueries: 3 }]));
    expect(figureFacts(plan, facts.gradients, partial).facts).toEqual([
      ...facts.facts,
      { name: 'Queries left out', value: '3' },
    ]);
    const [pairs, classes] = facts.balance;
    expect(pairs?.runs.map(({ name, isCircle }) => [name, isCircle])).toEqual([
      ['Triplet, m 0.3', false],
      ['Circle, γ 80, m 0.4', true],
    ]);
    expect(pairs?.runs[0]?.meanPositive).toHaveLength(40);
    expect(classes?.runs).toEqual([]);
    expect(facts.missing).toEqual(plan.runs.filter((run) => !there.includes(run)).map(({ title }) => title));
    expect(facts.facts.map(({ name }) => name)).toContain('Data');
    expect(facts.facts.map(({ name }) => name)).not.toContain('Losses');
  });
});

it('the progress has a line for each run', async () => {
  let said = '';
  const { runs } = planFigures({ recipe, level: 'pair', gammas: [80], margins: [0.4] });
  const [first, second, third] = runs;
  const facts = readRun(await put('run', {}));
  using progress = figureProgress(
    {
      write: (text: string) => {
        said += text;
        return true;
      },
      isTTY: false,
    },
    runs,
  );
  progress.step(first!, 1, 40);
  progress.trained(first!, facts);
  progress.kept(second!, facts);
  progress.failed(third!, 'no space left');
  expect(said.split('\n')).toEqual([
    '1 of 5  Triplet, m 0.3            Recall@1 0.610  trained in 40 s',
    '2 of 5  Unified, γ 80, m 0.35     Recall@1 0.610  already trained',
    '3 of 5  Circle, γ 80, m 0.4       failed: no space left',
    '',
  ]);
});

it('compares its runs with the commit and the preprocessing that launch takes from the Hub', async () => {
  const pretrained_cfg = { input_size: [3, 32, 32], mean: [0.5, 0.5, 0.5], std: [0.25, 0.25, 0.25] };
  const config = Buffer.from(JSON.stringify({ architecture: 'resnet50', pretrained_cfg }));
  await using hub = await startMockHub({ 'config.json': config, 'model.safetensors': Buffer.from('weights') });
  vi.stubEnv('HF_ENDPOINT', hub.endpoint).stubEnv('HF_HUB_CACHE', join(out, 'hub')).stubEnv('HF_HUB_OFFLINE', '0');
  onTestFinished(() => void vi.unstubAllEnvs());
  const set = ['model.initialWeights=hf://acme/net', 'precision=fp32'];
  const asked = { recipe: 'retrieval', data: out, device: 'cpu', set };
  const launched = await recipeWithPretrained(presetText('retrieval'), asked, { log: () => undefined });
  const base = applyOverrides(launched, { 'batch.shardSize': launched.batch.global });
  const { runs } = planFigures({ recipe: base, level: 'pair', gammas: [80, 256], margins: [0.4] });
  const folder = await put(runs[0]!.name, { recipe: formatRecipe(runs[0]!.recipe), hasEnded: false });
  const began = hostProcessTree().info(process.pid)?.began ?? '';
  await stateFile(folder, 1, CIRCLET_VERSION, () => undefined).write(stateWith([{ slot: 0, pid: process.pid, began }]));
  await expect(figures({ ...flags, ...asked, out })).rejects.toThrow(usageError('still training'));
});

describe('gives a clear error and exit code 2, before writing anything, for', () => {
  it.each([
    [{ level: 'image' }, usageError('--level', 'image')],
    [{ gammas: '80,0' }, usageError('--gammas', '80,0')],
    [{ gammas: '' }, usageError('--gammas')],
    [{ margins: '0.1;0.2' }, usageError('--margins', '0.1;0.2')],
    [{ workers: '0' }, usageError('--workers', 0)],
    [{ data: 'none/there' }, usageError('--data', 'none/there')],
    [{ set: ['epochs'] }, usageError('--set', 'epochs')],
    [{ recipe: 'paper/table5-cub-circle', data: '.' }, usageError('--set=model.initialWeights=bn_inception')],
  ])('%j', async (wrong, says) => {
    const error = await figures({ ...flags, out, ...wrong }).then(
      () => null,
      (reason: unknown) => reason,
    );
    expect(error).toEqual(says);
    expect(exitCodeOf(error)).toBe(2);
    expect(readdirSync(out)).toEqual([]);
  });
});
