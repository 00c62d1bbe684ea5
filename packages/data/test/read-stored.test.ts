// Which errors of a listed image are blamed on the image for good, and which on its disk.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryFolder } from '@circlet/testing/folders';
import { expect, it, onTestFinished } from 'vitest';
import { diskFaultOf } from '../src/core/disk-faults.ts';
import type { ImageLocation } from '../src/core/image-dataset.ts';
import { storedReader } from '../src/image/read-stored.ts';

/** Returns a function that reads an image, lets the read fail as in `open EACCES`, and says what is blamed. */
async function reader() {
  const temporary = await temporaryFolder();
  const folder = temporary.path;
  for (const name of ['a.png', 'a.tar', 'b.tar']) writeFileSync(join(folder, name), 'bytes');
  let error: Error | undefined;
  const runBlocking = <T>(_path: string, call: () => T): T => {
    if (error !== undefined) throw error;
    return call();
  };
  const opened = storedReader({ runBlocking });
  onTestFinished(async () => {
    opened[Symbol.dispose]();
    await temporary[Symbol.asyncDispose]();
  });
  return async (name: string, failure?: string) => {
    const [syscall, code] = failure?.split(' ') ?? [];
    error = failure === undefined ? undefined : Object.assign(new Error(failure), code && { syscall, code });
    const kind = { png: 'file', tar: 'bytes', url: 'plugin', raw: 'memory' }[name.slice(-3)];
    const location = { kind, path: join(folder, name), offset: 0, bytes: 5, contents: Buffer.alloc(5) };
    const fault = await opened.stored(location as ImageLocation).then(() => undefined, diskFaultOf);
    if (fault === undefined) return 'nothing';
    return fault === null ? 'the image' : fault.isMissing === true ? 'a missing file' : 'the disk';
  };
}

it.each([
  ['the image', 'a.png', 'open EACCES'],
  ['the image', 'a.png', 'open EPERM'],
  ['the image', 'a.png', 'read EISDIR'],
  ['the image', 'a.png', 'damaged'],
  // A login that has expired also fails `stat`, or a file that is open already.
  ['the disk', 'hidden.png', 'open EACCES'],
  ['the disk', 'a.png', 'read EACCES'],
  ['the disk', 'a.png', 'open EINVAL'],
  ['the disk', 'a.png', 'read EIO'],
  ['a missing file', 'a.png', 'open ENOENT'],
  ['the disk', 'a.tar', 'open ENOENT'],
  // Only a plugin knows which files it needs.
  ['the image', 'a.url', 'open ENOENT'],
])('blames %s when %s fails with "%s"', async (blamed, name, failure) => {
  const read = await reader();
  expect(await read(name, failure)).toBe(blamed);
});

it.each([
  ['the image', 'a.raw'],
  ['the disk', 'a.tar'],
])('blames %s for a forbidden container after it has read %s', async (blamed, earlier) => {
  const read = await reader();
  expect([await read(earlier), await read('b.tar', 'open EACCES')]).toEqual(['nothing', blamed]);
});
