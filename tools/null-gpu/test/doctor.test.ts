import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { circlet, trainingFolder } from './support/circlet.ts';
import { kernelsOf } from './support/this-process.ts';

it('doctor --gpus trains on every GPU, and reports that a GPU which computes nothing disagrees with the CPU', async () => {
  const machine = { gpus: 2, driverVersion: '570.86.15', cwd: trainingFolder() };
  // No variant can train in a second, so each meets its deadline.
  const flags = ['--gpus', '--recipe=tiny.yaml', '--data=images', '--timeout=1'];
  const { exitCode, stdout, logs } = await circlet('coordinator', ['doctor', ...flags], machine);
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

  const runs = join(machine.cwd, 'runs');
  const [file = '', ...others] = readdirSync(runs);
  expect(others).toEqual([]);
  expect(stdout).toContain(file);
  const report = readFileSync(join(runs, file), 'utf8');
  expect(report).toContain(block);
  expect(report).toContain('name: tiny');
  expect(report.match(/^FAILED .*\n +it trained 0 steps in 1 s/gm)).toHaveLength(7);
  expect(report).toContain('FAILED --set=collective.nccl=true');
  expect(report).toContain('FAILED --set=timestampedAllocator=true');
});
