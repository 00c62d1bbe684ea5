import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { cudnnProblem } from '../src/cuda-libraries.ts';

const root = mkdtempSync(join(tmpdir(), 'circlet-cudnn-'));
for (const folder of ['nvidia/cudnn/lib', 'module']) {
  mkdirSync(join(root, folder), { recursive: true });
  writeFileSync(join(root, folder, 'libcudnn.so.9'), '');
}
afterAll(() => rmSync(root, { recursive: true }));

it.each([
  ['2.22.1', '9.9.0', '9.10'],
  ['2.22.1', '9.10.2', undefined],
  ['2.21.0', '9.3.0', undefined],
  ['2.21.0', '9.2.1', '9.3'],
])("TensorFlow %s beside a module's cuDNN %s asks for %s", (version, cudnn, needed) => {
  const library = { version, directory: join(root, 'tensorflow') };
  const problem = cudnnProblem(cudnn, library, { LD_LIBRARY_PATH: join(root, 'module') });
  expect(problem?.match(/needs (\S+)/)?.[1]).toBe(needed);
});
