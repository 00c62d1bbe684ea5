import { resolve } from 'node:path';
import type { Report } from '@circlet/coordinator';
import type { LaunchFlags } from '@circlet/coordinator/train';
import { assertNode, type CallOptions, optionsOf, withListener } from './call.ts';
import type { LabelOptions } from './label-options.ts';

/** A recipe as an object, with the keys of a recipe file. It is checked against the same schema. */
export type RecipeInput = Readonly<Record<string, unknown>>;

export interface TrainOptions extends CallOptions, LabelOptions {
  /**
   * The name of a built-in recipe, a YAML file or an object. The default is `emoji-quickstart`, `photos-quickstart`
   * with your own data, or the resumed run's. With `'auto'`,
   * the recipe is chosen for `data` as `circlet train` does.
   */
  readonly recipe?: string | RecipeInput;
  /** The training images, such as a folder with a subfolder for each class. */
  readonly data?: string;
  /** Further data sets, each with its own classes. With `PATH,weight=N` an epoch visits one N times. It needs a named recipe. */
  readonly moreData?: readonly string[];
  /** Overrides of recipe values by dotted key: `{ 'optimizer.learningRate': 0.05 }`. */
  readonly set?: Readonly<Record<string, unknown>>;
  /** Pretrained weights: a PyTorch or safetensors file, any network as an ONNX file, a run's folder, or `hf://OWNER/NAME`. */
  readonly pretrained?: string;
  /** A trained model whose embeddings this one learns (knowledge distillation): anything that `loadModel` takes. */
  readonly teacher?: string;
  /** Learns from the teacher alone, so that the images need no labels. */
  readonly unlabeled?: boolean;
  /** The output or inner tensor of an ONNX file that is the embedding. The default is its output, before the classifier. */
  readonly onnxOutput?: string;
  /** The mean that normalizes pixels from 0 to 1, as in torchvision. The default is the recipe's or the pretrained model's. */
  readonly mean?: readonly number[];
  /** The standard deviation that goes with `mean`. */
  readonly std?: readonly number[];
  /** Gives the network BGR images, as AdaFace and models from Caffe expect. `mean` and `std` stay in RGB order. */
  readonly bgr?: boolean;
  /** Finds and aligns the main face of each photo. The model remembers it, and then takes raw photos. */
  readonly faces?: boolean;
  /** The ONNX file of the face detector, YuNet. It implies `faces`. The default is on the Hugging Face Hub. */
  readonly detector?: string;
  /** The peak learning rate. */
  readonly lr?: number;
  /** The global batch size over all workers. A sampler of P classes × K images keeps its K. */
  readonly batchSize?: number;
  /** With the recipe `'auto'`, the time for the whole call, at the speed measured on this machine. Default: 12 on a CPU. */
  readonly minutes?: number;
  readonly epochs?: number;
  /** Stops after this many steps, without shortening the learning-rate schedule. */
  readonly steps?: number;
  readonly seed?: number;
  readonly precision?: 'auto' | 'fp32' | 'bf16' | 'fp16';
  /** Evaluates on the held-out classes every so many steps, as well as at the end. */
  readonly validateEvery?: number;
  /** Verification sets to score during training, such as `lfw.bin` or `FOLDER,pairs=pairs.txt`. */
  readonly validateOn?: readonly string[];
  /** The number of worker processes. The default is one for each GPU, or 2 on a CPU. */
  readonly workers?: number;
  /** The run to resume from its last checkpoint. */
  readonly resume?: string;
  /** The folder of this run. The default is a new one in `runs`. */
  readonly runDir?: string;
  /** Writes the report without the plots of held-out embeddings, which take seconds to minutes. */
  readonly skipEmbeddings?: boolean;
  /** The URL of an MLflow tracking server, which gets the recipe's values, the curves and the final scores. */
  readonly mlflow?: string;
  /** Is called after each step. */
  readonly onProgress?: (progress: TrainProgress) => void;
  /** Is called for every line that `--log-format=json` would print. Without it, warnings go to `process.emitWarning`. */
  readonly onEvent?: (event: TrainEvent) => void;
}

