import { execFileSync, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { constants, tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { isPassingFault, lacksRoom, pathExists, systemErrorName, writeRemedy } from '../src/passing-faults.ts';

const errorWith = (fields: object) => Object.assign(new Error('EIO: the text decides nothing'), fields);
const asCause = (cause: unknown) => new Error('outer', { cause: new Error('inner', { cause }) });

it.each([
  ...'EIO EREMOTEIO ESTALE ENOMEM EMFILE ENFILE EAGAIN ENOSPC EDQUOT'.split(' '),
  ...'ETIMEDOUT ENOTCONN ECONNREFUSED ECONNRESET EHOSTDOWN ENETUNREACH EAI_AGAIN EADDRINUSE'.split(' '),
  ...'STORAGE_UNAVAILABLE HUB_UNAVAILABLE DATA_DECODER_CRASHED CHECKPOINT_UNREADABLE'
    .split(' ')
    .map((name) => `CIRCLET_${name}`),
])('%s may be gone at the next attempt, also as the cause of another error', (code) => {
  expect([errorWith({ code }), asCause(errorWith({ code }))].map(isPassingFault)).toEqual([true, true]);
});

it.each([
  ...['ENOENT', 'EACCES', 'EISDIR', 'EROFS', 'EADDRNOTAVAIL', 'CIRCLET_CHECKPOINT_DAMAGED', undefined],
  ...['PLUGIN_EIO', 'EIO_OF_A_PLUGIN', 'MY_CIRCLET_HUB_UNAVAILABLE', 'CIRCLET_HUB_UNAVAILABLE_MODEL'],
])('%s stays until the user acts', (code) => {
  expect([errorWith({ code }), asCause(errorWith({ code }))].map(isPassingFault)).toEqual([false, false]);
});

it('believes an error that says whether it passes, and survives a thrown value that is no error', () => {
  const thrown = [errorWith({ isPassing: true }), errorWith({ isOutage: true }), errorWith({ isPassing: false })];
  expect([...thrown, null, 'EIO', asCause(null)].map(isPassingFault)).toEqual([true, true, false, false, false, false]);
});

/** With this library, opening /errno/N fails with the error number N. */
const FAILING_OPEN = `#include <errno.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <unistd.h>
int open64(const char *path, int flags, int mode) {
  int number;
  if (sscanf(path, "/errno/%d", &number) != 1) return syscall(SYS_openat, -100, path, flags, mode);
  errno = number;
  return -1;
}
int open(const char *path, int flags, int mode) { return open64(path, flags, mode); }`;
const PRINT_ERRORS = `import fs from 'node:fs';
const errors = [];
for (let number = 5; number <= 133; number++)
  for (const read of [fs.readFileSync, (path) => fs.readFileSync(path, 'utf8'), fs.promises.readFile])
    try { await read('/errno/' + number); } catch (error) { errors.push({ ...error }); }
console.log(JSON.stringify(errors));`;
const canCompile = process.platform === 'linux' && spawnSync('gcc', ['--version']).status === 0;

it.skipIf(!canCompile)('judges the errors of real system calls, whether or not this Node has a name for them', () => {
  const folder = fs.mkdtempSync(join(tmpdir(), 'circlet-errno-'));
  onTestFinished(() => fs.rmSync(folder, { recursive: true }));
  const library = join(folder, 'open.so');
  execFileSync('gcc', ['-shared', '-fPIC', '-xc', '-o', library, '-'], { input: FAILING_OPEN });
  const env = { ...process.env, LD_PRELOAD: library, UV_USE_IO_URING: '0' };
  const output = execFileSync(process.execPath, ['--input-type=module', '-e', PRINT_ERRORS], { env, encoding: 'utf8' });
  const errors = JSON.parse(output) as { errno: number }[];
  const judge = (numbers: number[], by: (error: unknown) => unknown) =>
    new Set(errors.filter(({ errno }) => numbers.includes(-errno)).map(by));
  const { EIO, ESTALE, ENODEV, ENXIO, ENOLINK, ETIMEDOUT, ENOSPC, EDQUOT, ENOTDIR, EACCES, EROFS, ELOOP, EILSEQ } =
    constants.errno;
  // Node has no constants for these.
  const [ECOMM, ESHUTDOWN, EUCLEAN, EREMOTEIO, EKEYEXPIRED] = [70, 108, 117, 121, 127];
  const outages = [EIO, ESTALE, ENODEV, ENXIO, ENOLINK, ETIMEDOUT, ECOMM, ESHUTDOWN, EUCLEAN, EREMOTEIO, EKEYEXPIRED];
  expect(errors).toHaveLength(3 * 129);
  expect(judge([...outages, ENOSPC, EDQUOT], (error) => isPassingFault(asCause(error)))).toEqual(new Set([true]));
  expect(judge([ENOTDIR, EACCES, EROFS, ELOOP, EILSEQ], isPassingFault)).toEqual(new Set([false]));
  expect(errors.filter(lacksRoom)).toEqual(errors.filter(({ errno }) => [ENOSPC, EDQUOT].includes(-errno)));
  expect(judge([ESTALE], systemErrorName)).toEqual(new Set(['ESTALE']));
});

it('does not take a failing disk for a missing file', () => {
  expect([import.meta.filename, `${import.meta.filename}.gone`].map(pathExists)).toEqual([true, false]);
  const fault = errorWith({ code: 'EIO' });
  const access = vi.spyOn(fs, 'accessSync').mockImplementation(() => {
    throw fault;
  });
  syncBuiltinESMExports();
  onTestFinished(() => {
    access.mockRestore();
    return syncBuiltinESMExports();
  });
  expect(() => pathExists(import.meta.filename)).toThrow(fault);
});

it.each([
  ['EPERM', 'open', true, '--allow-overwrite'],
  ['EPERM', 'unlink', true, '--allow-delete'],
  ['EPERM', 'open', false, 'permissions'],
  ['EPERM', 'chmod', true, 'permissions'],
  ['EACCES', 'open', true, 'permissions'],
])('the remedy for %s from %s, where the file exists: %s, names %s', (code, syscall, exists, word) => {
  const path = import.meta.filename + (exists ? '' : '.new');
  expect(writeRemedy(errorWith({ code, syscall, path }))).toContain(word);
});
