import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { onTestFinished, vi } from 'vitest';

type Call = 'appendFileSync' | 'renameSync' | 'rmSync' | 'rename' | 'utimes' | 'writeFile';

/** For the rest of the test, lets a function of `node:fs` or its promises fail for the paths that contain `part`. */
export function refuseCall(
  name: Call,
  code: string,
  part: string,
  when = (..._args: unknown[]): boolean => true,
): void {
  const isSync = name.endsWith('Sync');
  const owner = (isSync ? fs : fs.promises) as unknown as Record<Call, (...args: unknown[]) => unknown>;
  const real = owner[name];
  const spy = vi.spyOn(owner, name).mockImplementation((...args) => {
    if (!String(args[0]).includes(part) || !when(...args)) return real(...args);
    const error = Object.assign(new Error(code), { code, syscall: name });
    if (isSync) throw error;
    return Promise.reject(error);
  });
  syncBuiltinESMExports();
  onTestFinished(() => {
    spy.mockRestore();
    syncBuiltinESMExports();
  });
}
