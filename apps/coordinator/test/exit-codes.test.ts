import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { lastGoodCheckpoint, writeCheckpoint } from '@circlet/checkpoint';
import { PortInUseError, UsageError } from '@circlet/common';
import { naming } from '@circlet/testing/matchers';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { conclude } from '../src/cluster/job/conclude.ts';
import { openDashboard } from '../src/cluster/job/endpoints.ts';
import { assertHasInitialWeights, recipeText } from '../src/cluster/settings/effective-recipe.ts';
import { resumePoint } from '../src/cluster/settings/resume-point.ts';
import { earlierAttempt } from '../src/cluster/launchers/restart.ts';
import { coordinatorMetrics } from '../src/cluster/telemetry/metrics.ts';
import { exitCodeOf, isNodeFault } from '../src/errors.ts';

const coded = (code: string, cause?: unknown) => Object.assign(new Error(code, { cause }), { code });
const PASSING = ['EIO', 'ESTALE', 'ENOSPC', 'EDQUOT', 'EMFILE', 'ETIMEDOUT', 'ECONNRESET', 'EHOSTUNREACH', 'EAI_AGAIN'];

describe('the exit code', () => {
  it.each([
    'CIRCLET_COORDINATOR_USAGE',
    'CIRCLET_CHECKPOINT_WRITE',
    'CIRCLET_WEIGHTS_UNREADABLE',
    'CIRCLET_PLUGIN_LOAD',
  ])('of %s is 2 unless a timeout, a connection or an I/O error has caused it', (code) => {
    for (const cause of PASSING) expect(exitCodeOf(coded(code, coded('other', coded(cause)))), cause).toBe(1);
    for (const cause of ['ENOENT', 'EACCES', 'EISDIR']) expect(exitCodeOf(coded(code, coded(cause))), cause).toBe(2);
  });

  it.each([
    [2, 'wrong input', 'RECIPE_INVALID DATA_FORMAT BACKBONE_OPTIONS EMBEDDER_MODEL PREDICTION_PROFILE INDEX_INPUT'],
    [2, 'a wrong setting', 'SECURITY_JOIN_TOKEN STORAGE_USAGE HUB_NOT_FOUND HUB_OFFLINE TENSORFLOW_DEVICE'],
    [2, 'code or a file that cannot be used', 'TENSORFLOW_TRACE_VALUE COORDINATOR_STATE_VERSION INDEX_FORMAT'],
    [1, 'a lost peer', 'COLLECTIVE_PEER_LOST COORDINATOR_RENDEZVOUS COORDINATOR_SUPERSEDED COORDINATOR_WORKER_LOST'],
    [1, 'a service or a download', 'HUB_UNAVAILABLE HUB_CHECKSUM INDEX_BUSY INDEX_UNAVAILABLE TENSORFLOW_INSTALL'],
  ])('is %i for %s', (expected, _what, names) => {
    for (const name of names.split(' ')) expect(exitCodeOf(coded(`CIRCLET_${name}`)), name).toBe(expected);
  });

  it.each([
    [true, 'its GPU', 'TENSORFLOW_DEVICE WORKER_GPU_UNUSABLE WORKER_OTHER_ARITHMETIC'],
    [true, 'its installation', 'TENSORFLOW_INSTALL TENSORFLOW_LOAD TENSORFLOW_MISSING DATA_DECODER_START'],
    [true, 'its disk', 'CHECKPOINT_WRITE DATA_CACHE HUB_CACHE STORAGE_LOCAL_DISK'],
    [false, 'the command', 'COORDINATOR_USAGE RECIPE_INVALID DATA_FORMAT CHECKPOINT_DAMAGED STORAGE_USAGE'],
  ])('lets a scheduler try another node (%s) for a fault of %s', (expected, _what, names) => {
    for (const error of names.split(' ').map((name) => coded(`CIRCLET_${name}`)))
      expect([error, coded('other', error)].map(isNodeFault), error.code).toEqual([expected, expected]);
  });

  it('is 1 for checkpoints that cannot be read, and 2 for damaged ones', async () => {
    const folder = fs.mkdtempSync(join(tmpdir(), 'circlet-exit-'));
    onTestFinished(() => fs.rmSync(folder, { recursive: true }));
    const state = { step: 1, epoch: 0, recipe: '', sampler: {}, random: {}, metadata: {} };
    await writeCheckpoint(folder, { ...state, model: new Map(), optimizer: new Map() });
    const file = join(folder, 'step-000001/state.json');
    fs.writeFileSync(file, 'damaged');
    expect(await lastGoodCheckpoint(folder).catch(exitCodeOf)).toBe(2);
    fs.rmSync(file);
    fs.symlinkSync('state.json', file);
    expect(await lastGoodCheckpoint(folder).catch(exitCodeOf)).toBe(1);
  });

  it('does not depend on the text', () => {
    expect(exitCodeOf(new UsageError('EIO: i/o error', { cause: new Error('ETIMEDOUT') }))).toBe(2);
  });

  it('is 1 for a busy port, and 2 for an address of another host', () => {
    const listening = (code: string) => exitCodeOf(new PortInUseError('a server', 'here', { cause: coded(code) }));
    expect(['EADDRINUSE', 'EADDRNOTAVAIL'].map(listening)).toEqual([1, 2]);
  });

  it.each<[string, () => unknown]>([
    ['the recipe', () => recipeText('/no/such/recipe.yaml')],
    ['the weights', () => assertHasInitialWeights({ model: { initialWeights: '/no/such/weights' } } as never)],
    ['the resumed run', () => resumePoint('/no/such/run', '/no/such/runs')],
    ['the run', async () => (await earlierAttempt('/no/such/run')) ?? Promise.reject(new UsageError('new'))],
  ])('is 1 if the disk of %s fails, and 2 if the path is wrong', async (_name, open) => {
    const exitCode = () =>
      Promise.resolve()
        .then(open)
        .then(() => 0, exitCodeOf);
    expect(await exitCode()).toBe(2);
    const access = vi.spyOn(fs, 'accessSync').mockImplementation(() => {
      throw coded('ESTALE');
    });
    syncBuiltinESMExports();
    onTestFinished(() => {
      access.mockRestore();
      return syncBuiltinESMExports();
    });
    expect(await exitCode()).toBe(1);
  });

  const requeued = { scheduled: {}, resumesInPlace: true, resumePath: 'run/checkpoints' };
  it.each([
    ['CIRCLET_COLLECTIVE_CONNECT', false, {}, 1],
    ['CIRCLET_PLUGIN_FAILED', false, {}, 1],
    ['CIRCLET_PLUGIN_FAILED', true, requeued, 2],
    ['CIRCLET_COORDINATOR_PLANS_DIFFER', true, requeued, 1],
    ['CIRCLET_COORDINATOR_PLANS_DIFFER', true, {}, 2],
    ['CIRCLET_DATA_MISSING', true, { scheduled: {} }, 1],
    ['CIRCLET_DATA_NO_IMAGES', true, requeued, 1],
    ['CIRCLET_DATA_NO_IMAGES', true, { ...requeued, resumePath: '' }, 2],
  ])('of a job that fails with %s (user error: %s, %j) is %i', async (code, userError, options, expected) => {
    const part = new Proxy({}, { get: () => () => undefined });
    const job = { options, ledger: part, history: part, plots: part, live: part, metrics: part, observer: part };
    const ending = conclude(job as never, { kind: 'failed', code, userError, message: '' }, {} as never);
    expect(await ending.catch(exitCodeOf)).toBe(expected);
  });
});

describe('--metrics-host with the address of another host', () => {
  const open = (scheduled: object | undefined, warn: (text: string) => void) => {
    // No host has an address of this block, which is reserved for documentation.
    const metrics = { host: '192.0.2.1', port: 0, token: 'made-up-'.repeat(5), tls: null };
    const options = { scheduled, metrics, membership: {}, bind: 'tcp://127.0.0.1:*' };
    const context = { options, predecessor: null, metrics: coordinatorMetrics(), warn };
    return openDashboard(context as never, { token: metrics.token } as never);
  };

  it('costs a job of several nodes only a warning', async () => {
    const warn = vi.fn();
    await using page = await open({}, warn);
    expect([page.origin, warn.mock.calls]).toEqual([naming('127.0.0.1'), [[naming('192.0.2.1', '0.0.0.0')]]]);
  });

  it('is a wrong command on one machine', async () => {
    expect(await open(undefined, vi.fn()).catch(exitCodeOf)).toBe(2);
  });
});
