import { addAbortListener, once } from 'node:events';
import type { Socket } from 'node:net';
import { isNativeFault } from '@circlet/common';
import { OWN_GROUP } from '@circlet/common/system';
import type { DetectorCall, ModelCall, ModelInfo, ModelReply, TaskOptions, TaskReply } from '@circlet/worker/tasks';
import { ModelCrashedError } from '../../errors.ts';
import { howItEnded, startWorker, TaskError, watchStderr } from './worker-program.ts';

interface Protocols {
  model: { info: ModelInfo; call: ModelCall };
  detector: { info: null; call: DetectorCall };
}

/** A child process with a model or a face detector. It keeps its parent alive only during `call` and `close`. */
export interface ModelProcess<Name extends keyof Protocols = 'model'> {
  readonly info: Protocols[Name]['info'];
  readonly hasEnded: boolean;
  /** @throws TaskError, or ModelCrashedError if the process ends first */
  call(call: Protocols[Name]['call']): Promise<unknown>;
  close(): Promise<void>;
}

/** A process that has not ended this long after `close` is killed. */
const CLOSE_MS = 5_000;

/** Starts a worker process and waits for its model. @throws TaskError, ModelCrashedError, or the signal's reason */
export async function startModelProcess<Name extends keyof Protocols>(
  name: Name,
  options: TaskOptions<Name>,
  signal?: AbortSignal,
): Promise<ModelProcess<Name>> {
  signal?.throwIfAborted();
  // In a process group of its own it does not get the terminal's Ctrl-C. It ends when the IPC channel closes.
  const child = startWorker(name, options, {
    stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
    serialization: 'advanced',
    ...OWN_GROUP,
  });
  // The worker prints warnings for the user on standard error, such as how it reads the values of a float image.
  const output = watchStderr(child, (text) => process.emitWarning(text, 'CircletWarning'));
  const pending = new Map<number, { resolve(result: unknown): void; reject(error: Error): void }>();
  let nextId = 0;
  let failure: Error | undefined;
  let hasEnded = false;
  const keepAlive = (isAwaited: boolean): void => {
    for (const handle of [child, child.channel, child.stderr as Socket | null]) handle?.[isAwaited ? 'ref' : 'unref']();
  };
  // This promise resolves when the process has ended, to the error with which all calls then reject.
  const ended = once(child, 'close')
    .then(
      () => howItEnded(child, output),
      (error: Error) => `could not be started: ${error.message}`,
    )
    .then((how) => {
      hasEnded = true;
      failure ??= new ModelCrashedError(how);
      // `loadModel` retries the call in a new process, so this warning may be the only sign of the crash.
      if (child.crash !== null && isNativeFault(child.crash)) process.emitWarning(failure.message, 'CircletWarning');
      for (const { reject } of pending.values()) reject(failure);
      return failure;
    });

  const ready = new Promise<Protocols[Name]['info']>((resolve, reject) => {
    void ended.then(reject);
    child.on('message', (reply: ModelReply<Protocols[Name]['info']> | TaskReply) => {
      // `ready` and `error` concern the whole process, while `answer` and `failure` settle one call.
      if (reply.kind === 'ready') resolve(reply.info);
      if (reply.kind === 'error') failure = Object.assign(new TaskError(), reply.error);
      if (reply.kind !== 'answer' && reply.kind !== 'failure') return;
      const caller = pending.get(reply.id);
      pending.delete(reply.id);
      if (pending.size === 0) keepAlive(false);
      if (reply.kind === 'answer') caller?.resolve(reply.result);
      else caller?.reject(Object.assign(new TaskError(), reply.error));
    });
  });
  using _abort = signal && addAbortListener(signal, () => child.kill('SIGKILL'));
  const info = await ready.finally(() => signal?.throwIfAborted());
  keepAlive(false);
  return {
    info,
    get hasEnded() {
      return hasEnded;
    },
    call: (call) =>
      new Promise((resolve, reject) => {
        if (hasEnded) return reject(failure as Error);
        const id = nextId++;
        // Sending fails only if the process has ended, which `ended` reports.
        child.send({ kind: 'call', id, call }, () => undefined);
        pending.set(id, { resolve, reject });
        keepAlive(true);
      }),
    async close() {
      keepAlive(true);
      child.send({ kind: 'close' }, () => undefined);
      const timer = setTimeout(() => child.kill('SIGKILL'), CLOSE_MS);
      await ended;
      clearTimeout(timer);
    },
  };
}
