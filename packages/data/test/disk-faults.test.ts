// Which errors say something about a file, and which only about its disk.
import { constants } from 'node:os';
import { join } from 'node:path';
import { temporaryFolder } from '@circlet/testing/folders';
import { expect, it } from 'vitest';
import { diskFaultOf, FailedRead, pathExists, readOr } from '../src/core/disk-faults.ts';
import { DataCacheError, DataStorageError, DiskFaultError } from '../src/errors.ts';

const errorWith = (message: string, fields: object) => Object.assign(new Error(message), fields);
const systemError = (code: string) => errorWith(`${code}: text, read`, { code, syscall: 'read' });
const EIO = errorWith("EIO: i/o error, open 'a,\nb.png'", { code: 'EIO', errno: -5, syscall: 'open', path: 'a.png' });

it.each(
  'ENOENT ENOTDIR EISDIR ELOOP ENAMETOOLONG EACCES EPERM EINVAL EILSEQ ESPIPE EEXIST ENOSPC EDQUOT EROFS'.split(' '),
)('does not wait for the disk after %s, which waiting cannot cure', (code) =>
  expect(diskFaultOf(systemError(code))).toBeNull(),
);

it.each([
  ['an I/O error', EIO, { path: 'a.png', reason: 'EIO: i/o error' }],
  ['a read without a path', systemError('EIO'), { path: 'given', reason: 'EIO: text' }],
  ['a cause', errorWith('no image', { path: 'b.png', cause: systemError('EIO') }), { path: 'b.png' }],
  ['an error without a text', errorWith('', { code: 'ENOTCONN' }), { reason: 'ENOTCONN' }],
  [
    'an error that Node cannot name',
    errorWith('Unknown system error', {
      code: 'Unknown system error',
      errno: -constants.errno.EMLINK,
      syscall: 'read',
    }),
    { reason: 'EMLINK' },
  ],
  ['a marked error', new FailedRead({ path: 'c.png', reason: 'gone', isMissing: true }), { isMissing: true }],
  ['a wait in vain', new DiskFaultError('d.png', 'EIO', 1), { path: 'd.png', reason: 'EIO' }],
  ...['EAI_AGAIN', 'ERR_STREAM_PREMATURE_CLOSE', 'UND_ERR_SOCKET', 'UND_ERR_HEADERS_TIMEOUT'].map(
    (code) => [code, errorWith('failed', { code }), { reason: 'failed' }] as const,
  ),
])('names the file and the fault of %s', (_what, error, fault) => {
  expect(diskFaultOf(error, 'given')).toMatchObject(fault);
});

it.each([
  ['object storage, which has retried by itself', new DataStorageError('down', { cause: EIO })],
  ['the cache', new DataCacheError('cache', 'EIO', { cause: EIO })],
  ['a plugin’s own code', errorWith('failed', { code: 'MY_EAI_AGAIN' })],
  ['a thrown text', 'EIO'],
])('does not blame the data’s disk for %s', (_what, error) => expect(diskFaultOf(error)).toBeNull());

it('never answers with a fallback because a disk or object storage fails', () => {
  const after = (error: Error) => () =>
    readOr(() => {
      throw error;
    }, 'fallback');
  expect([readOr(() => 'read', 'fallback'), after(new Error('corrupt'))()]).toEqual(['read', 'fallback']);
  for (const error of [EIO, new DataStorageError('down')]) expect(after(error)).toThrow(error);
});

it('calls a path missing if the path is at fault', async () => {
  await using folder = await temporaryFolder();
  const paths = [folder.path, join(folder.path, 'gone'), join(import.meta.filename, 'below')];
  expect(paths.map(pathExists)).toEqual([true, false, false]);
});
