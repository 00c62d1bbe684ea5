import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { expect, it, onTestFinished, vi } from 'vitest';
import { isPassingFault, lacksRoom, pathExists } from '../src/passing-faults.ts';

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

it('knows a full quota by its number on Linux and macOS, where Node 20 has no name for it', () => {
  const errors = [-122, -69, -5].map((errno) => asCause(errorWith({ code: 'UNKNOWN', errno })));
  expect(errors.map(lacksRoom)).toEqual([true, true, false]);
});

it('does not take a failing disk for a missing file', () => {
  expect([import.meta.filename, `${import.meta.filename}.gone`].map(pathExists)).toEqual([true, false]);
  const stale = errorWith({ code: 'ESTALE' });
  const access = vi.spyOn(fs, 'accessSync').mockImplementation(() => {
    throw stale;
  });
  syncBuiltinESMExports();
  onTestFinished(() => (access.mockRestore(), syncBuiltinESMExports()));
  expect(() => pathExists(import.meta.filename)).toThrow(stale);
});
