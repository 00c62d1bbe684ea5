import fs from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';

/** Creates a folder that is removed at the end of the scope: `await using folder = await temporaryFolder()`. */
export async function temporaryFolder(): Promise<AsyncDisposable & { readonly path: string }> {
  const path = await mkdtemp(join(tmpdir(), 'circlet-test-'));
  return { path, [Symbol.asyncDispose]: () => rm(path, { recursive: true, force: true }) };
}

/** Makes `stat` fail with EIO for the paths with a prefix, during one test. It patches Node itself, because `vi.mock` does not reach the builds of other packages. */
export function failStatOf(prefix: string): void {
  const { statSync, promises } = fs;
  const { stat } = promises;
  const failOn = (path: unknown): void => {
    if (String(path).startsWith(prefix)) throw Object.assign(new Error('EIO'), { code: 'EIO', syscall: 'stat' });
  };
  Object.assign(promises, {
    stat: (path: string) => {
      failOn(path);
      return stat(path);
    },
  });
  Object.assign(fs, {
    statSync: (path: string, options: object) => {
      failOn(path);
      return statSync(path, options);
    },
  });
  syncBuiltinESMExports();
  onTestFinished(() => {
    Object.assign(promises, { stat });
    Object.assign(fs, { statSync });
    syncBuiltinESMExports();
  });
}
