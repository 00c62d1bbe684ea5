import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fakeNvidiaSmi, listing } from '@circlet/testing/fake-nvidia-smi';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { COMPLETE_MARK, type Flavour, installDirectory, libraryDirectory } from '../../src/install/location.ts';
import { program, type Program } from '../support/program.ts';

let installer: Program;
beforeAll(async () => {
  installer = await program("import './src/install/main.ts';");
});
afterAll(() => installer[Symbol.dispose]());

const GPU = listing(['GPU-1']);
const NO_GPU = 'echo "No devices were found"; exit 6';

it
  .runIf(process.platform === 'linux' && process.arch === 'x64')
  .each<[string[], string, Flavour | null, Flavour | null]>([
    [['--steps=3'], GPU, 'cpu', 'gpu'],
    [['--device=cpu'], GPU, null, 'cpu'],
    [['--device', 'cpu', '--steps=3'], GPU, 'cpu', null],
    [[], NO_GPU, 'gpu', null],
    [['--device=gpu'], NO_GPU, null, null],
    [[], 'exit 9', null, null],
  ])('case %#: a command with %j downloads only the build that it lacks', async (flags, script, present, expected) => {
  using folder = fakeNvidiaSmi(script);
  if (present !== null) {
    const installation = installDirectory(present, join(folder.path, 'circlet'));
    mkdirSync(libraryDirectory(installation), { recursive: true });
    for (const file of [COMPLETE_MARK, 'tensorflow/libtensorflow_cc.so.2', 'tensorflow/libtensorflow_framework.so.2']) {
      writeFileSync(join(installation, file), '');
    }
  }
  // This pip downloads nothing. What counts is whether it is asked to, and for which build.
  const python = join(folder.path, 'python');
  writeFileSync(python, '#!/bin/sh\necho pip 23.2.1\ncase "$*" in *download*) exit 1;; esac\n', { mode: 0o755 });
  const env = { PATH: folder.path, XDG_CACHE_HOME: folder.path, PYTHON: python, CIRCLET_TENSORFLOW_DIR: '' };
  const { code, stderr } = await installer.start(['--', ...flags], { ...env, CUDA_VISIBLE_DEVICES: '0' }).ended;
  const attempted = (['cpu', 'gpu'] as const).filter((flavour) => stderr.includes(`(${flavour})`));
  expect([code, attempted]).toEqual(expected === null ? [0, []] : [1, [expected]]);
});
