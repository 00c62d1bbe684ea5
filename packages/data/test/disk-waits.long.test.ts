// Real decoder processes meet a disk that is unmounted (its folder is renamed) or stalls (an image is a named pipe).
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, constants, openSync, renameSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { usePlugins } from '@circlet/plugins';
import { failure, naming } from '@circlet/testing/matchers';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { currentDiskFault, watchDisk } from '../src/core/retry-read.ts';
import { type ImageDataset, imageDigests, imageLoader, openDataset, prepareDataset } from '../src/index.ts';
import { tempFolder } from './support/files.ts';
import { flatGrey } from './support/images.ts';
import { zip } from './support/zip.ts';

const OPTIONS = { shape: { height: 1, width: 1, channels: 1 }, seed: 1, cache: false } as const;
const ALL = { items: Int32Array.of(0, 1, 2, 3), augment: null };
const MEMBERS = [10, 20, 30, 40].map((value) => ({
  name: `${value < 25 ? 'a' : 'b'}/${value}.pgm`,
  data: flatGrey(value),
}));

afterEach(() => void vi.unstubAllEnvs());

async function mounted(kind: 'folder' | 'zip') {
  const folder = await tempFolder();
  const root = join(folder.path, 'mount');
  if (kind === 'zip') await folder.write('mount/set.zip', zip(MEMBERS));
  else for (const { name, data } of MEMBERS) await folder.write(`mount/${name}`, data);
  return { ...folder, root, dataset: await openDataset(kind === 'zip' ? join(root, 'set.zip') : root) };
}

const READERS = {
  async loader(dataset: ImageDataset) {
    await using loader = imageLoader(dataset, OPTIONS);
    return [[...(await loader.load(ALL)).images], loader.skipped];
  },
  digests: (dataset: ImageDataset) => imageDigests(dataset),
  prepare: async (dataset: ImageDataset, out: string) => (await prepareDataset(dataset, { folder: out }))?.sha256,
};

describe.each(['folder', 'zip'] as const)('an unmounted %s', (kind) => {
  it.each(Object.entries(READERS))('is waited for by the %s, which loses no image', async (_, read) => {
    await using disk = await mounted(kind);
    const expected = await read(disk.dataset, join(disk.path, 'first'));
    renameSync(disk.root, `${disk.root}-away`);
    const warn = vi.fn(() => renameSync(`${disk.root}-away`, disk.root));
    using _watcher = watchDisk({ warn });
    expect(await read(disk.dataset, join(disk.path, 'second'))).toEqual(expected);
    expect(warn.mock.calls).toEqual([[expect.stringMatching(/mount.*ENOENT/)]]);
    expect(currentDiskFault()).toBeNull();
  });
});

it('still replaces a single image that was deleted', async () => {
  await using disk = await mounted('folder');
  rmSync(join(disk.root, 'a/10.pgm'));
  expect(await READERS.loader(disk.dataset)).toEqual([[20, 20, 30, 40], [expect.objectContaining({ id: 'a/10.pgm' })]]);
});

it.each([
  [
    'a decoder, whose own time limit is shorter',
    (dataset: ImageDataset) => imageLoader(dataset, { ...OPTIONS, decodeTimeoutMs: 4_000 }),
  ],
  [
    'this process',
    (dataset: ImageDataset) => ({ load: () => imageDigests(dataset), [Symbol.asyncDispose]: async () => {} }),
  ],
])('blames the disk for a read that stalls in %s', async (_, open) => {
  await using disk = await mounted('folder');
  const pipe = join(disk.root, 'b/30.pgm');
  rmSync(pipe);
  execFileSync('mkfifo', [pipe]);
  vi.stubEnv('CIRCLET_DISK_RETRY_SECONDS', '7');
  using _watcher = watchDisk({ warn: () => undefined });
  await using reader = open(disk.dataset);
  await expect(reader.load(ALL)).rejects.toThrow(failure('CIRCLET_DATA_UNREADABLE', pipe, 'does not answer'));
  // This ends the read that still waits for the pipe.
  closeSync(openSync(pipe, constants.O_RDWR));
});

it('gives up at once after a request to stop', async () => {
  await using disk = await mounted('zip');
  renameSync(disk.root, `${disk.root}-away`);
  vi.stubEnv('CIRCLET_DISK_RETRY_SECONDS', '100000');
  let isStopped = false;
  using _watcher = watchDisk({ warn: () => (isStopped = true), isStopped: () => isStopped });
  await expect(READERS.loader(disk.dataset)).rejects.toThrow(failure('CIRCLET_DATA_UNREADABLE', 'set.zip'));
});

it("skips a plugin's dead link, but neither a link that recovers nor those of a server that is down", async () => {
  let numResetsLeft = 3;
  let isDown = false;
  await using server = createServer(({ url = '', socket }, response) => {
    if (isDown || url === '/0' || (url === '/2' && numResetsLeft-- > 0)) socket.resetAndDestroy();
    else response.end(flatGrey(Number(url.slice(1))));
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  await using folder = await tempFolder();
  // This is what `defineDataset` returns. A plugin cannot import that from the sources.
  const plugin = `export default {
      defines: 'dataset',
      name: 'links',
      open: () => Array.from({ length: 8 }, (_, id) => ({ id, label: id >> 1 })),
      async read(id) {
        const response = await fetch('http://127.0.0.1:${(server.address() as AddressInfo).port}/' + id);
        return new Uint8Array(await response.arrayBuffer());
      },
    };`;
  await usePlugins([await folder.write('links.mjs', plugin)]);
  const dataset = await openDataset(folder.path, { kind: 'links' });
  using _watcher = watchDisk({ warn: () => undefined });
  vi.stubEnv('CIRCLET_DISK_RETRY_SECONDS', '4');
  expect(await READERS.loader(dataset)).toEqual([[1, 1, 2, 3], [{ id: '0', reason: naming('ECONNRESET') }]]);

  isDown = true;
  vi.stubEnv('CIRCLET_DISK_RETRY_SECONDS', '1');
  await expect(READERS.loader(dataset)).rejects.toThrow(failure('CIRCLET_DATA_UNREADABLE'));
});
