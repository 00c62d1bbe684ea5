import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { EXIT, programPath } from '@circlet/common';
import { spawnNode, writeOutput } from '@circlet/common/internal';
import { forwardSignal, OWN_GROUP } from '@circlet/common/system';
import { formatRecipe } from '@circlet/recipe';
import { onStopRequests } from '../../cluster/processes/stop-requests.ts';
import { tryParseJson } from '../../cluster/run-folder/json-file.ts';
import { removeRun } from '../../cluster/run-folder/own-files.ts';
import { LATEST } from '../../cluster/storage/bucket-layout.ts';
import type { PlannedRun } from './plan.ts';

export interface TrainRunOptions {
  /** The folder that gets the run's recipe and its run folder. */
  readonly out: string;
  readonly numWorkers: number;
  readonly device: string;
  /** Receives the number of finished steps and the total. */
  readonly onStep: (done: number, total: number) => void;
}

/** How a run ended. After a failure, the other runs can still be trained. */
export type TrainingEnd =
  { readonly kind: 'trained' } | { readonly kind: 'stopped' } | { readonly kind: 'failed'; readonly reason: string };

/**
 * Trains one run with `circlet launch` in a child process, from its last checkpoint if it has one. The first signal
 * stops it after the current step, and a second one at once.
 *
 * @throws UsageError when its recipe cannot be written
 */
export async function trainRun(
  run: PlannedRun,
  { out, numWorkers, device, onStep }: TrainRunOptions,
): Promise<TrainingEnd> {
  const recipe = join(out, `${run.name}.recipe.yaml`);
  await writeOutput(recipe, formatRecipe(run.recipe));
  const folder = join(out, run.name);
  const isResumed = existsSync(join(folder, LATEST));
  if (!isResumed) await removeRun(folder);
  const flags = [
    '--log-format=json',
    `--recipe=${recipe}`,
    `--run-dir=${folder}`,
    ...(isResumed ? [`--resume=${folder}`] : []),
    `--workers=${numWorkers}`,
    `--device=${device}`,
    '--skip-embeddings',
    '--standalone',
  ];
  const child = spawnNode([programPath('coordinator'), 'launch', ...flags], {
    // The IPC channel lets the child notice when this process dies.
    stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
    // Ctrl-C must reach only this process, which forwards it once.
    ...OWN_GROUP,
  });
  let errors = '';
  let isStopped = false;
  const stopListening = onStopRequests({
    first(reason) {
      isStopped = true;
      // After Ctrl-C, `forwardSignal` sends nothing on Windows, where the console has already told the child.
      if (reason === 'interrupted') forwardSignal(child, 'SIGTERM');
      else child.kill('SIGTERM');
    },
    // On a second signal, the child kills its workers.
    second: () => void child.kill('SIGINT'),
  });
  child.stderr?.setEncoding('utf8').on('data', (text: string) => (errors += text));
  if (child.stdout !== null) {
    createInterface({ input: child.stdout }).on('line', (line) => {
      const { event, step, totalSteps } = (tryParseJson(line) ?? {}) as Readonly<Record<string, unknown>>;
      if (event === 'step' && typeof step === 'number' && typeof totalSteps === 'number') onStep(step + 1, totalSteps);
    });
  }
  return await new Promise<TrainingEnd>((resolve, reject) => {
    child.on('error', reject).on('close', (code, signal) => {
      if (isStopped) resolve({ kind: 'stopped' });
      else if (code === EXIT.OK) resolve({ kind: 'trained' });
      else resolve({ kind: 'failed', reason: reasonOf(errors, code, signal) });
    });
  }).finally(stopListening);
}

function reasonOf(errors: string, code: number | null, signal: NodeJS.Signals | null): string {
  const lines = errors.trim().split('\n');
  // For an uncaught error Node prints a stack and then its own version, so the last line is not the reason.
  const last = lines.find((line) => /^\w*Error\b/.test(line)) ?? lines.at(-1) ?? '';
  if (last !== '') return last;
  return signal === null
    ? `it ended with exit code ${code ?? 'none'}`
    : `it was killed by ${signal}. Check whether the host ran out of memory.`;
}
