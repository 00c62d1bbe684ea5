import { once } from 'node:events';
import type { Finding, GpuTrial } from '@circlet/diagnostics';
import type { Comparison } from '@circlet/diagnostics/internal';
import { type PlantedFault, posingGpus } from '@circlet/testing/posing-gpu';
import { expect, onTestFinished } from 'vitest';
import type { Place } from '../support/place.ts';
import { circlet } from '../support/program.ts';
import { lastJson } from '../support/runs.ts';

interface Verdict extends Partial<Comparison> {
  readonly code: number | null;
  readonly findings: readonly Finding[];
  readonly gpuTrial: GpuTrial;
}

interface Options {
  readonly numGpus?: number | undefined;
  readonly capability?: number;
  readonly faults?: readonly PlantedFault[];
  /** The name of the only trial to run. Default: all run. */
  readonly trial?: string;
  readonly flags?: readonly string[];
}

const ONE_TRIAL = new URL('../support/one-trial.mjs', import.meta.url).href;

/** Runs `doctor --gpus` on posing GPUs. The faults must only change numbers, because a crash would fail any check. */
export async function doctor(
  place: Place,
  { numGpus = 1, capability, faults = [], trial, flags = [] }: Options,
): Promise<Verdict> {
  using gpus = posingGpus(numGpus, faults, capability);
  const only =
    trial === undefined ? {} : { ONLY_TRIAL: trial, NODE_OPTIONS: `${gpus.env['NODE_OPTIONS']} --import=${ONE_TRIAL}` };
  const program = circlet(['doctor', '--gpus', '--json', ...flags], { cwd: place.path, env: { ...gpus.env, ...only } });
  onTestFinished(async () => await program[Symbol.asyncDispose]());
  // The command is many trainings, so it gets the test's whole time instead of the deadline of one wait.
  await once(program.child, 'close');
  const { code, stdout, stderr } = await program.ended;
  expect(stdout, stderr).not.toBe('');
  const verdict = { ...lastJson<Verdict>(stdout), code };
  expect(verdict.gpuTrial.failure).toBeNull();
  expect(gpus.unplanted(), 'The code of these faults has changed.').toEqual([]);
  return verdict;
}
