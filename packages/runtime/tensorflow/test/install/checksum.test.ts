import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { failure } from '@circlet/testing/matchers';
import { expect, it, onTestFinished, vi } from 'vitest';
import { installTensorflow } from '../../src/install/install.ts';

/** This stands in for a pip whose index has other bytes under the wheel's name. */
const PYTHON = `#!/bin/sh
echo pip 23.2.1
while [ $# -gt 0 ]; do
  if [ "$1" = --dest ]; then echo other > "$2/tensorflow_cpu.whl"; fi
  shift
done
`;

it('refuses a wheel from pip that is not the pinned one', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'circlet-test-'));
  onTestFinished(() => {
    vi.unstubAllEnvs();
    rmSync(folder, { recursive: true });
  });
  writeFileSync(join(folder, 'python'), PYTHON, { mode: 0o755 });
  vi.stubEnv('PYTHON', join(folder, 'python'));
  const installing = installTensorflow({
    machine: { platform: 'linux', arch: 'x64', glibc: '2.36', avx: true, nvidiaDriver: false },
    cache: join(folder, 'cache'),
    neededBytes: 0,
    report: { line: () => undefined, progress: () => undefined },
  });
  await expect(installing).rejects.toEqual(failure({ fault: 'damaged' }, 'SHA-256'));
});
