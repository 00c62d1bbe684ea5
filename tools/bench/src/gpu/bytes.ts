import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { byteCountEnvironment, type Installation, kernelBytes, runOnNullGpu } from '@circlet/null-gpu';
import { formatRecipe, type Recipe } from '@circlet/recipe';
import { NUM_CLASSES } from '../recipes/families.ts';

/** The bytes that one step's kernels read and write, by their kind. All of the update counts as `optimizer`. */
export type StepBytes = Readonly<Record<string, number>>;

/** Counts the recipe's second step on one null GPU. */
export async function countBytes(installation: Installation, recipe: Recipe): Promise<StepBytes> {
  const program = fileURLToPath(new URL('./counted-rank.js', import.meta.url));
  const folder = mkdtempSync(join(tmpdir(), 'circlet-bytes-'));
  try {
    // TensorFlow drops log lines when a pipe is full, so the log goes to a file.
    const file = join(folder, 'stderr');
    const { exitCode } = await runOnNullGpu(
      installation,
      ['sh', '-c', 'exec "$@" 2>"$0"', file, process.execPath, program, formatRecipe(recipe)],
      { timing: true, computeCapability: '8.0', env: { CUDA_VISIBLE_DEVICES: '0', ...byteCountEnvironment(folder) } },
    );
    const log = readFileSync(file, 'utf8');
    if (exitCode !== 0) throw new Error(`The step failed on the null GPU:\n${log.replaceAll(/^I\d{4} .*\n/gm, '')}`);
    const [, gradients = '', update = ''] = log.split(/^PHASE (?:gradients|apply|end)$/m);
    const kernels = [
      ...kernelBytes(gradients, folder),
      ...kernelBytes(update, folder).map(({ bytes }) => ({ kind: 'optimizer', bytes })),
    ];
    const byKind: Record<string, number> = {};
    for (const { kind, bytes } of kernels) byKind[kind] = (byKind[kind] ?? 0) + bytes;
    return byKind;
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Counts the kernels that `torch.compile` makes of the same step. It needs no GPU, as nothing is computed. */
export async function countPeerBytes(python: string, recipe: Recipe): Promise<StepBytes> {
  const script = fileURLToPath(new URL('../../peers/torch_bytes.py', import.meta.url));
  const settings = JSON.stringify({ ...recipe, device: 'cpu', numClasses: NUM_CLASSES });
  const { stdout } = await promisify(execFile)(python, ['-B', script, settings]);
  return JSON.parse(stdout) as StepBytes;
}
