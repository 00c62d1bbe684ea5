import { execFileSync, spawn } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { naming, usageError } from '@circlet/testing/matchers';
import { describe, expect, it, onTestFinished } from 'vitest';
import { accessOptions, accessWarning } from '../src/operations/access-flags.ts';

const flags = { metricsHost: '127.0.0.1', tokenMinutes: 60 };
const modeOf = (bind: string | null, security?: string): string =>
  accessOptions({ ...flags, ...(security === undefined ? {} : { security }) }, bind).mode;

describe('the security mode', () => {
  it.each([
    [null, 'authenticated'],
    ['tcp://127.0.0.1:*', 'authenticated'],
    ['tcp://localhost:7000', 'authenticated'],
    ['tcp://[::1]:7000', 'authenticated'],
    ['tcp://10.0.0.1:7000', 'encrypted'],
    ['tcp://*:7000', 'encrypted'],
    ['tcp://0.0.0.0:7000', 'encrypted'],
    ['tcp://[2001:db8::1]:7000', 'encrypted'],
  ])('for workers that connect to %s defaults to %s', (bind, mode) => {
    expect(modeOf(bind)).toBe(mode);
  });

  it('follows --security, and warns about plain on a public address', () => {
    expect(modeOf('tcp://10.0.0.1:7000', 'plain')).toBe('plain');
    const plain = accessOptions({ ...flags, security: 'plain' }, null);
    expect(accessWarning(plain, 'tcp://10.0.0.1:7000')).toEqual(naming('--security=plain', '10.0.0.1'));
    expect(accessWarning(plain, 'tcp://127.0.0.1:7000')).toBe(null);
    expect(accessWarning({ ...plain, mode: 'encrypted' }, 'tcp://10.0.0.1:7000')).toBe(null);
  });

  it.each([[{ security: 'tls' }, usageError('--security', 'tls', 'encrypted')]])('refuses %o', (wrong, says) => {
    expect(() => accessOptions({ ...flags, ...wrong }, null)).toThrow(says);
  });
});

it.skipIf(process.platform === 'win32')('does not read a pipe that is to receive the token', () => {
  const folder = mkdtempSync(join(tmpdir(), 'circlet-token-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const tokenFile = join(folder, 'pipe');
  execFileSync('mkfifo', [tokenFile]);
  // The second line ends the test's own read if the first has been taken.
  const writer = spawn('sh', ['-c', 'echo first >"$0"; sleep 9; echo second >"$0"', tokenFile]);
  onTestFinished(() => void writer.kill());
  accessOptions({ ...flags, tokenFile }, null);
  expect(readFileSync(tokenFile, 'utf8')).toBe('first\n');
});
