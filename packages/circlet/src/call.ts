/** The options that every function of the library has. */
export interface CallOptions {
  /** The device to compute on. The default, `auto`, is a GPU when one is visible. */
  readonly device?: 'auto' | 'cpu' | 'gpu';
  /** The number of CPU threads of each process. */
  readonly threads?: number;
  /** Plugin files that define backbones, losses, data sets or transforms. */
  readonly plugins?: readonly string[];
  /** Further flags of the command of the same job, as they would be typed: `['--metrics-port=9100']`. */
  readonly flags?: readonly string[];
  /** Stops the work. */
  readonly signal?: AbortSignal;
}

type Listener = (event: string, fields: object) => void;

/**
 * Runs a command of `circlet` in this process, and returns the fields of its last event with the given name.
 *
 * An error in the listener must not unwind through the coordinator, so it stops the command and is thrown afterwards.
 */
export async function call<Result>(
  command: string,
  { signal, plugins, flags = [], ...options }: CallOptions & Readonly<Record<string, unknown>>,
  resultEvent: string,
  listener: Listener,
): Promise<Result> {
  // Plugin files import this package in every process, and need none of the coordinator's libraries.
  const { callCommand } = await import('@circlet/coordinator');
  const failure = new AbortController();
  let result: object | undefined;
  const emit: Listener = (event, fields) => {
    if (event === resultEvent) result = fields;
    try {
      if (!failure.signal.aborted) listener(event, fields);
    } catch (error) {
      failure.abort(error);
    }
  };
  const stop = AbortSignal.any(signal === undefined ? [failure.signal] : [signal, failure.signal]);
  await callCommand(command, { ...options, plugin: plugins }, flags, {
    signal: stop,
    emit,
    handlesSignals: signal === undefined,
  });
  failure.signal.throwIfAborted();
  if (result === undefined)
    throw signal?.reason ?? new DOMException(`${command} was stopped before it had a result.`, 'AbortError');
  return result as Result;
}
