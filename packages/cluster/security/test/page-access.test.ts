import { chmodSync, mkdirSync, mkdtempSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { failure, naming } from '@circlet/testing/matchers';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { isLoopback, pageAccess, pageWarning, readPrivateFile, writePrivateFile } from '../src/index.ts';

let folder = '';
beforeEach(() => (folder = mkdtempSync(join(tmpdir(), 'circlet-access-'))));
afterEach(() => rmSync(folder, { recursive: true, force: true }));

function file(text: string, mode = 0o600): string {
  const path = join(folder, 'file');
  writeFileSync(path, text);
  chmodSync(path, mode);
  return path;
}

describe('the flags of an HTTP server', () => {
  it('need no token on loopback', () => {
    const access = pageAccess({ metricsHost: '127.0.0.1' }, 0);
    expect(access).toEqual({ host: '127.0.0.1', port: 0, token: null, tls: null });
    expect(pageWarning(access)).toBe(null);
  });

  it('need a token elsewhere, and are warned of without TLS', () => {
    expect(() => pageAccess({ metricsHost: '0.0.0.0' }, 0)).toThrow(
      failure('CIRCLET_SECURITY_PAGE', '0.0.0.0', '--metrics-token-file'),
    );
    const metricsTokenFile = file('0123456789abcdef\n');
    const access = pageAccess({ metricsHost: '10.0.0.1', metricsTokenFile }, 9464);
    expect(access.token).toBe('0123456789abcdef');
    expect(pageWarning(access)).toEqual(naming('--metrics-cert'));
    const [metricsCert, metricsKey] = [metricsTokenFile, metricsTokenFile];
    const withTls = pageAccess({ metricsHost: '10.0.0.1', metricsTokenFile, metricsCert, metricsKey }, 9464);
    expect(pageWarning(withTls)).toBe(null);
  });

  it.each([
    ['short', 0o600, failure('CIRCLET_SECURITY_PAGE', 16, 5)],
    ['two words that are long enough', 0o600, failure('CIRCLET_SECURITY_PAGE', 16, 30)],
    ['0123456789abcdef', 0o644, failure('CIRCLET_SECURITY_PAGE', 'chmod 600')],
  ])("refuse a token file with '%s' and permissions %i, without repeating it", (text, mode, expected) => {
    const metricsTokenFile = file(text, mode);
    const read = (): unknown => pageAccess({ metricsHost: '10.0.0.1', metricsTokenFile }, 0);
    expect(read).toThrow(expected);
    expect(read).not.toThrow(text);
  });

  it.each([0o440, 0o644])('accept a Secret as the kubelet mounts it, with permissions %i', (mode) => {
    const version = '..2024_05_06_07_08_09.1234567890';
    mkdirSync(join(folder, version));
    writeFileSync(join(folder, version, 'token'), '0123456789abcdef', { mode });
    symlinkSync(version, join(folder, '..data'));
    symlinkSync('..data/token', join(folder, 'token'));
    const access = pageAccess({ metricsHost: '0.0.0.0', metricsTokenFile: join(folder, 'token') }, 0);
    expect(access.token).toBe('0123456789abcdef');
  });

  it('reject unreadable files, and a certificate without its key', () => {
    const missing = join(folder, 'missing');
    expect(() => pageAccess({ metricsHost: '::1', metricsTokenFile: missing }, 0)).toThrow(
      failure('CIRCLET_SECURITY_PAGE', '--metrics-token-file', missing, 'ENOENT'),
    );
    expect(() => pageAccess({ metricsHost: '::1', metricsCert: missing }, 0)).toThrow(
      failure('CIRCLET_SECURITY_PAGE', '--metrics-cert', '--metrics-key'),
    );
    expect(() => pageAccess({ metricsHost: '::1', metricsCert: missing, metricsKey: missing }, 0)).toThrow(
      failure('CIRCLET_SECURITY_PAGE', '--metrics-cert', missing, 'ENOENT'),
    );
  });
});

it('a private file is readable only by its owner, even if it replaces another', () => {
  const path = join(folder, 'new', 'private');
  writePrivateFile(path, 'first');
  chmodSync(path, 0o666);
  writePrivateFile(path, 'second\n');
  expect(statSync(path).mode & 0o777).toBe(0o600);
  expect(statSync(join(folder, 'new')).mode & 0o777).toBe(0o700);
  expect(readPrivateFile(path)).toEqual({ text: 'second', isOpenToOthers: false });
  chmodSync(path, 0o640);
  expect(readPrivateFile(path).isOpenToOthers).toBe(true);
});

it('recognizes loopback addresses', () => {
  for (const host of ['127.0.0.1', '127.8.9.10', 'localhost', '::1', '[::1]']) expect(isLoopback(host)).toBe(true);
  for (const host of ['0.0.0.0', '*', '::', '10.0.0.1', '127.0.0.1.example.org', 'localhost.example.org', '']) {
    expect(isLoopback(host), host).toBe(false);
  }
});
