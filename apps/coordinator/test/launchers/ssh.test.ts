import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { naming, usageError } from '@circlet/testing/matchers';
import { describe, expect, it, onTestFinished } from 'vitest';
import { overruledFlagsWarning } from '../../src/cluster/launchers/overruled-flags.ts';
import { disconnectionOf } from '../../src/cluster/launchers/ssh/connection.ts';
import { hostsOf } from '../../src/cluster/launchers/ssh/host-list.ts';
import { forwardedVariables, variableNotes } from '../../src/cluster/launchers/ssh/launch.ts';

describe('--hostfile', () => {
  function hostsIn(text: string | Buffer, notes: string[] = []): string[] {
    const folder = mkdtempSync(join(tmpdir(), 'circlet-hosts-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    writeFileSync(join(folder, 'hosts'), text);
    return hostsOf({ hostfile: join(folder, 'hosts') }, (note) => notes.push(note));
  }

  it.each([
    ['a\nb', 0],
    ['\ufeff# nodes\r\n\r\n  a\t# first\r\nb\r\n', 0],
    [Buffer.from('\ufeffa\r\nb\r\n', 'utf16le'), 0],
    ['a slots=8 max_slots=8\nb slots = 4 max-slots=4\n', 1],
    ['a:8\nb:8\n', 1],
    ['a\na\nb\nb\n', 1],
  ])('reads %j, and says so if it has slots', (text, numNotes) => {
    const notes: string[] = [];
    expect(hostsIn(text, notes)).toEqual(['a', 'b']);
    expect(notes).toHaveLength(numNotes);
  });

  it('keeps users and IPv6 addresses', () => {
    expect(hostsIn('me@a\nb user=me\nfd00::1\n')).toEqual(['me@a', 'me@b', 'fd00::1']);
  });

  it.each([
    ['# none\n', 'no host'],
    ['a\n-oProxyCommand=x\n', 'line 2'],
    ['a b\n', "'b'"],
    ['a port=2222\n', '.ssh/config'],
  ])('refuses %j', (text, named) => {
    expect(() => hostsIn(text)).toThrow(usageError(named));
  });
});

it('names the flags of a task that the leader overrules', () => {
  const leader = { rank: 0, options: { nodeRank: 0, lr: '0.1', runDir: 'one', set: ['a=1'], seed: '1' } };
  const task = { rank: 1, host: 'b', options: { nodeRank: 1, lr: '0.2', runDir: 'two', set: ['a=1'] } };
  expect(overruledFlagsWarning(task, leader)).toEqual(naming('on b', ': --lr, --run-dir.'));
  expect(overruledFlagsWarning({ ...task, options: { nodeRank: 1, set: ['a=1'] } }, leader)).toBe(null);
});

it('reads an item of --hosts as a line of a hostfile', () => {
  const notes: string[] = [];
  const hostsIn = (hosts: string): string[] => hostsOf({ hosts }, (note) => notes.push(note));
  expect([hostsIn('a,a,fd00::1'), notes]).toEqual([['a', 'a', 'fd00::1'], []]);
  expect([hostsIn('a:8,me@b slots=4'), notes]).toEqual([['a', 'me@b'], [naming('slots')]]);
  for (const hosts of ['a,,b', 'a b', 'ssh://a', '-oProxyCommand=x'])
    expect(() => hostsIn(hosts)).toThrow(usageError('--hosts', hosts));
});

it('forwards the choice of GPUs, and names the proxy variables that it drops', () => {
  const environment = {
    CUDA_VISIBLE_DEVICES: '',
    https_proxy: 'http://me:secret@proxy',
    NO_PROXY: 'a',
    HTTP_PROXY: '',
  };
  expect(forwardedVariables(environment, {})).toEqual({ CUDA_VISIBLE_DEVICES: '' });
  expect(variableNotes(environment)).toEqual([naming('CUDA_VISIBLE_DEVICES'), naming(': NO_PROXY, https_proxy.')]);
  expect(variableNotes(environment).join()).not.toContain('secret');
});

it.each([
  [255, ['Welcome!', 'ssh: connect to host b port 22: No route to host\r'], 'lost', 'No route to host'],
  [null, [], 'lost', ''],
  [255, ['root@b: Permission denied (publickey).', 'Connection closed'], 'refused', 'publickey'],
  [1, ['sh: 1: cd: /srv: Permission denied'], 'remote', 'cd: /srv'],
  [1, ['Error: EIO: i/o error, read', '    at readSync (node:fs:739:18)', '', 'Node.js v20.20.2'], 'remote', /read$/],
])('tells why ssh has exited with %j after %j', (code, errors, cause, text) => {
  expect(disconnectionOf(code, errors)).toMatchObject({ cause, text: expect.stringMatching(text) as string });
});
