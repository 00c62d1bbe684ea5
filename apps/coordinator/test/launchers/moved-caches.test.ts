import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it, vi } from 'vitest';
import { forwardedVariables } from '../../src/cluster/launchers/ssh/launch.ts';
import { acceptCaches } from '../../src/cluster/processes/moved-caches.ts';

const folder = mkdtempSync(join(tmpdir(), 'circlet-moved-'));
vi.stubEnv('HOME', join(folder, 'home'));
vi.stubEnv('USERPROFILE', join(folder, 'home'));
afterAll(() => rmSync(folder, { recursive: true }));

it.each([
  ['takes a cache that it sees', folder, '/own', true],
  ['creates a cache that it lacks', join(folder, 'new/cache'), undefined, true],
  ['prefers its own cache to an empty one', join(folder, 'other'), '/own', false],
  ['keeps its default if it cannot create the cache', join(import.meta.filename, 'cache'), undefined, false],
])('a host %s', (_name, offered, own, isTaken) => {
  for (const name of ['XDG_CACHE_HOME', 'HF_HOME', 'HF_HUB_CACHE']) {
    const host = { [name]: own, ...forwardedVariables({ [name]: offered }, { pretrained: 'hf://a/b' }) };
    expect(acceptCaches(host)).toEqual(isTaken ? [] : [expect.stringContaining(`${name}=${offered}`)]);
    expect(host[name]).toBe(isTaken ? offered : own);
  }
});

it.each([
  ['XDG_CACHE_HOME', `circlet/tensorflow/selected-${process.platform}-${process.arch}`],
  ['HF_HOME', 'hub/models--a--b'],
  ['HF_HUB_CACHE', 'models--a--b'],
])('a host takes %s only if that hides none of its downloads', (name, download) => {
  const [own, offered] = [mkdtempSync(join(folder, 'own')), mkdtempSync(join(folder, 'offered'))];
  const chosenAfterDownloadTo = (cache: string): string | undefined => {
    mkdirSync(join(cache, download, '..'), { recursive: true });
    writeFileSync(join(cache, download), 'cpu');
    const host = { [name]: own, ...forwardedVariables({ [name]: offered }, { pretrained: 'hf://a/b' }) };
    acceptCaches(host);
    return host[name];
  };
  expect([own, offered].map(chosenAfterDownloadTo)).toEqual([own, offered]);
});
