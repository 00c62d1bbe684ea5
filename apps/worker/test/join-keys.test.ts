import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import timers from 'node:timers/promises';
import { encodeJoinToken, newKeyPair, writePrivateFile } from '@circlet/security';
import { joinTokenPath } from '@circlet/security/internal';
import { failure, naming, workerUsageError } from '@circlet/testing/matchers';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { joinKeys, readJoinToken, waitForFile, withOwnToken } from '../src/control/join-keys.ts';
import { TurnedAwayError } from '../src/errors.ts';

const token = {
  mode: 'encrypted',
  expiresAtMs: 1_800_000_000_000,
  coordinatorKey: newKeyPair().publicKey,
  joinKeys: newKeyPair(),
} as const;
const text = encodeJoinToken(token);

let folder = '';
beforeEach(() => (folder = mkdtempSync(join(tmpdir(), 'circlet-join-'))));
afterEach(() => rmSync(folder, { recursive: true, force: true }));

function read(file: string | undefined, environment: NodeJS.ProcessEnv = {}) {
  const warnings: string[] = [];
  return { token: readJoinToken({ file, environment, warn: (warning) => warnings.push(warning) }), warnings };
}

describe('a worker’s join token', () => {
  it('is read from the environment and removed from it', () => {
    const environment = { CIRCLET_TOKEN: text, PATH: '/bin' };
    expect(read(undefined, environment).token).toEqual(token);
    expect(environment).toEqual({ PATH: '/bin' });
    expect(read(undefined, environment).token).toBe(null);
  });

  it('is read from a file first, with a warning if other users can read it', () => {
    const file = join(folder, 'join.token');
    writeFileSync(file, `${text}\n`, { mode: 0o600 });
    const environment = { CIRCLET_TOKEN: 'of an earlier run' };
    expect(read(file, environment)).toEqual({ token, warnings: [] });
    expect(environment).toEqual({});
    chmodSync(file, 0o644);
    expect(read(file).warnings).toEqual([naming(file, 'chmod 600')]);
  });

  it('is reported as missing or corrupt without being printed', () => {
    expect(() => read(join(folder, 'missing'))).toThrow(
      workerUsageError('--token-file', join(folder, 'missing'), 'ENOENT'),
    );
    const damaged = text.slice(0, -3);
    expect(() => read(undefined, { CIRCLET_TOKEN: damaged })).toThrow(failure('CIRCLET_SECURITY_JOIN_TOKEN'));
    expect(() => read(undefined, { CIRCLET_TOKEN: damaged })).not.toThrow(damaged);
  });

  it('provides the CURVE keys of the control socket', () => {
    expect(joinKeys(null)).toEqual({});
    expect(joinKeys(token)).toEqual({
      curveServerKey: token.coordinatorKey,
      curvePublicKey: token.joinKeys.publicKey,
      curveSecretKey: token.joinKeys.secretKey,
    });
  });
});

it('joins its own coordinator on this host, although that writes its token after refusing the worker', async () => {
  vi.stubEnv('HOME', folder);
  onTestFinished(() => void vi.unstubAllEnvs());
  const joined = await withOwnToken('tcp://localhost:7000', (given) => {
    if (given !== null) return Promise.resolve(given);
    setTimeout(() => writePrivateFile(joinTokenPath('tcp://127.0.0.1:7000'), text), 10);
    return Promise.reject(new TurnedAwayError('tcp://localhost:7000', 'no token', false));
  });
  expect(joined).toEqual(token);
  expect(await withOwnToken('tcp://10.0.0.1:7000', (given) => Promise.resolve(given))).toBeNull();
});

describe('the wait for a token file', () => {
  let nowMs = 0;
  beforeEach(() => {
    nowMs = 0;
    vi.stubEnv('HOME', folder);
    vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
    vi.spyOn(timers, 'setTimeout').mockImplementation((ms = 0) =>
      (nowMs += ms) > 60_000 ? Promise.reject(new Error('an endless wait')) : Promise.resolve(undefined),
    );
    syncBuiltinESMExports();
    return () => {
      vi.unstubAllEnvs().restoreAllMocks();
      syncBuiltinESMExports();
    };
  });

  it.each([
    ['at its timeout', 'missing', new AbortController().signal, 3_000],
    ['when it is cancelled', 'missing', AbortSignal.abort(), 0],
    ['when the file is there', '', new AbortController().signal, 0],
  ])('ends %s', async (_when, name, signal, waitedMs) => {
    await waitForFile(join(folder, name), 3_000, signal);
    expect(nowMs).toBe(waitedMs);
  });

  it.each([
    ['10 s after a refusal', new TurnedAwayError('tcp://localhost:7000', 'no token', false), 10_000],
    ['at once after another error', new Error('nobody answers'), 0],
  ])('of its own coordinator ends %s', async (_when, error, waitedMs) => {
    await expect(withOwnToken('tcp://localhost:7000', () => Promise.reject(error))).rejects.toBe(error);
    expect(nowMs).toBe(waitedMs);
  });
});