export interface TrainProgress {
  /** The index of the step that has just been applied, from 0. */
  readonly step: number;
  readonly totalSteps: number;
  readonly epoch: number;
  readonly loss: number;
  readonly learningRate: number;
  readonly gradientNorm: number;
  /** The mean speed since this call's first step. */
  readonly imagesPerSecond: number;
  /** The time that the remaining steps take at the mean speed. */
  readonly remainingSeconds: number;
  /** The speed of the last minute, which the progress line shows. */
  readonly recentImagesPerSecond?: number;
  /** The time that the remaining steps take at the speed of the last minute. */
  readonly recentSecondsLeft?: number;
}

/** An event such as `step`, `evaluation`, `note`, `warning` or `report`, with its fields. */
export interface TrainEvent {
  readonly event: string;
  readonly [field: string]: unknown;
}

/** The content of report.json, and where the run lies. */
export interface TrainResult extends Report {
  /** The run's folder, which `evaluate`, `embed` and `resume` accept. */
  readonly directory: string;
  /** The HTML report, or null if it could not be written. */
  readonly page: string | null;
}

/**
 * Trains a model with worker processes, as `circlet launch` does.
 *
 * When `signal` aborts, the workers finish their step and save a checkpoint, and the result has `complete: false`. Before the first step
 * there is nothing to save, so the call rejects with the signal's reason. Without a `signal`, Ctrl-C and SIGTERM stop the run in the
 * same way. Errors have the `code` that docs/reference/errors.md lists.
 *
 * @example
 * const run = await train({ data: 'photos', epochs: 5, onProgress: ({ step, loss }) => console.log(step, loss) });
 * console.log(run.scores, run.model);
 */
export async function train({
  recipe,
  set = {},
  onProgress,
  onEvent,
  ...rest
}: TrainOptions = {}): Promise<TrainResult> {
  await assertNode();
  const core = await import('@circlet/coordinator/train');
  const overrides = Object.entries(set).flatMap(([key, value]) =>
    value === undefined ? [] : `${key}=${JSON.stringify(value)}`,
  );
  const options = { ...rest, set: overrides };
  const callUserCallbacks = (event: string, fields: object): void => {
    if (event === 'step') onProgress?.(fields as TrainProgress);
    if (onEvent !== undefined) onEvent({ ...fields, event });
    else if (event === 'warning') process.emitWarning((fields as { text: string }).text, 'CircletWarning');
  };
  let report: TrainResult | undefined;
  // If the user's callback throws, `notifyOrAbort` aborts `signal`, and the error is rethrown after the run.
  await withListener(options.signal, callUserCallbacks, async (signal, notifyOrAbort) => {
    // The run sends every event to `emit`, which keeps the final report as this function's result.
    const emit = (event: string, fields: object): void => {
      if (event === 'report') report = fields as TrainResult;
      notifyOrAbort(event, fields);
    };
    const caller = { signal, emit, handlesSignals: options.signal === undefined };
    if (recipe === 'auto') return core.train(await optionsOf('train', options), caller);
    // `optionsOf` checks options as the command's flags. No flag takes a recipe object, so that is added afterwards.
    const launchOptions = { ...options, recipe: typeof recipe === 'object' ? undefined : recipe };
    const resolved = await optionsOf<LaunchFlags>('launch', launchOptions);
    return core.launch(typeof recipe === 'object' ? withRecipe(resolved, recipe) : resolved, 'launch', caller);
  });
  if (report !== undefined) return report;
  throw options.signal?.reason ?? new DOMException('The run was stopped before it had a result.', 'AbortError');
}

/** The plugins that a recipe object lists are relative to the working directory. The schema reports a malformed list. */
function withRecipe(options: LaunchFlags, recipe: RecipeInput): LaunchFlags {
  const listed = Array.isArray(recipe['plugins']) ? (recipe['plugins'] as string[]) : [];
  const plugin = [...new Set([...listed, ...(options.plugin ?? [])].map((path) => resolve(path)))];
  return { ...options, plugin, recipeText: JSON.stringify({ name: 'custom', ...recipe }) };
}
