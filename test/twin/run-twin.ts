// README.md describes the method. Each test file that imports this one gets its own folder and its own twin.
import { join } from 'node:path';
import { posingGpus } from '@circlet/testing/posing-gpu';
import { afterAll, beforeAll, describe, expect } from 'vitest';
import { temporaryPlace } from '../e2e/support/place.ts';
import { type RunningProgram, start } from '../e2e/support/program.ts';
import { launch, succeeded } from '../e2e/support/runs.ts';
import { writeDraws } from './draws.ts';
import { type Patch, patching } from './patches.ts';

const python = process.env['CIRCLET_PYTHON'] ?? '';
export const place = temporaryPlace();
afterAll(() => place[Symbol.dispose]());

export const set = (values: Readonly<Record<string, unknown>>): string[] =>
  Object.entries(values).map(([key, value]) => `--set=${key}=${JSON.stringify(value)}`);

export const NARROW = set({ 'model.width': 0.0625 });
// Beside the large gradients of these small networks, the recipes' own weight decay would be within the tolerance.
export const FACE = [
  '--recipe=face-r100',
  '--image-size=24',
  '--embedding-dim=16',
  '--weight-decay=0.05',
  ...NARROW,
  ...set({ 'schedule.warmupSteps': 2 }),
];

/** What replay.py says about one step. */
interface StepReport {
  readonly epoch: number;
  /** The names of the tensors that are beyond the tolerance, and `loss` or `gradient norm` if those are. */
  readonly differing: readonly string[];
  readonly tensorError: number;
  readonly lossError: number;
  /** A run in bf16 has only this figure: the error of its gradients, divided by that of PyTorch's autocast. */
  readonly errorBesideAutocast?: number;
}

const startPython = (script: string, ...args: string[]): RunningProgram =>
  start(python, ['-B', join(import.meta.dirname, script), ...args], { cwd: place.path });

let twin: RunningProgram;

export async function replay(run: string): Promise<StepReport[]> {
  twin.type(`${run}\n`);
  const { steps, error } = await twin.logged({ event: 'replayed', run });
  if (typeof error === 'string') throw new Error(error);
  return steps as StepReport[];
}

/** Trains with two workers unless the flags name others, and with a checkpoint after every step, and lets PyTorch take each step again. */
export async function trainAndReplay(name: string, flags: readonly string[], patches: readonly Patch[] = []) {
  const run = join(place.path, name);
  const { env, unapplied } = patching(patches, `${run}-patch`);
  const workers = flags.some((flag) => flag.startsWith('--workers=')) ? [] : ['--workers=2'];
  const precision = flags.includes('--precision=bf16') ? [] : ['--precision=fp32'];
  using gpus = flags.includes('--device=gpu') ? posingGpus(1) : null;
  const common = [...(gpus === null ? ['--device=cpu'] : []), '--skip-embeddings', `--run-dir=${run}`];
  await using program = launch(
    place,
    [...workers, ...precision, ...flags, ...common, ...set({ 'checkpoints.keepEverySteps': 1 })],
    gpus?.env ?? env,
  );
  await succeeded(program);
  expect(unapplied(), 'the patches whose text is no longer in the build').toEqual([]);
  const model = await writeDraws(run);
  const steps = await replay(run);
  const largest = (key: 'tensorError' | 'lossError'): string =>
    Math.max(...steps.map((step) => step[key])).toExponential(1);
  if (precision.length > 0)
    console.info(`${name}: ${steps.length} steps, tensors ${largest('tensorError')}, loss ${largest('lossError')}`);
  return { steps, model, log: program.log };
}

export function expectAgreement(steps: readonly StepReport[], numEpochs: number): void {
  expect(steps.filter(({ differing }) => differing.length > 0)).toEqual([]);
  expect(steps.at(-1)?.epoch).toBe(numEpochs - 1);
}

/** Declares tests that need the twin, which runs while they do. */
export function describeTwin(declareTests: () => void): void {
  const skipReason = python === '' ? ' (skipped: CIRCLET_PYTHON is not set)' : '';

  describe.skipIf(python === '')(`the PyTorch twin${skipReason}`, () => {
    beforeAll(async () => {
      await using writer = startPython('write_inputs.py', place.path);
      const { code, stderr } = await writer.ended;
      expect(code, stderr).toBe(0);
      twin = startPython('replay.py');
      return async () => {
        twin.child.stdin?.end();
        await twin.ended;
      };
    });

    declareTests();
  });
}
