import { spawnSync } from 'node:child_process';
import { chownSync, existsSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { pageToken } from '../src/http/page-token.ts';

let home = '';
beforeEach(() => {
  home = mkdtempSync(join(tmpdir(), 'circlet-home-'));
  vi.stubEnv('HOME', home);
});
afterEach(() => {
  vi.unstubAllEnvs();
  rmSync(home, { recursive: true });
});

const warn = (text: string): void => expect.unreachable(text);

describe("the token of a server's owner", () => {
  it('is in a file for as long as the run lasts', () => {
    const { token, file, [Symbol.dispose]: end } = pageToken({ token: null }, warn);
    expect(readFileSync(file, 'utf8')).toBe(`${token}\n`);
    end();
    expect(existsSync(file)).toBe(false);
  });

  it('is in a private temporary folder if the home folder cannot be written', () => {
    writeFileSync(join(home, 'file'), '');
    vi.stubEnv('HOME', join(home, 'file')).stubEnv('TMPDIR', home);
    using owner = pageToken({ token: null }, warn);
    expect(readFileSync(owner.file, 'utf8')).toBe(`${owner.token}\n`);
    expect(statSync(dirname(owner.file)).mode & 0o777).toBe(0o700);
  });

  it('is removed by the next coordinator only if its own was killed', () => {
    using first = pageToken({ token: null }, warn);
    const { pid: gone } = spawnSync(process.execPath, ['--version']);
    const own = `-${process.pid}.token`;
    const leave = (name: string): string => {
      const path = join(dirname(first.file), name);
      writeFileSync(path, 'token\n');
      return path;
    };
    const name = basename(first.file);
    const abandoned = leave(name.replace(own, `-${gone}.token`));
    const others = [
      leave(name.replace(own, `-${process.ppid}.token`)),
      leave(name.replace(own, `-${gone}.txt`)),
      leave(`page-another-host-1-${gone}.token`),
    ];
    if (process.getuid?.() === 0) {
      const { pid } = spawnSync(process.execPath, ['--version']);
      const path = leave(name.replace(own, `-${pid}.token`));
      chownSync(path, 1, 1);
      others.push(path);
    }
    pageToken({ token: null }, warn)[Symbol.dispose]();
    expect(existsSync(abandoned)).toBe(false);
    expect(others.filter((path) => !existsSync(path))).toEqual([]);
  });
});
