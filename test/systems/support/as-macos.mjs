// Loaded with --import, this makes Circlet take macOS's paths on Linux: it sees `darwin`, and no /proc, /sys or /dev/shm.
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';

/** Node and the native add-ons must still see Linux, and so must the flags of dlopen. */
function isCalledByCirclet() {
  const caller = String(new Error().stack).split('\n')[3] ?? '';
  return (
    /\/(?:packages|apps)\/(?:(?:cluster|recognition|runtime)\/)?[^/]+\/dist\//.test(caller) &&
    !caller.includes('pinLibrary')
  );
}

Object.defineProperty(process, 'platform', { get: () => (isCalledByCirclet() ? 'darwin' : 'linux') });
for (const name of ['existsSync', 'openSync', 'readFileSync', 'readdirSync', 'readlinkSync', 'statfsSync']) {
  const real = fs[name];
  fs[name] = (path, ...rest) =>
    real(/^\/(?:proc|sys|dev\/shm)\b/.test(String(path)) && isCalledByCirclet() ? `/missing${path}` : path, ...rest);
}
syncBuiltinESMExports();
