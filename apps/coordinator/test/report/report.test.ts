import fs, {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { basename, dirname, join } from 'node:path';
import { writeSafetensors } from '@circlet/checkpoint';
import { presetText } from '@circlet/recipe';
import { failure, naming, usageError } from '@circlet/testing/matchers';
import { afterAll, afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { report } from '../../src/cli/commands/report.ts';
import { exitCodeOf } from '../../src/errors.ts';
import { withdrawScores } from '../../src/cluster/job/run-files.ts';
import { runDirectoryAt } from '../../src/cluster/run-folder/run-directory.ts';
import { readRun } from '../../src/cluster/report/read-run.ts';
import { HISTORY_FILE } from '../../src/cluster/run-folder/file-names.ts';
import { writeFinalReport } from '../../src/cluster/job/final-report.ts';
import * as workerProgram from '../../src/cluster/processes/worker-program.ts';
import * as reportWriter from '../../src/cluster/report/write-report.ts';
import { trainedRun } from '../support/trained-run.ts';

const NAMES = ['gradient-norm', 'learning-rate', 'loss', 'recall', 'similarities', 'speed'];
const FILES = ['index.html', ...NAMES.flatMap((name) => [`${name}.png`, `${name}.svg`])];

let said = '';
const stdout = vi.spyOn(process.stdout, 'write').mockImplementation((text) => {
  said += String(text);
  return true;
});
afterEach(() => (said = ''));
afterAll(() => stdout.mockRestore());

describe('coordinator:report', () => {
  it('writes a page and its plots into the run folder, and replaces an earlier report', async () => {
    using run = await trainedRun();
    const folder = join(run.folder, 'report');
    expect(await report({}, [run.folder])).toBe(0);
    expect(said).toContain(join(folder, 'index.html'));
    expect(readdirSync(folder).sort()).toEqual(['circlet-report.sha256', ...FILES].toSorted());
    writeFileSync(join(folder, 'of-before.svg'), readFileSync(join(folder, 'loss.svg')));
    expect(await report({ hourlyPrice: '3.60' }, [run.folder])).toBe(0);
    expect(readdirSync(folder).sort()).toEqual(['circlet-report.sha256', 'of-before.svg', ...FILES].toSorted());
    const page = readFileSync(join(folder, 'index.html'), 'utf8');
    // 80 worker seconds for 5,120 images at 0.001 a second.
    expect(page).toMatch(/3\.6[^<]*<\/th><td>0\.0156<\/td>/);
    const told = ['Recall@1', '0.610', 'was killed by &lt;SIGKILL&gt;', '2,930,560', 'Similarity is the cosine'];
    for (const text of [...told, '2026-11-27 15:00 UTC']) {
      expect(page).toContain(text);
    }
    expect(readdirSync(run.folder).filter((name) => name.startsWith('report.'))).toEqual(['report.json']);
  });

  it("drops an earlier job's scores once the run has a later checkpoint", async () => {
    using run = await trainedRun();
    await writeSafetensors(join(run.folder, 'model.safetensors'), new Map(), { step: '40' });
    mkdirSync(join(run.folder, 'checkpoints'));
    run.write('checkpoints/latest', 'step-000040');
    expect(readRun(run.folder).scores).not.toBeNull();
    run.write('checkpoints/latest', 'step-000050');
    expect(readRun(run.folder).scores).toBeNull();
  });

  it('compares runs side by side, and resolves runs/latest', async () => {
    using first = await trainedRun();
    const recipe = presetText('emoji-quickstart').replace(/gamma: \d+/, 'gamma: 256');
    using second = await trainedRun({ name: 'another', recipe });
    const latest = join(dirname(second.folder), 'latest');
    symlinkSync('another', latest);
    const out = join(dirname(first.folder), 'both/of/them');
    expect(await report({ out }, [first.folder, latest])).toBe(0);
    const page = readFileSync(join(out, 'index.html'), 'utf8');
    expect(page).toContain('<th scope="row">another</th><td>256</td>');
    expect(page).toContain('<th scope="col">γ=256</th>');
    expect(page).toMatch(/<code>losses\.0\.gamma<\/code><\/th><td><code>80<\/code><\/td><td><code>256<\/code>/);
    expect(page).not.toContain('<code>seed</code>');
  });

  it('says how many queries a score leaves out, for one run and for each of several', async () => {
    using partial = await trainedRun();
    using whole = await trainedRun({ name: 'whole' });
    const stored = JSON.parse(readFileSync(join(partial.folder, 'report.json'), 'utf8')) as object;
    partial.write('report.json', JSON.stringify({ ...stored, conventions: ['leftOut: 37 of the 90 queries'] }));
    const out = join(dirname(partial.folder), 'page');
    const pageOf = async (...runs: { folder: string }[]): Promise<string> => {
      await report(
        { out },
        runs.map(({ folder }) => folder),
      );
      return readFileSync(join(out, 'index.html'), 'utf8');
    };
    expect(await pageOf(partial)).toContain('queries left out: 37');
    expect(await pageOf(partial, whole)).toMatch(/Queries left out.*<td>37<\/td>/s);
    expect(await pageOf(whole)).not.toMatch(/queries left out/i);
  });

  it('takes runs/*, which has runs/latest and what is no run', async () => {
    using run = await trainedRun();
    using stderr = vi.spyOn(process.stderr, 'write').mockImplementation(() => true);
    const runs = dirname(run.folder);
    symlinkSync(run.folder, join(runs, 'latest'));
    mkdirSync(join(runs, 'ssh-logs'));
    expect(
      await report(
        {},
        readdirSync(runs).map((name) => join(runs, name)),
      ),
    ).toBe(0);
    expect(said).toContain(join(run.folder, 'report/index.html'));
    expect(stderr.mock.calls).toEqual([[naming('ssh-logs', 'left out')]]);
  });

  it('ranks a flat and nested face sweep, with a stopped trial and one whose model was replaced', async () => {
    using run = await trainedRun();
    const at = (...names: string[]) => join(dirname(run.folder), ...names);
    const stored = JSON.parse(readFileSync(join(run.folder, 'report.json'), 'utf8')) as object;
    for (const [name, field, lfw, fingerprints] of [
      ['flat', 'verification', 0.8, { lfw: 'x' }],
      ['32/stopped', 'lastVerification', 0.95, { lfw: 'x', cfp: 'z' }],
      ['32/other', 'verification', 0.7, { lfw: 'y' }],
      ['32/older', 'verification', 0.6, { lfw: undefined }],
      ['32/replaced', 'verification', 0.99, { lfw: 'x' }],
      ['s3-resumed/copy', 'verification', 0.8, { lfw: 'x' }],
    ] as const) {
      const scores = Object.keys(fingerprints).map((set) => ({ name: set }));
      const accuracies = { step: 30, scores: Object.fromEntries(scores.map((set) => [set.name, lfw])), margins: {} };
      const event = {
        time: new Date(0),
        event: 'evaluation',
        what: 'verification',
        scores,
        fingerprints: Object.values(fingerprints),
        numImages: scores.length,
      };
      run.write('report.json', JSON.stringify({ ...stored, scores: null, [field]: accuracies }));
      run.write('events.jsonl', `${JSON.stringify(event)}\n`);
      cpSync(run.folder, at(name), { recursive: true });
    }
    await withdrawScores(runDirectoryAt(at('32/replaced'), null, () => new Date()));
    expect.soft(readRun(at('32/replaced')).verification).toBeUndefined();
    expect.soft(readRun(at('32/stopped')).lastVerification).toMatchObject({ step: 30 });
    expect.soft(readRun(at('flat')).scoredImages).not.toEqual(readRun(at('32/other')).scoredImages);
    await report({ out: at('page') }, [at('flat'), at('32'), at('s3-resumed')]);
    const [, table = ''] = /<tbody>(.*?)<\/tbody>/s.exec(readFileSync(at('page/index.html'), 'utf8')) ?? [];
    expect(table.split('<tr>').slice(1)).toEqual([
      naming('stopped', '0.950 at step 30', 'set 1'),
      naming('flat', 'set 1'),
      naming('other', 'set 2'),
      naming('older', 'set 1'),
      naming('replaced'),
    ]);
  });

  it("names a fork's parent as the table does, and says that it has kept its weights", async () => {
    using run = await trainedRun();
    const fork = join(dirname(run.folder), 'fork');
    cpSync(run.folder, fork, { recursive: true });
    const start = JSON.parse(readFileSync(join(fork, 'run.json'), 'utf8')) as object;
    const origin = { forkedFrom: realpathSync(run.folder), forkedAtStep: 40, codeHash: 'c0de' };
    writeFileSync(join(fork, 'run.json'), JSON.stringify({ ...start, ...origin }));
    using write = vi.spyOn(reportWriter, 'writeReport').mockResolvedValue('');
    await report({}, [run.folder, fork]);
    expect(write.mock.calls[0]?.[0]).toMatchObject([
      { keepsParentWeights: false },
      { forkedFrom: basename(run.folder), keepsParentWeights: true, codeHash: 'c0de' },
    ]);
    expect(JSON.stringify(write.mock.calls[0]?.[0][1])).toEqual(naming('Forked from', 'Code hash'));
  });

  it('draws the plots on a GPU that has trained to the end, and again if they lack an image that may be back', async () => {
    using run = await trainedRun();
    run.write('model.safetensors', '');
    using _write = vi.spyOn(reportWriter, 'writeReport').mockResolvedValue('');
    using task = vi.spyOn(workerProgram, 'runInWorker').mockRejectedValue(new Error('no plots'));
    const scores = {
      rocAuc: 1,
      equalErrorRate: 0,
      numPositive: 1,
      numNegative: 1,
      roc: { falseAccept: [], trueAccept: [] },
      tarAtFar: [],
      cmc: [],
      bins: { positive: [], negative: [] },
      conventions: [],
    };
    const map = {
      classes: [],
      sheet: { jpeg: '', tile: 1, columns: 1 },
      umap: { x: [], y: [] },
      pca: { x: [], y: [], shares: [] },
    };
    const summary = {
      format: 2,
      images: 2,
      ofImages: 3,
      classes: 1,
      scores,
      untrained: null,
      rawPixels: null,
      map,
      gallery: null,
    };
    const [gone, back] = [join(run.folder, 'gone.png'), join(run.folder, 'recipe.yaml')];
    const numTasks = [];
    for (const unreadFiles of [undefined, [gone], [gone, back], []]) {
      run.write('summary.json', JSON.stringify({ ...summary, lacksImages: unreadFiles && true, unreadFiles }));
      await writeFinalReport(
        { steps: 1_000, complete: true, trainSeconds: 1 } as never,
        { recipe: { batch: { global: 8 } }, local: { threads: 2, numOwn: 0, gpus: ['5', '6'] } } as never,
        {
          folder: run.folder,
          reporter: { note: vi.fn(), warn: vi.fn() } as never,
          waitForWorkers: () => Promise.resolve(),
          members: [-1, 0].map((rank, slot) => ({ rank, join: { slot } })) as never,
          stop: new AbortController().signal,
        },
      );
      numTasks.push(task.mock.calls.length);
    }
    expect(numTasks).toEqual([0, 0, 1, 2]);
    expect(task.mock.lastCall).toMatchObject(['summarise', { threads: 2 }, {}, { env: { CUDA_VISIBLE_DEVICES: '6' } }]);
  });

  it('leaves out a folder that it cannot read, with a warning', async () => {
    using run = await trainedRun();
    const disk = dirname(run.folder);
    // Root may read any folder, so the refusals are made up.
    const [lost, foreign] = [join(disk, 'lost+found'), join(disk, 'foreign')];
    mkdirSync(lost);
    cpSync(run.folder, foreign, { recursive: true });
    for (const name of ['readdirSync', 'accessSync'] as const) {
      const original = fs[name] as (...args: unknown[]) => never;
      const spy = vi.spyOn(fs, name).mockImplementation((path: unknown, ...rest: unknown[]) => {
        if (path !== lost && path !== join(foreign, 'report.json')) return original(path, ...rest);
        throw Object.assign(new Error('EACCES: permission denied'), { code: 'EACCES' });
      });
      onTestFinished(() => {
        spy.mockRestore();
        return syncBuiltinESMExports();
      });
    }
    syncBuiltinESMExports();
    using stderr = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
    expect(await report({ out: join(run.folder, 'page') }, [disk])).toBe(0);
    expect(stderr.mock.calls.flat()).toEqual([naming(foreign, 'EACCES'), naming(lost, 'EACCES')]);
    await expect(report({}, [lost])).rejects.toThrow(usageError(lost));
  });

  it('reports a failed run and an unfinished one', async () => {
    using run = await trainedRun({ hasEnded: false });
    expect(readRun(run.folder)).toMatchObject({ outcome: { kind: 'unfinished' }, steps: 40, scores: null });
    const failed = { time: '2026-11-27T15:01:00.000Z', event: 'failed', message: 'no space left' };
    const events = readFileSync(join(run.folder, 'events.jsonl'), 'utf8');
    // Killed while it wrote: the last line is cut off.
    run.write('events.jsonl', `${events}${JSON.stringify(failed)}\n{"time":"2026-1`);
    expect(readRun(run.folder).outcome).toEqual({ kind: 'failed', text: 'no space left' });
  });

  it('finds the step at which the membership changed', async () => {
    using run = await trainedRun();
    const { markers, counts } = readRun(run.folder).history;
    expect(markers).toEqual([{ step: 10, text: naming(/[Rr]ank 1\b/) }, expect.objectContaining({ step: 10 })]);
    expect(counts).toContainEqual({ name: 'Workers lost', value: '1' });
    expect(counts).toContainEqual({ name: 'Generations', value: '2' });
  });

  it('omits only the curves for a run of an earlier release without a history', async () => {
    using run = await trainedRun();
    using other = await trainedRun();
    run.write(HISTORY_FILE, readFileSync(join(other.folder, HISTORY_FILE), 'utf8'));
    const { rmSync } = await import('node:fs');
    rmSync(join(run.folder, HISTORY_FILE));
    expect(await report({}, [run.folder])).toBe(0);
    expect(readdirSync(join(run.folder, 'report'))).toEqual(['circlet-report.sha256', 'index.html']);
    expect(readFileSync(join(run.folder, 'report/index.html'), 'utf8')).toContain('0.610');
  });
});

describe('gives a clear error and exit code 2 for', () => {
  const refused = async (says: Error, flags: Parameters<typeof report>[0], runs: readonly string[]): Promise<void> => {
    const error = await report(flags, runs).then(
      () => null,
      (reason: unknown) => reason,
    );
    expect(error).toEqual(says);
    // Only the problems of a recipe are a list of lines.
    if ((error as { code: string }).code !== 'CIRCLET_RECIPE_INVALID')
      expect((error as Error).message).not.toContain('\n');
    expect(exitCodeOf(error)).toBe(2);
  };

  it('no run', () => refused(usageError('recipe.yaml', 'none'), {}, ['none']));

  it('a run without steps', async () => {
    using run = await trainedRun({ steps: 0, hasEnded: false });
    await refused(usageError('report.json', HISTORY_FILE), {}, [run.folder]);
  });

  it.each([
    ['report.json', '{"complete":true}', usageError('report.json', 'steps')],
    ['report.json', '{"compl', usageError('report.json', 'JSON')],
    ['run.json', '[]', usageError('run.json')],
    ['events.jsonl', 'nonsense\n', usageError('events.jsonl', 'line 1')],
    [HISTORY_FILE, '7', usageError(HISTORY_FILE)],
    ['profile.json', '{}', failure('CIRCLET_PREDICTION_PROFILE', 'profile.json')],
    ['recipe.yaml', 'nonsense: true', failure('CIRCLET_RECIPE_INVALID', 'nonsense')],
  ])('a damaged %s: %s', async (name, text, says) => {
    using run = await trainedRun();
    run.write(name, text);
    await refused(says, {}, [run.folder]);
    expect(existsSync(join(run.folder, 'report'))).toBe(false);
  });

  it('a misspelt run and an invalid price', async () => {
    using run = await trainedRun();
    await refused(usageError('recipe.yaml', 'none'), {}, [run.folder, 'none']);
    await refused(usageError('--hourly-price', '-1'), { hourlyPrice: '-1' }, [run.folder]);
  });

  it('an --out that is a file, which stays untouched', async () => {
    using run = await trainedRun();
    await refused(usageError(join(run.folder, 'run.json')), { out: join(run.folder, 'run.json') }, [run.folder]);
    const below = join(run.folder, 'run.json/below');
    await refused(usageError(below, /ENOTDIR|EEXIST/), { out: below }, [run.folder]);
    mkdirSync(join(run.folder, 'empty'));
    expect(await report({ out: join(run.folder, 'empty') }, [run.folder])).toBe(0);
  });
});
