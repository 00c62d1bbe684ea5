import { existsSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { naming, usageError } from '@circlet/testing/matchers';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { keepTokenFile } from '../src/cluster/security/token-file.ts';

let folder = '';
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'circlet-token-'));
  vi.useFakeTimers();
});
afterEach(() => {
  vi.useRealTimers();
  rmSync(folder, { recursive: true, force: true });
});

function keep(path: string) {
  let token = 'first';
  const warnings: string[] = [];
  const options = {
    path,
    address: 'tcp://127.0.0.1:7000',
    everyMs: 1_000,
    warn: (text: string) => warnings.push(text),
  };
  return { file: keepTokenFile({ ...options, token: () => token }), warnings, renew: (next: string) => (token = next) };
}

describe('the file with the join token', () => {
  it('is private, holds the newest token, and is removed with the run', () => {
    const path = join(folder, 'below', 'join.token');
    const { file, renew } = keep(path);
    expect(readFileSync(path, 'utf8')).toBe('first\n');
    renew('second');
    expect(readFileSync(path, 'utf8')).toBe('first\n');
    vi.advanceTimersByTime(1_000);
    expect(readFileSync(path, 'utf8')).toBe('second\n');
    expect(statSync(path).mode & 0o777).toBe(0o600);
    file[Symbol.dispose]();
    expect(existsSync(path)).toBe(false);
  });

  it('suggests --token-file when it cannot be written', () => {
    writeFileSync(join(folder, 'no-folder'), '');
    expect(() => keep(join(folder, 'no-folder', 'join.token'))).toThrow(
      usageError(join(folder, 'no-folder', 'join.token'), '--token-file'),
    );
  });

  it('warns and retries when a renewed token cannot be written', () => {
    const path = join(folder, 'below', 'join.token');
    const { file, warnings, renew } = keep(path);
    rmSync(join(folder, 'below'), { recursive: true });
    writeFileSync(join(folder, 'below'), '');
    renew('second');
    vi.advanceTimersByTime(1_000);
    expect(warnings).toEqual([naming(path)]);
    expect(warnings.join()).not.toContain('second');
    rmSync(join(folder, 'below'));
    vi.advanceTimersByTime(1_000);
    expect(readFileSync(path, 'utf8')).toBe('second\n');
    file[Symbol.dispose]();
  });
});
