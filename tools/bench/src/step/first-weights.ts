import { execFile } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import type { StepConfiguration } from './configuration.ts';

export interface FirstWeightsTask {
  readonly configuration: StepConfiguration;
  /** The number of classes of the head. */
  readonly classes: number;
}

/**
 * Writes Circlet's initial weights into a temporary folder for peers/torch_step.py: `network.safetensors`, and
 * `head.safetensors` if the loss has class weights. Disposing of the result deletes the folder.
 */
export async function firstWeights(task: FirstWeightsTask): Promise<AsyncDisposable & { readonly folder: string }> {
  const folder = await mkdtemp(join(tmpdir(), 'circlet-bench-'));
  const program = fileURLToPath(new URL('write-first-weights.js', import.meta.url));
  await promisify(execFile)(process.execPath, [program, folder, JSON.stringify(task)]);
  return { folder, [Symbol.asyncDispose]: () => rm(folder, { recursive: true, force: true }) };
}
