// These operations use a trained model in a worker process. The commands and the library both call them.
import { addAbortListener, setMaxListeners } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { commandLine, EXIT, messageOf, UsageError } from '@circlet/common';
import { assertWritable } from '@circlet/common/internal';
import { OWN_GROUP } from '@circlet/common/system';
import { writableTmpdir } from '@circlet/common/internal/folders';
import { type HubOptions, isHubUrl, isS3Url } from '@circlet/storage';
import { chooseGpus, gpuEnvironment } from '@circlet/tensorflow/hardware';
import { installForDevice } from '@circlet/tensorflow/install';
import type { TaskName, TaskOptions, TaskProgress, TaskResult } from '@circlet/worker/tasks';
import { RunFailedError } from '../errors.ts';
import { prepareReporter } from './prepare-progress.ts';
import { runInWorker, type TaskContext, TaskError } from '../cluster/processes/worker-program.ts';
import { threadsOf } from '../cluster/settings/defaults.ts';
import { deviceChoice } from '../cluster/settings/parse-values.ts';
import { localModel } from '../cluster/storage/download-run.ts';
import { importedModel, needsImport } from './import-weights.ts';

export type CompareOptions = Omit<TaskOptions<'compare'>, 'first' | 'second'> & { readonly images: readonly string[] };

export type EvaluateOptions = TaskOptions<'evaluate'> & {
  /** The number of processes among which MegaFace's distractors are divided. */
  readonly workers: number;
};

/**
 * Runs `embed`, `search` or another task in a worker process, after any downloads that it needs.
 * @throws as `runInWorker`
 */
export async function runTask<Name extends TaskName>(
  name: Name,
  options: TaskOptions<Name>,
  context: TaskContext,
): Promise<TaskResult<Name>> {
  return runInWorker(name, await withDownloads(options, context), context);
}

/** Decides whether two images show the same thing. @throws UsageError, and as {@link runTask} */
export async function compare(
  { images, ...options }: CompareOptions,
  context: TaskContext,
): Promise<TaskResult<'compare'>> {
  const [first, second] = images;
  if (first === undefined || second === undefined || images.length > 2) {
    throw new UsageError(
      `Expected two images, got ${images.length}. Name them as in: ${commandLine('compare')} a.jpg b.jpg`,
    );
  }
  return runTask('compare', { ...options, first, second }, context);
}

/**
 * Evaluates a model on images. With several `workers`, each counts how many of its distractors outrank the true
 * matches, and a last process merges these counts. @throws UsageError, and as {@link runTask}
 */
export async function evaluate(
  { workers, ...options }: EvaluateOptions,
  context: TaskContext,
): Promise<TaskResult<'evaluate'>> {
  if (options.saveThreshold === true && isS3Url(options.model)) {
    throw new UsageError(
      `--save-threshold changes the model file, so it needs a local one. Download model.safetensors and recipe.yaml from ${options.model}, calibrate, and upload the model again.`,
    );
  }
  if (options.saveThreshold === true && needsImport(options.model)) {
    throw new UsageError(
      `--save-threshold changes the model file, so it needs one in Circlet's format. Make it with: ${commandLine('import')} --weights=${options.model} --out=FOLDER`,
    );
  }
  if (workers === 1) return runTask('evaluate', options, context);
  assertSplittable(options);
  const local = await withDownloads(options, context);
  const folder = mkdtempSync(join(writableTmpdir(), 'circlet-counts-'));
  try {
    const files = Array.from({ length: workers }, (_, index) => join(folder, `${index + 1}.counts`));
    const threads = options.threads ?? threadsOf(/* configured */ null, /* flag */ undefined, workers).value;
    await countDistractors({ ...local, curve: undefined, threads }, files, context);
    return await runInWorker('evaluate', { ...local, merge: files }, context);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Fetches the model and TensorFlow if they are not on this host, and returns the options with the model's local path. `source` then keeps what the user named. */
export async function withDownloads<Options extends { readonly model?: string; readonly device?: string | undefined }>(
  options: Options,
  { signal, sharesStderr }: TaskContext,
): Promise<Options> {
  const log: HubOptions['log'] = (level, text) => {
    if (sharesStderr === true) process.stderr.write(`${text}\n`);
    else if (level === 'warn') process.emitWarning(text, 'CircletWarning');
  };
  const { model: named } = options;
  const model = named === undefined ? named : await importedModel(await localModel(named), log);
  await installForDevice(options.device ?? 'auto', signal);
  if (named === undefined || model === named) return options;
  return { ...options, model, source: isS3Url(named) || isHubUrl(named) ? named : resolve(named) };
}

function assertSplittable({ protocol, part, counts, merge, curve, data }: TaskOptions<'evaluate'>): void {
  if (protocol !== 'megaface') {
    throw new UsageError(
      `--workers only applies to --protocol=megaface, got ${protocol ?? 'none'}. Omit --workers, or choose that protocol.`,
    );
  }
  if ((part ?? counts ?? merge) !== undefined) {
    throw new UsageError('--workers counts and merges all parts itself, so omit --part, --counts and --merge.');
  }
  // The process that writes the curve starts only after hours of counting.
  if (curve !== undefined) assertWritable('--curve', curve, [data]);
}

/** Counts one part of MegaFace's distractors into each file, in parallel and on one GPU each. The first failure ends all parts. */
async function countDistractors(
  options: TaskOptions<'evaluate'>,
  files: readonly string[],
  context: TaskContext,
): Promise<void> {
  const { gpus } = await chooseGpus(deviceChoice(options.device), process.env);
  const stop = new AbortController();
  using _abort = addAbortListener(context.signal, () => stop.abort(context.signal.reason));
  setMaxListeners(files.length, stop.signal);
  using display =
    context.sharesStderr === true && process.stderr.isTTY
      ? prepareReporter(process.stderr, () => performance.now())
      : null;
  const progressByPart = new Map<number, TaskProgress>();
  const sum = (key: keyof TaskProgress): number =>
    [...progressByPart.values()].reduce((total, part) => total + part[key], 0);
  const countPart = async (counts: string, index: number): Promise<void> => {
    const onProgress = (progress: TaskProgress): void => {
      progressByPart.set(index, progress);
      // The total is known only when every part has reported.
      if (progressByPart.size < files.length) return;
      const [numDone, numItems] = [sum('numDone'), sum('numImages')];
      display?.update({ numDone, numItems, numBroken: 0, numDuplicates: 0, numBefore: 0 });
    };
    const spawnOptions = {
      label: [`--part=${index + 1}/${files.length}`],
      env: { ...process.env, ...gpuEnvironment(gpus[index % Math.max(1, gpus.length)]?.id) },
      // The child gets its own OS process group, so that the terminal's Ctrl-C reaches only this process.
      ...OWN_GROUP,
    };
    try {
      const task: TaskOptions<'evaluate'> = { ...options, part: [index + 1, files.length], counts };
      await runInWorker('evaluate', task, { signal: stop.signal, onProgress }, spawnOptions);
    } catch (cause) {
      const message = `part ${index + 1} of ${files.length} of the distractors was not counted: ${messageOf(cause)}`;
      stop.abort(
        cause instanceof TaskError && cause.exitCode === EXIT.USAGE ? cause : new RunFailedError(message, { cause }),
      );
    }
  };
  await Promise.all(files.map(countPart));
  stop.signal.throwIfAborted();
}
