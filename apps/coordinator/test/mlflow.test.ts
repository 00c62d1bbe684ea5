import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { ControlMessage } from '@circlet/protocol';
import { naming, usageError } from '@circlet/testing/matchers';
import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import { mlflowClient, mlflowTarget, type MlflowTarget } from '../src/cluster/telemetry/mlflow/client.ts';
import type { Transport } from '../src/cluster/telemetry/mlflow/transport.ts';
import { mlflowLog } from '../src/cluster/telemetry/mlflow/mlflow-log.ts';
import { emptyProgress } from './support/membership-events.ts';

afterEach(() => void vi.useRealTimers());

it("reads the server's URL and MLflow's own variables", () => {
  const env = { MLFLOW_TRACKING_TOKEN: 'secret\n', MLFLOW_EXPERIMENT_NAME: 'sweep' };
  expect(mlflowTarget('https://tracker.invalid/mlflow/#/experiments/1', env)).toMatchObject({
    url: 'https://tracker.invalid/mlflow',
    experiment: 'sweep',
    authorization: 'Bearer secret',
  });
  const login = { MLFLOW_TRACKING_USERNAME: 'a', MLFLOW_TRACKING_PASSWORD: 'b' };
  expect(mlflowTarget('http://127.0.0.1:5000', login)?.authorization).toBe('Basic YTpi');
});

it.each(['localhost:5000', './mlruns', 'sqlite:///mlflow.db', 'http://a:b@127.0.0.1'])('refuses %s', (url) => {
  expect(() => mlflowTarget(url, {})).toThrow(usageError('--mlflow'));
});

it('goes through a proxy unless the server is on this host, and quotes a refusal in plain text', async () => {
  const paths: string[] = [];
  const server = createServer(({ url = '' }, response) => {
    paths.push(url);
    response
      .writeHead(403, { connection: 'close' })
      .end('Invalid Host header - possible DNS rebinding attack detected');
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  for (const url of ['http://tracker.invalid:5000', origin]) {
    const call = mlflowClient(mlflowTarget(url, { HTTP_PROXY: origin }) as MlflowTarget, new AbortController().signal);
    await expect(call('runs/get')).rejects.toThrow(/403: Invalid Host header.*--allowed-hosts/);
  }
  expect(paths).toEqual(['http://tracker.invalid:5000/api/2.0/mlflow/runs/get', '/api/2.0/mlflow/runs/get']);
  expect(() => mlflowTarget(origin, { MLFLOW_TRACKING_SERVER_CERT_PATH: 'absent.pem' })).toThrow(usageError('absent'));
});

it('says that a refusal may be the proxy’s', async () => {
  const proxy = createServer((_request, response) => response.writeHead(403, { connection: 'close' }).end());
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void proxy.close());
  const env = { HTTP_PROXY: `http://127.0.0.1:${(proxy.address() as AddressInfo).port}` };
  const call = mlflowClient(mlflowTarget('http://tracker.invalid', env) as MlflowTarget, new AbortController().signal);
  await expect(call('runs/get')).rejects.toThrow(/403: Forbidden.*add tracker\.invalid to no_proxy/);
});

it('has one request at a time with a server that never answers, and gives up ten seconds after the end', async () => {
  vi.useFakeTimers();
  let numOpen = 0;
  const transport: Transport = (_url, { signal }) => {
    numOpen++;
    return new Promise((_resolve, reject) =>
      signal.addEventListener('abort', () => {
        numOpen--;
        return reject(signal.reason as Error);
      }),
    );
  };
  const warnings: string[] = [];
  const log = mlflowLog({
    target: { url: 'http://tracker.invalid', experiment: undefined, authorization: undefined, transport },
    describe: () => ({ key: 'k', name: 'run', experiment: 'e', parameters: {}, tags: {}, startedAtMs: 0 }),
    note: (text) => expect.fail(text),
    warn: (text) => warnings.push(text),
  });
  for (let step = 0; step < 100; step++) {
    log.message({ kind: 'progress', body: { ...emptyProgress, step } } as ControlMessage);
    await vi.advanceTimersByTimeAsync(1_000);
    expect(numOpen).toBeLessThanOrEqual(1);
  }
  const closing = log.close('FINISHED');
  await vi.advanceTimersByTimeAsync(10_000);
  await closing;
  expect(warnings).toEqual([naming('Training goes on'), naming('100 steps')]);
  expect(vi.getTimerCount()).toBe(0);
});
