import fs, { mkdirSync, writeFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { dirname, join } from 'node:path';
import { temporaryFolder } from '@circlet/testing/folders';
import { expect, it, onTestFinished, vi } from 'vitest';
import { compareBits } from '../../src/chaos/compare-bits.ts';

const WEIGHTS = join('checkpoints', 'step-000002', 'model.safetensors');
const OPTIMIZER = join('checkpoints', 'step-000002', 'optimizer.safetensors');

it('compares two runs to their last byte without reading a file at once, which fails above 2 GiB', async () => {
  await using folder = await temporaryFolder();
  const bytes = Buffer.alloc(3 * 2 ** 20);
  const runs = {
    one: { 'model.safetensors': bytes, [WEIGHTS]: bytes, [OPTIMIZER]: bytes },
    other: { [WEIGHTS]: bytes, [OPTIMIZER]: Buffer.from(bytes).fill(1, bytes.length - 1) },
  };
  for (const [run, files] of Object.entries(runs)) {
    for (const [name, contents] of Object.entries(files)) {
      mkdirSync(dirname(join(folder.path, run, name)), { recursive: true });
      writeFileSync(join(folder.path, run, name), contents);
    }
  }
  const readWhole = vi.spyOn(fs, 'readFileSync');
  syncBuiltinESMExports();
  onTestFinished(() => {
    readWhole.mockRestore();
    syncBuiltinESMExports();
  });
  expect(await compareBits(join(folder.path, 'one'), join(folder.path, 'other'))).toEqual({
    bits: 2 * 8 * bytes.length,
    differing: [OPTIMIZER],
    unmatched: ['model.safetensors'],
  });
  expect(readWhole).not.toHaveBeenCalled();
});
