import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { type RunOptions, section } from '../../src/index.ts';
import { run, temporaryFolder } from './run.ts';
import { kernelsOf } from './this-process.ts';
import type { Overrides } from './trainers.ts';

interface StepSettings {
  /** These apply to the recipe face-r100. */
  readonly overrides: Overrides;
  readonly numClasses?: number;
  readonly worldSize?: number;
}

/** What one forward and backward pass does on the GPU. */
interface StepMeasurement {
  readonly kernels: readonly string[];
  /** The largest number of bytes in use at once, with weights and scratch memory, but without cuDNN's workspaces. */
  readonly peakBytes: number;
}

/** Runs a step in a process of its own, and reads TensorFlow's log of every allocation. */
export async function measureStep(settings: StepSettings, options: RunOptions = {}): Promise<StepMeasurement> {
  const program = join(import.meta.dirname, 'measured-step.mjs');
  // TensorFlow drops log lines when a pipe is full, so the log goes to a file.
  const file = join(temporaryFolder(), 'stderr');
  const command = [process.execPath, program, JSON.stringify(settings)];
  const { exitCode, logs } = await run(['sh', '-c', 'exec "$@" 2>"$0"', file, ...command], {
    ...options,
    timing: true,
    env: { TF_CPP_MIN_LOG_LEVEL: '0', TF_CPP_VMODULE: 'bfc_allocator=3', ...options.env },
  });
  const stderr = readFileSync(file, 'utf8');
  expect(exitCode, stderr.replaceAll(/^I\d{4} .*\n/gm, '')).toBe(0);
  let usedBytes = 0;
  let peakBytes = 0;
  for (const line of stderr.split('\n')) {
    if (line === 'MEASURED') peakBytes = 0;
    const [, allocated = 0, freed = 0] =
      /\] (?:AllocateRaw GPU_0_bfc +(\d+) 0x|DeallocateRaw GPU_0_bfc (\d+))/.exec(line) ?? [];
    usedBytes += Number(allocated) - Number(freed);
    peakBytes = Math.max(peakBytes, usedBytes);
  }
  return { kernels: kernelsOf(section(logs[0]?.events ?? [], 'gradients')), peakBytes };
}
