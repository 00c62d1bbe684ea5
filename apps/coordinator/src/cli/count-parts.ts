import { EXIT, UsageError } from '@circlet/common';
import { chooseGpus, gpuEnvironment } from '@circlet/tensorflow/hardware';
import { RunFailedError } from '../errors.ts';
import { prepareReporter } from '../output/prepare-progress.ts';
import { deviceChoice } from '../settings/parse-values.ts';
import { mustEndWell, SIGNALS, spawnWorker } from '../processes/worker-program.ts';

/** What a process tells of the images that it embeds. */
interface PartProgress {
  readonly numDone: number;
  readonly numImages: number;
}

/**
 * Has a process count each part of MegaFace's distractors, all at the same time, on a GPU each where there are any. A signal ends them at
 * once, and so does the first that fails.
 *
 * @param flags of `evaluate`
 * @param files where the counts are written, one for each part
 * @returns the exit code
 * @throws UsageError, RunFailedError with the reason of the first that failed
 */
export async function countParts(
  flags: { readonly device?: string; readonly threads: string },
  files: readonly string[],
): Promise<number> {
  const { gpus } = await chooseGpus(deviceChoice(flags.device), process.env);
  using reporter = process.stderr.isTTY ? prepareReporter(process.stderr, () => performance.now()) : null;
  const children = files.map((counts, index) =>
    spawnWorker(
      'evaluate',
      { ...flags, part: `${index + 1}/${files.length}`, counts },
      {
        stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
        env: gpuEnvironment(gpus[index % Math.max(1, gpus.length)]?.id),
        // Ctrl-C in the terminal is for this process alone.
        detached: true,
      },
    ),
  );
  /** Why they ended early; behind the first, what came of that. */
  const reasons: (number | Error)[] = [];
  const endAll = (reason: number | Error): void => {
    reasons.push(reason);
    children.forEach((child) => child.kill('SIGKILL'));
  };
  const onSignal = (): void => endAll(EXIT.INTERRUPTED);
  SIGNALS.forEach((signal) => process.on(signal, onSignal));
  const told: (PartProgress | undefined)[] = files.map(() => undefined);
  await Promise.all(
    children.map(async (child, index) => {
      child.on('message', (progress) => {
        if ('error' in (progress as object)) return;
        told[index] = progress as PartProgress;
        const all = told.filter((one) => one !== undefined);
        if (all.length === files.length)
          reporter?.tell({ ...sumOf(all), numBroken: 0, numDuplicates: 0, numBefore: 0 });
      });
      try {
        await mustEndWell(child);
      } catch (error) {
        endAll(error instanceof UsageError ? error : notCounted(`${index + 1} of ${files.length}`, error as Error));
      }
    }),
  );
  SIGNALS.forEach((signal) => process.off(signal, onSignal));
  const [reason = EXIT.OK] = reasons;
  if (reason instanceof Error) throw reason;
  return reason;
}

function sumOf(parts: readonly PartProgress[]): { readonly numDone: number; readonly numItems: number } {
  const sum = (key: keyof PartProgress): number => parts.reduce((total, part) => total + part[key], 0);
  return { numDone: sum('numDone'), numItems: sum('numImages') };
}

function notCounted(part: string, cause: Error): RunFailedError {
  return new RunFailedError(`part ${part} of the distractors was not counted: ${cause.message}`, { cause });
}
