import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { failure } from '@circlet/testing/matchers';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { announcedBytes, explainPipFailure, findPython } from '../../src/install/pip.ts';

describe('findPython', () => {
  let folder: string;
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'circlet-test-'));
  });
  afterEach(() => rmSync(folder, { recursive: true }));

  const command = (name: string, script: string): string => {
    const path = join(folder, name);
    writeFileSync(path, `#!/bin/sh\n${script}\n`);
    chmodSync(path, 0o755);
    return path;
  };
  const noPip = `echo "ModuleNotFoundError: No module named 'pip'" >&2; exit 1`;
  const newPip = 'echo pip 23.2.1';
  const env = () => ({ PATH: [folder].join(delimiter) });

  it('prefers python3', async () => {
    command('python3', newPip);
    expect(await findPython(env())).toBe('python3');
  });

  it('falls back to python when python3 has no pip', async () => {
    command('python3', noPip);
    command('python', newPip);
    expect(await findPython(env())).toBe('python');
  });

  it("falls back to python when python3's pip is too old, or else reports the old pip", async () => {
    command('python3', 'echo pip 20.0.2');
    await expect(findPython(env())).rejects.toThrow(
      failure('CIRCLET_TENSORFLOW_INSTALL', '20.3', '20.0.2', 'python3 -m pip install'),
    );
    command('python', 'echo pip 20.3');
    expect(await findPython(env())).toBe('python');
  });

  it('uses only the Python that PYTHON names', async () => {
    command('python3', newPip);
    const named = command('mine', newPip);
    expect(await findPython({ ...env(), PYTHON: named })).toBe(named);
    await expect(findPython({ ...env(), PYTHON: join(folder, 'none') })).rejects.toThrow(
      failure('CIRCLET_TENSORFLOW_INSTALL', join(folder, 'none')),
    );
  });

  it('finds nothing without Python, with Python 2, or without pip', async () => {
    expect(await findPython(env())).toBeNull();
    command('python', 'echo pip 19.0; exit 1');
    command('python3', noPip);
    expect(await findPython(env())).toBeNull();
  });
});

describe('announcedBytes', () => {
  it.each([
    ['Downloading tensorflow_cpu-2.22.1-cp312-cp312-manylinux_2_27_x86_64.whl (274.1 MB)\n', 274.1e6],
    ['Collecting x\n  Downloading x-1-py3-none-any.whl (15 kB)\n', 15e3],
    ['Collecting x\n', null],
  ])('reads %j', (output, bytes) => expect(announcedBytes(output)).toBe(bytes));
});

describe('explainPipFailure', () => {
  it.each([
    [
      'ERROR: Could not install packages due to an OSError: [Errno 28] No space left on device',
      failure({ code: 'CIRCLET_TENSORFLOW_INSTALL', fault: 'disk-full' }, 'XDG_CACHE_HOME'),
    ],
    [
      'ERROR: Could not install packages due to an OSError: [Errno 122] Disk quota exceeded',
      failure({ code: 'CIRCLET_TENSORFLOW_INSTALL', fault: 'disk-full' }, 'XDG_CACHE_HOME'),
    ],
    [
      'ERROR: No matching distribution found for tensorflow-cpu==2.22.1',
      failure({ code: 'CIRCLET_TENSORFLOW_INSTALL', fault: 'not-found' }, 'tensorflow-cpu==2.22.1'),
    ],
    [
      "WARNING: Retrying: NewConnectionError('Failed to establish a new connection')\nERROR: No matching distribution found",
      failure({ code: 'CIRCLET_TENSORFLOW_INSTALL', fault: 'unreachable' }),
    ],
    [
      'ERROR: THESE PACKAGES DO NOT MATCH THE HASHES\n  do not match the hashes',
      failure({ code: 'CIRCLET_TENSORFLOW_INSTALL', fault: 'damaged' }),
    ],
    [
      'error: incomplete-download\n\n× Download failed because not enough bytes were received (0 bytes/274.1 MB)',
      failure({ code: 'CIRCLET_TENSORFLOW_INSTALL', fault: 'damaged' }),
    ],
    [
      'ERROR: Wheel tensorflow-cpu located at x.whl is invalid.',
      failure({ code: 'CIRCLET_TENSORFLOW_INSTALL', fault: 'damaged' }),
    ],
    [
      'Traceback\nRuntimeError: surprise',
      failure(
        { code: 'CIRCLET_TENSORFLOW_INSTALL', fault: 'unknown' },
        'tensorflow-cpu==2.22.1',
        'RuntimeError: surprise',
      ),
    ],
    [
      'ERROR: Exception:\nTraceback\nRuntimeError: surprise',
      failure({ code: 'CIRCLET_TENSORFLOW_INSTALL', fault: 'unknown' }, 'RuntimeError: surprise'),
    ],
    [
      '\x1b[1;31merror\x1b[0m: incomplete-download\n× not enough bytes were received\n\x1b[1;36mhint\x1b[0m: Use --resume-retries',
      failure({ code: 'CIRCLET_TENSORFLOW_INSTALL', fault: 'damaged' }, /\(incomplete-download\)/),
    ],
  ])('explains %j', (output, expected) => {
    expect(explainPipFailure('tensorflow-cpu==2.22.1', output)).toEqual(expected);
  });
});
