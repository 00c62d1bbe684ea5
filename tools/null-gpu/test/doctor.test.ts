import { expect, it } from 'vitest';
import { circlet } from './support/circlet.ts';
import { temporaryFolder } from './support/run.ts';
import { kernelsOf } from './support/this-process.ts';

it('doctor --gpus trains on every GPU, and reports that a GPU which computes nothing disagrees with the CPU', async () => {
  const machine = { gpus: 2, driverVersion: '570.86.15', cwd: temporaryFolder() };
  const { exitCode, stdout, logs } = await circlet('coordinator', ['doctor', '--gpus'], machine);
  expect(exitCode).not.toBe(0);
  const [, block = ''] = /^```text\n([^]*?)^```$/m.exec(stdout) ?? [];
  expect(block, stdout).toContain('FAILED');
  for (const index of [0, 1]) expect(block).toMatch(new RegExp(`GPU ${index}, Null GPU.*9\\.0.*570\\.86\\.15`));
  // The training came to its end, and its numbers were wrong.
  expect(block).toMatch(/^FAILED .*\(fp32\).*loss/m);
  expect(block).toMatch(/^FAILED .*\(bf16\).*loss/m);
  expect(block).toMatch(/^FAILED xla.*loss/m);
  expect(block).toMatch(/^FAILED ViT.*loss/m);
  expect(block).toMatch(/^FAILED .*TF32/m);
  expect(block).not.toMatch(/^ok/m);
  const trained = logs.filter(({ events }) => kernelsOf(events).some((kernel) => /^cudnn.*Backward/.test(kernel)));
  expect(new Set(trained.map(({ gpus }) => gpus.join()))).toEqual(new Set(['0', '1']));
});
