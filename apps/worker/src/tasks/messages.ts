// A task is one job of a worker process, such as training or evaluating. The parent process sends a request over the IPC channel,
// and gets progress events and then a result or an error back. Lines for people go to the standard output.
import { isPassingFault, withSourceStack } from '@circlet/common/internal';
import type { Threshold } from '@circlet/common/threshold';
import type { LabelFlags, Pixels } from '@circlet/data';
import type { Face } from '@circlet/data/faces';
import type { DetectorFile } from '@circlet/data/faces';
import type { LabelCheck, LabelCheckOptions } from '@circlet/inference';
import type { ApiOptions } from '@circlet/inference/api';
import type { CompareFlags, Comparison } from '@circlet/inference/compare';
import type { EmbedFlags, EmbedProgress, EmbedResult } from '@circlet/inference/embed';
import type { EvaluateOptions, Evaluation } from '@circlet/inference/evaluate';
import type { GradientMapOptions } from '@circlet/inference/gradient-maps';
import type { SearchFlags, SearchResults } from '@circlet/inference/search';
import type { ModelInfo, ResidentModelOptions, ThresholdChoice } from '@circlet/inference/serving';
import type { SummariseOptions } from '@circlet/inference/summary';
import type { Recipe } from '@circlet/recipe';
import type { PageFlags } from '@circlet/security';
import type { TrialOptions, TrialResult } from '../selection/trial.ts';

/** The options of a worker that trains in a coordinator's run. */
export interface JoinTaskOptions extends PageFlags {
  readonly coordinator: string;
  readonly tokenFile?: string;
  readonly host?: string;
  readonly portRange?: string | undefined;
  readonly data?: string;
  readonly threads?: number | undefined;
  readonly decoders?: number;
  /** The time to wait for the token file and then for the coordinator, in seconds. */
  readonly patience: number;
  readonly metricsPort: number;
  /** The index of this worker among those that its coordinator started. A worker that a user starts has none. */
  readonly slot?: number;
  /** The index of this worker among those of one `circlet join`. */
  readonly localRank?: number;
  readonly peerTimeoutMs?: number | undefined;
  /** Makes the worker ignore signals and end with its parent, which is one node's process of a multi-node job. */
  readonly supervised?: boolean;
  /** If its parent has assigned the worker a GPU, these are all GPUs that it has assigned. */
  readonly hostGpus?: readonly string[];
}

interface Tasks {
  /** The result is the exit code. */
  join: { options: JoinTaskOptions; result: number };
  evaluate: {
    options: Omit<EvaluateOptions, 'labels' | 'print' | 'terminal' | 'onProgress'> & LabelFlags;
    result: Evaluation;
  };
  embed: { options: EmbedFlags; result: EmbedResult };
  search: { options: SearchFlags; result: SearchResults };
  compare: { options: CompareFlags; result: Comparison };
  api: { options: ApiOptions; result: void };
  /** Keeps a model loaded, and answers each {@link ModelMessage} with a {@link ModelReply}. */
  model: { options: Omit<ResidentModelOptions, 'onBatch'>; result: void };
  /** Works like `model` for a face detector alone. */
  detector: { options: { readonly file: DetectorFile; readonly threads?: number | undefined }; result: void };
  trial: { options: TrialOptions; result: TrialResult };
  /** The result is a warning if the model gives different images the same embedding. */
  'try-model': { options: { readonly model: string }; result: string | null };
  /** Opens the sets of `--validate-on` as a run does. */
  'check-pairs': { options: { readonly recipe: Recipe }; result: void };
  'check-labels': { options: LabelCheckOptions; result: LabelCheck };
  summarise: { options: Omit<SummariseOptions, 'print'>; result: void };
  'gradient-maps': { options: Omit<GradientMapOptions, 'print'>; result: void };
}

export type TaskName = keyof Tasks;

export type TaskOptions<Name extends TaskName> = Tasks[Name]['options'] & {
  readonly device?: string | undefined;
  /** The plugin files to load first. */
  readonly plugin?: readonly string[] | undefined;
};

export type TaskResult<Name extends TaskName> = Tasks[Name]['result'];

export type TaskProgress = EmbedProgress;

export interface TaskRequest<Name extends TaskName = TaskName> {
  readonly name: Name;
  readonly options: TaskOptions<Name>;
}

export type TaskReply<Name extends TaskName = TaskName> =
  | { readonly kind: 'progress'; readonly progress: TaskProgress }
  | { readonly kind: 'result'; readonly result: TaskResult<Name> }
  | { readonly kind: 'error'; readonly error: SentError & { readonly exitCode: number } };

type SentError = Error & { readonly code: string | undefined; readonly isPassing: boolean };

/** Returns the fields of an error as a plain object, because the IPC channel would drop its code and causes. */
export function sentError(error: unknown): SentError {
  const { name, code, message, stack = message } = withSourceStack(error) as NodeJS.ErrnoException;
  return { name, code, message, stack, isPassing: isPassingFault(error) };
}

export type { ModelInfo, ThresholdChoice };

/** A call to a loaded model. Each image is a file's bytes or absolute path. Errors number them from `firstNumber`. */
export type ModelCall = { readonly images: readonly (Uint8Array | string)[] } & (
  | { readonly method: 'embed'; readonly firstNumber: number }
  | { readonly method: 'embedFaces'; readonly scope: 'main' | 'all'; readonly face?: Omit<Face, 'score'> | undefined }
  | { readonly method: 'compare'; readonly calibration: Threshold | null; readonly choice: ThresholdChoice }
);

/** A call to a face detector. */
export interface DetectorCall {
  /** The RGB image to search for faces. Its sides are multiples of 32. */
  readonly view: Pixels;
  readonly minScore: number;
}

export type ModelMessage<Call> =
  { readonly kind: 'call'; readonly id: number; readonly call: Call } | { readonly kind: 'close' };

export type ModelReply<Info> =
  | { readonly kind: 'ready'; readonly info: Info }
  | { readonly kind: 'answer'; readonly id: number; readonly result: unknown }
  | { readonly kind: 'failure'; readonly id: number; readonly error: SentError };

/** As a worker's last argument, this makes it wait for a {@link TaskRequest}. Earlier arguments only show in `ps`. */
export const AWAIT_REQUEST = '--ipc';
