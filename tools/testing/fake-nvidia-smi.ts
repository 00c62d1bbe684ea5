import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

export interface FakeNvidiaSmi extends Disposable {
  /** The folder to put first on the PATH. */
  readonly path: string;
}

/** Writes a stand-in `nvidia-smi` that runs a shell script; with null the folder stays empty. */
export function fakeNvidiaSmi(script: string | null): FakeNvidiaSmi {
  const path = mkdtempSync(join(tmpdir(), 'circlet-smi-'));
  if (script !== null) writeFileSync(join(path, 'nvidia-smi'), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  return { path, [Symbol.dispose]: () => rmSync(path, { recursive: true }) };
}

/** Returns a script that lists one GPU for each UUID. */
export function listing(uuids: readonly string[], capability = '9.0'): string {
  const row = (uuid: string, index: number): string =>
    `echo '${index}, ${uuid}, 00000000:1${index}:00.0, ${capability}, Disabled, NVIDIA H100'`;
  return uuids.map(row).join('\n');
}
