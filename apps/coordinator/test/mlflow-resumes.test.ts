import { mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { naming } from '@circlet/testing/matchers';
import { beforeEach, expect, it } from 'vitest';
import type { MlflowTarget } from '../src/cluster/telemetry/mlflow/client.ts';
import { trackRun } from '../src/cluster/telemetry/mlflow/track-run.ts';
import { emptyProgress } from './support/membership-events.ts';

type Data = Record<'params' | 'tags' | 'metrics', { key: string; value: unknown }[]>;
type Body = Partial<Data & Record<'run_id' | 'filter' | 'status', string>>;
let runs: { info: { run_id: string; status: string }; data: Data }[];
let root: string;
let said: string[];

function answer(endpoint: string, body: Body = {}): object {
  if (endpoint.startsWith('experiments')) return { experiment: { experiment_id: '1' } };
  if (endpoint === 'runs/search')
    return { runs: runs.filter(({ data }) => body.filter?.includes(String(data.tags[0]?.value))) };
  if (endpoint === 'runs/create')
    runs.push({ info: { run_id: `${runs.length}`, status: 'RUNNING' }, data: { params: [], tags: [], metrics: [] } });
  const run = runs.at(Number(body.run_id ?? endpoint.split('=')[1] ?? -1))!;
  run.info.status = body.status ?? run.info.status;
  for (const kind of ['params', 'tags', 'metrics'] as const)
    run.data[kind] = [...new Map([...run.data[kind], ...(body[kind] ?? [])].map((one) => [one.key, one])).values()];
  return { run };
}

const transport: MlflowTarget['transport'] = (url, { body }) => {
  const answered = answer(url.replace(/.*\/mlflow\//, ''), JSON.parse(body ?? '{}') as Body);
  return Promise.resolve({ status: 200, text: JSON.stringify(answered) });
};

beforeEach(() => {
  [runs, said, root] = [[], [], mkdtempSync(join(tmpdir(), 'circlet-mlflow-'))];
  return () => rmSync(root, { recursive: true });
});

/** Starts a job whose loss equals its epochs. Without `from`, it is a first job, a restart or a take-over. */
function job(name: string, epochs: number, from?: string, isUntrackedFork = false) {
  const path = join(root, name);
  mkdirSync(path, { recursive: true });
  const resumed = from === undefined ? null : { run: join(root, from), name: from, step: 1, isFork: isUntrackedFork };
  const log = trackRun({
    target: isUntrackedFork ? undefined : ({ url: 'http://tracker.invalid', transport } as MlflowTarget),
    directory: { path, write: (file, text) => writeFileSync(join(path, file), text) },
    lineage: { resumed, forkedFrom: undefined, forkedAtStep: undefined, replacesAttempt: false },
    recipeName: 'tiny',
    hyperparameters: () => ({ epochs }),
    reporter: { note: () => undefined, warn: (text) => void said.push(text) },
    onFork: ({ forkedFrom }) => void said.push(`forked from ${forkedFrom}`),
  });
  log?.message({ kind: 'progress', body: { ...emptyProgress, loss: epochs } });
  return log!;
}

/** Lists each MLflow run's folder, epochs and loss. */
const table = (): string[] =>
  runs.map(({ data }) => {
    const of = (name: string) =>
      Object.values(data)
        .flat()
        .find(({ key }) => key === name)?.value;
    return [basename(String(of('circlet.folder'))), of('resumed.epochs') ?? of('epochs'), of('train/loss')].join(' ');
  });

it('keeps one run through a take-over, a move, a failed resume and a restart', async () => {
  await job('p', 10).close(null);
  await job('p', 10).close('KILLED');
  renameSync(join(root, 'p'), join(root, 'moved'));
  await job('a', 20, 'moved').close('FAILED');
  await job('b', 10, 'moved').close('KILLED');
  renameSync(join(root, 'b'), join(root, 'c'));
  await job('c', 10).close('FINISHED');
  expect([table(), said]).toEqual([['c 10 10'], []]);
});

it.each([null, 'KILLED', 'FINISHED'] as const)('leaves the run to the first resume (%s)', async (status) => {
  await job('p', 10).close('KILLED');
  await job('a', 20, 'p').close(status);
  await job('b', 40, 'p').close('KILLED');
  await job('b', 40).close('FINISHED');
  await job('p', 10).close('FINISHED');
  expect([table(), said]).toEqual([['a 20 20', 'b 40 40', 'p 10 10'], ['forked from p']]);
});

it('parts two resumes that open the run at the same moment', async () => {
  await job('p', 10).close('KILLED');
  await Promise.all([job('a', 20, 'p'), job('b', 40, 'p')].map((log) => log.close('FINISHED')));
  expect(table().sort()).toEqual(['a 20 20', 'b 40 40']);
});

it('warns a fork without --mlflow, and remembers its parent', async () => {
  await job('p', 10).close('KILLED');
  job('a', 20, 'p', true);
  expect(said).toEqual([naming('--mlflow')]);
  await job('a', 20).close('FINISHED');
  expect(runs[1]?.data.tags).toContainEqual({ key: 'mlflow.parentRunId', value: '0' });
});

it("logs the step of a run's model, which may be its parent's", async () => {
  const log = job('p', 10);
  log.finish({ steps: 9, modelStep: 4, scores: { recallAt1: 0.5 }, threshold: null } as never);
  await log.close('FINISHED');
  expect(runs[0]?.data.metrics).toContainEqual(expect.objectContaining({ key: naming('modelStep'), value: 4 }));
});
