import type * as Core from '@circlet/coordinator';

/** The options that every function of the library has. */
export interface CallOptions {
  /** The device to compute on. The default, `auto`, is a GPU when one is visible. */
  readonly device?: 'auto' | 'cpu' | 'gpu';
  /** The number of CPU threads of each process. */
  readonly threads?: number;
  /** Plugin files that define backbones, losses, data sets or transforms. */
  readonly plugins?: readonly string[];
  /** Further flags of the corresponding command, as they would be typed: `['--metrics-port=9100']`. */
  readonly flags?: readonly string[];
  /** Stops the work. */
  readonly signal?: AbortSignal;
}

/** How many images have been embedded. */
export interface ImageProgress {
  readonly numDone: number;
  readonly numImages: number;
  /** The number of corrupt images that were skipped. */
  readonly numBroken: number;
}

/** Rejects under Bun, Deno and an old Node, before anything large is loaded. */
export async function assertNode(): Promise<void> {
  (await import('@circlet/common/internal')).assertNode('Training or running a model');
}

/** Plugin files import this package in every process, so the coordinator's libraries are loaded only when a function needs them. */
export async function loadCore(): Promise<typeof Core> {
  await assertNode();
  return import('@circlet/coordinator');
}

/** Checks a call's options against the flags of its command, and returns them with their defaults. */
export async function optionsOf<Options>(
  command: string,
  { signal, plugins, flags, ...options }: CallOptions,
): Promise<Options> {
  signal?.throwIfAborted();
  return (await loadCore()).resolveOptions(command, { ...options, plugin: plugins }, flags);
}

/**
 * Runs an operation with the user's signal and listener. An error in the listener must not unwind through the operation, so it stops
 * the operation and is thrown afterwards.
 */
export async function withListener<Args extends unknown[], Result>(
  signal: AbortSignal | undefined,
  listener: ((...args: Args) => void) | undefined,
  operation: (signal: AbortSignal, listener: (...args: Args) => void) => Promise<Result>,
): Promise<Result> {
  const failure = new AbortController();
  const stop = AbortSignal.any(signal === undefined ? [failure.signal] : [signal, failure.signal]);
  const result = await operation(stop, (...args) => {
    try {
      if (!failure.signal.aborted) listener?.(...args);
    } catch (error) {
      failure.abort(error);
    }
  });
  failure.signal.throwIfAborted();
  return result;
}

/** Runs an operation on a model, and adds the lines that it printed to its result. */
export function withNotes<Result>(
  signal: AbortSignal | undefined,
  listener: ((progress: ImageProgress) => void) | undefined,
  operation: (context: Core.TaskContext) => Promise<Result>,
): Promise<Result & { readonly notes: string[] }> {
  const notes: string[] = [];
  return withListener(signal, listener, async (signal, onProgress) => ({
    ...(await operation({ signal, onProgress, onLine: (text) => notes.push(text) })),
    notes,
  }));
}
