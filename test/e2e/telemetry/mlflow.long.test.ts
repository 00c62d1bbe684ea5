import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { freePort } from '@circlet/testing/free-port';
import { naming } from '@circlet/testing/matchers';
import { expect, it } from 'vitest';
import { mlflowTarget } from '../../../apps/coordinator/src/cluster/telemetry/mlflow/client.ts';
import { trackRun } from '../../../apps/coordinator/src/cluster/telemetry/mlflow/track-run.ts';
import { get } from '../support/deadline.ts';
import { temporaryPlace } from '../support/place.ts';
import { start } from '../support/program.ts';
import { ENDLESS } from '../support/recipe.ts';
import { launch, stop, succeeded } from '../support/runs.ts';

const python = process.env['CIRCLET_MLFLOW_PYTHON'] ?? '';

type Entries = readonly { readonly key: string; readonly value: unknown; readonly step?: number }[];
const byKey = (entries: Entries) => Object.fromEntries(entries.map(({ key, value }) => [key, value]));

it.skipIf(python === '')('trains while MLflow is down, catches up, and continues its run after a resume', async () => {
  using place = temporaryPlace();
  const [serverPort, port] = [await freePort(), await freePort()];
  // `mlflow server` serves this application too, but takes several times as long to start.
  await using server = start(
    python,
    ['-m', 'flask', '--app=mlflow.server', 'run', '--host=127.0.0.1', `--port=${serverPort}`],
    {
      cwd: place.path,
      env: {
        MLFLOW_DISABLE_TELEMETRY: 'true',
        _MLFLOW_SERVER_FILE_STORE: 'sqlite:///mlflow.db',
        _MLFLOW_SERVER_ARTIFACT_ROOT: place.path,
      },
    },
  );
  const api = `http://127.0.0.1:${serverPort}/api/2.0/mlflow`;
  const read = async <T>(endpoint: string) => (await (await get(`${api}/${endpoint}`)).json()) as T;
  await server.printed(/Running on/);
  // The first request creates the database.
  await read('experiments/get?experiment_id=0');

  const flags = ['--workers=1', '--skip-embeddings', `--mlflow=http://127.0.0.1:${port}/`];
  const recipe = place.recipe({ steps: ENDLESS, checkpointEvery: ENDLESS, more: 'validation: { everySteps: 10 }' });
  await using first = launch(place, [`--recipe=${recipe}`, '--run-dir=first', ...flags]);
  await first.logged(({ event, text }) => event === 'warning' && String(text).includes('MLflow'));
  await first.logged({ event: 'step' });
  const proxy = createServer((socket) => pipeline(socket, connect(serverPort, '127.0.0.1'), socket, () => undefined));
  await once(proxy.listen(port, '127.0.0.1').unref(), 'listening');
  const [, experimentId = '', runId = ''] = await first.printed(/experiments\/(\d+)\/runs\/(\w{32})/);
  const steps = await stop(first);
  const readRun = async (id = runId) =>
    (
      await read<{ run: { info: object; data: Record<'params' | 'metrics' | 'tags', Entries> } }>(
        `runs/get?run_id=${id}`,
      )
    ).run;
  expect((await readRun()).info).toMatchObject({ run_name: 'first', status: 'KILLED' });

  await using second = launch(place, ['--resume=first', `--steps=${steps + 3}`, '--run-dir=second', ...flags]);
  await succeeded(second);
  // Another gamma makes a fork, and so does a second continuation of one checkpoint. Neither may touch the first run.
  for (const [name, parent, gamma, numMore] of [
    ['fork', 'second', '256', 5],
    ['sibling', 'first', '80', 4],
  ] as const) {
    const changes = [`--resume=${parent}`, `--steps=${steps + numMore}`, `--set=losses.0.gamma=${gamma}`];
    await using fork = launch(place, [...changes, `--run-dir=${name}`, ...flags]);
    await succeeded(fork);
    const { info, data } = await readRun(/runs\/(\w{32})/.exec(fork.output)?.[1]);
    expect({ ...info, ...byKey([...data.params, ...data.tags, ...data.metrics]) }).toMatchObject({
      run_name: name,
      'losses.0.gamma': gamma,
      'circlet.forkedAtStep': String(name === 'fork' ? steps + 3 : steps),
      'final/modelStep': expect.any(Number) as number,
      'mlflow.parentRunId': runId,
      'circlet.forkedFrom': naming(parent),
      'circlet.codeHash': expect.stringMatching(/^[\da-f]+$/) as string,
    });
  }
  proxy.close();
  expect(second.log).toContainEqual(expect.objectContaining({ text: naming(runId) }));
  expect(await read(`experiments/get?experiment_id=${experimentId}`)).toMatchObject({ experiment: { name: 'tiny' } });
  const { info, data } = await readRun();
  expect(info).toMatchObject({ status: 'FINISHED' });
  expect(byKey(data.params)).toMatchObject({
    'losses.0.gamma': '80',
    'losses.0.margin': '0.4',
    maxSteps: `${ENDLESS}`,
  });
  expect(byKey(data.tags)).toMatchObject({ 'resumed.maxSteps': `${steps + 3}` });
  const report = JSON.parse(readFileSync(join(place.path, 'second/report.json'), 'utf8')) as {
    loss: number;
    scores: { mapAtR: number };
  };
  expect(byKey(data.metrics)).toMatchObject({
    'train/loss': report.loss,
    'validation/recallAt1': expect.any(Number) as number,
    'final/mapAtR': report.scores.mapAtR,
  });
  const { metrics } = await read<{ metrics: Entries }>(
    `metrics/get-history?run_id=${runId}&metric_key=train/loss&max_results=25000`,
  );
  expect(metrics.map(({ step = 0 }) => step).sort((a, b) => a - b)).toEqual(
    Array.from({ length: steps + 3 }, (_, index) => index + 1),
  );

  const logTo = async (env: NodeJS.ProcessEnv): Promise<string> => {
    const said: string[] = [];
    const say = (text: string) => void said.push(text);
    const log = trackRun({
      target: mlflowTarget(`http://127.0.0.1:${serverPort}`, env),
      directory: { path: place.path, write: () => undefined },
      recipeName: 'other',
      hyperparameters: () => ({}),
      reporter: { note: say, warn: say },
    });
    log?.finish(report as never);
    await log?.close('FINISHED');
    return said.join('\n');
  };
  expect(await logTo({ MLFLOW_EXPERIMENT_ID: '0' })).toContain('/experiments/0/runs/');
  expect(await logTo({ MLFLOW_EXPERIMENT_ID: experimentId, MLFLOW_EXPERIMENT_NAME: 'tiny' })).toContain(
    `/experiments/${experimentId}/runs/`,
  );
  expect(await logTo({ MLFLOW_EXPERIMENT_ID: '0', MLFLOW_EXPERIMENT_NAME: 'tiny' })).toContain('Unset one of them');
  for (const id of ['999', 'tiny']) expect(await logTo({ MLFLOW_EXPERIMENT_ID: id })).toContain('MLFLOW_EXPERIMENT_ID');
});
