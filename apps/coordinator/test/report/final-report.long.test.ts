import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseRecipe, presetText } from '@circlet/recipe';
import { naming } from '@circlet/testing/matchers';
import { expect, it, vi } from 'vitest';
import * as workerProgram from '../../src/cluster/processes/worker-program.ts';
import type { Report } from '../../src/cluster/output/report.ts';
import type { Reporter } from '../../src/cluster/output/reporter.ts';
import { writeFinalReport } from '../../src/cluster/job/final-report.ts';
import { type TrainedRun, trainedRun } from '../support/trained-run.ts';

const recipe = parseRecipe(presetText('emoji-quickstart'));
const job = {
  recipe,
  numWorkers: 2,
  local: { threads: 1, gpus: [] as string[], verbose: false },
  skipEmbeddings: false,
};

/** Makes the page of a run whose model file is damaged, so that a worker that is asked about it fails. */
async function endOf(run: TrainedRun, changed: Partial<typeof job> = {}, stop = new AbortController().signal) {
  run.write('model.safetensors', 'nonsense');
  const said: string[] = [];
  const tell = (level: string) => (text: string) => void said.push(`${level}: ${text}`);
  const reporter = { note: tell('note'), warn: tell('warn') } as Partial<Reporter> as Reporter;
  const report = JSON.parse(readFileSync(join(run.folder, 'report.json'), 'utf8')) as Report;
  const workersGone = (): Promise<void> => Promise.resolve(void said.push('workers gone'));
  const members = [-1, 0].map((rank, slot) => ({ rank, join: { slot } })) as never;
  const page = await writeFinalReport(
    report,
    { ...job, ...changed },
    { folder: run.folder, reporter, waitForWorkers: workersGone, members, stop },
  );
  expect(page).toBe(join(run.folder, 'report/index.html'));
  expect(existsSync(page ?? '')).toBe(true);
  return said;
}

const hasPng = ({ folder }: TrainedRun): boolean =>
  readdirSync(join(folder, 'report')).some((name) => name.endsWith('.png'));

it('warns and omits the embedding plots when the model cannot embed', async () => {
  using run = await trainedRun();
  const said = await endOf(run);
  expect(said.slice(0, 2)).toEqual(['workers gone', naming(/^note: /)]);
  expect(said.slice(2)).toEqual([naming(/^warn: /, 'model.safetensors')]);
  expect(hasPng(run)).toBe(true);
});

it.each([799.656485, 1e7])('handles a training time of %d s', async (trainSeconds) => {
  using run = await trainedRun();
  const report = JSON.parse(readFileSync(join(run.folder, 'report.json'), 'utf8')) as Report;
  run.write('report.json', JSON.stringify({ ...report, trainSeconds }));
  expect((await endOf(run)).at(-1)).toEqual(naming(/^warn: /, 'model.safetensors'));
});

it('omits the embedding plots after a stop request', async () => {
  using run = await trainedRun();
  const said = await endOf(run, {}, AbortSignal.abort('interrupted'));
  expect(said.slice(2)).toEqual([naming(/^note: /, 'interrupted')]);
});

it('embeds nothing with --skip-embeddings, under serve, or after only a few steps', async () => {
  using run = await trainedRun();
  expect(await endOf(run, { skipEmbeddings: true })).toEqual([]);
  expect(await endOf(run, { local: null } as unknown as Partial<typeof job>)).toEqual([]);
  using short = await trainedRun({ steps: 7 });
  expect(await endOf(short)).toEqual([]);
  expect([hasPng(run), hasPng(short)]).toEqual([true, false]);
});

it.each([
  [['4', '5'], '5'],
  [['4'], ''],
])('does not draw the plots on the first of the GPUs %j if it was left out', async (gpus, expected) => {
  using run = await trainedRun();
  using started = vi.spyOn(workerProgram, 'runInWorker').mockRejectedValue(new Error('no plots'));
  await endOf(run, { local: { ...job.local, gpus } });
  expect(started.mock.lastCall?.[3]?.env?.['CUDA_VISIBLE_DEVICES']).toBe(expected);
});
