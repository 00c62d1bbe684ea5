import { setMaxListeners } from 'node:events';
import { unlessAborted } from '@circlet/common/internal/waiting';
import type { Pointer } from '../c-api/declarations.ts';
import { encodeConfigProto } from '../config-proto.ts';
import { mayWorkWithoutXla, namesXlaOp } from '../cuda-compiler.ts';
import { DT, numElements } from '../dtypes.ts';
import type { Collectives, HostArray, Program, ProgramDefinition, RunOptions, TensorSpec } from '../engine.ts';
import { OperationError, RunAbandonedError, XlaError } from '../errors.ts';
import { runsOnDevice } from '../nccl/calls.ts';
import { gpusOf, type Runtime, usesOneDnn } from '../runtime.ts';
import { checked } from '../status.ts';
import { callAsync, type CallOptions } from './call.ts';
import { type NativeTensor, placeTensorAsync, uploadTensor } from './device-values.ts';
import { stringAttribute } from './graph.ts';
import { type HostQueue, hostQueue } from './host-queue.ts';
import { createCollectiveServer, type CollectiveServer } from './collective-server.ts';
import type { TracedProgram } from './traced-program.ts';

const UNLIMITED_CAPACITY = -1;
const TF_CANCELLED = 1;
const TF_RESOURCE_EXHAUSTED = 8;

/** The collective ops of a process group with one rank, which return their inputs. */
const SINGLE_RANK: Collectives = {
  allReduce: () => Promise.resolve(),
  allGather: (_op, local) => Promise.resolve(local.slice()),
  reduceScatter: (_op, all) => Promise.resolve(all.slice()),
};

/** Describes an input, for a call with zeros in its place. */
interface DummyInput {
  readonly spec: TensorSpec;
  readonly isOnDevice: boolean;
}

interface RunControls {
  /** This is aborted with the error that ends the run. */
  readonly stop: AbortSignal;
  readonly cancellation: Pointer;
  readonly fail: (error: unknown) => void;
}

/**
 * Calls a graph that is registered as a TensorFlow function. The graph runs on a thread of Node's pool, while
 * JavaScript performs its collective ops, whose tensors pass through queues.
 *
 * A run that fails or is aborted rejects at once, but TensorFlow may take long to return. So the next run first waits
 * for the previous call. Only a frozen graph, which has no state, skips that wait.
 */
export class FunctionRunner {
  readonly collectives: Program['ports'];
  readonly #runtime: Runtime;
  readonly #traced: TracedProgram;
  readonly #programName: string;
  readonly #functionName: string;
  readonly #usesXla: boolean;
  readonly #usesNccl: boolean;
  readonly #callOptions: CallOptions;
  readonly #server: CollectiveServer;
  /** A run blocks one pool thread for the graph, and one for each stream of collective ops. */
  readonly #numThreads: number;
  /** Wherever a run may be stopped, the graph passes a dummy token through this queue, which fails once cancelled. */
  readonly #cancellationQueue: HostQueue | null;
  /** This resolves when TensorFlow has returned from all calls so far. It is null when there is none. */
  #pendingCalls: Promise<void> | null = null;
  #hasRun = false;

  constructor(runtime: Runtime, definition: ProgramDefinition, traced: TracedProgram, functionName: string) {
    this.#runtime = runtime;
    this.#traced = traced;
    this.#programName = definition.name;
    this.#functionName = functionName;
    this.#usesXla = definition.xla === true;
    this.#usesNccl = definition.ports && definition.portsOnDevice != null;
    this.#callOptions = callOptionsOf(runtime, definition, traced);
    this.#server = createCollectiveServer(runtime, functionName, traced.collectives);
    this.collectives = this.#server.ops;
    this.#numThreads = 1 + new Set(this.#server.ops.map(({ lane }) => lane)).size;
    this.#cancellationQueue = traced.hasCancellationPoints
      ? hostQueue(runtime, `${functionName}/cancellation`, [DT.INT32], UNLIMITED_CAPACITY)
      : null;
  }

  /** Waits for the previous call and for free threads, and executes the graph. The caller owns the returned handles. */
  run(inputs: readonly Pointer[], options: RunOptions): Promise<Pointer[]> {
    const { api, threadBudget, blocking: cancelledAtExit } = this.#runtime;
    const cancellation = api.TFE_NewCancellationManager();
    const stop = new AbortController();
    // Each collective op in flight listens twice, and Node would warn of a leak beyond ten listeners.
    setMaxListeners(Infinity, stop.signal);
    // The first failure, of the graph or of a collective op, cancels all the others.
    const fail = (error: unknown): void => {
      if (stop.signal.aborted) return;
      stop.abort(error);
      api.TFE_CancellationManagerStartCancel(cancellation);
    };
    const abandon = (): void => fail(this.abandonedError(options.signal));
    options.signal?.addEventListener('abort', abandon, { once: true });
    cancelledAtExit.add(cancellation);

    const mayOverlap = this.#traced.isFrozen;
    const previous = this.#pendingCalls;
    const execution = (async () => {
      let releaseThreads = noop;
      try {
        if (!mayOverlap) await previous;
        if (options.isNested !== true) releaseThreads = await threadBudget.take(this.#numThreads, stop.signal);
        return await this.#execute(inputs, options, { stop: stop.signal, cancellation, fail });
      } finally {
        releaseThreads();
        options.signal?.removeEventListener('abort', abandon);
        cancelledAtExit.delete(cancellation);
        api.TFE_DeleteCancellationManager(cancellation);
      }
    })();
    this.#setPending(mayOverlap ? Promise.allSettled([previous, execution]) : execution);
    if (this.#usesNccl) {
      runsOnDevice.set(execution, { isFirst: !this.#hasRun });
      void execution.then(() => (this.#hasRun = true), noop);
      void execution.catch(noop).then(() => runsOnDevice.delete(execution));
    }
    return unlessAborted(execution, stop.signal);
  }

  /** Lets TensorFlow optimize the graph in the background, unless a pending call already does. */
  warmUp(inputs: readonly DummyInput[], variables: readonly Pointer[]): void {
    if (this.#pendingCalls === null) this.#setPending(this.#dryRun(inputs, variables));
  }

  /** Frees the function, its queues and its frozen weights as soon as TensorFlow has returned from all calls. */
  removeWhenIdle(frozenWeights: Disposable | null): void {
    const { api, context } = this.#runtime;
    const remove = (): void => {
      this.#server[Symbol.dispose]();
      this.#cancellationQueue?.[Symbol.dispose]();
      frozenWeights?.[Symbol.dispose]();
      checked(api, this.#programName, (status) => api.TFE_ContextRemoveFunction(context, this.#functionName, status));
    };
    if (this.#pendingCalls === null) remove();
    else void this.#pendingCalls.then(remove);
  }

  abandonedError(signal: AbortSignal | undefined): RunAbandonedError {
    return new RunAbandonedError(this.#programName, this.#traced.updatesVariables, { cause: signal?.reason });
  }

  /** Runs the graph and its collective ops side by side. After a failure, it empties the queues for the next call. */
  async #execute(
    inputs: readonly Pointer[],
    { collectives = SINGLE_RANK, onPort }: RunOptions,
    { stop, cancellation, fail }: RunControls,
  ): Promise<Pointer[]> {
    const graphCall = this.#call(inputs, cancellation);
    const lanes = this.#server.serve(collectives, stop, cancellation, onPort);
    void graphCall.catch(fail);
    for (const lane of lanes) {
      void lane.catch(async (error: unknown) => {
        // A graph that fails, as for lack of memory, cancels the queues. Its error is the cause, so it is reported.
        if ((error as { readonly status?: number }).status === TF_CANCELLED) await graphCall.catch(fail);
        fail(error);
      });
    }
    const [results] = await Promise.allSettled([graphCall, ...lanes]);
    if (stop.aborted) {
      if (results.status === 'fulfilled') {
        results.value.forEach((handle) => this.#runtime.api.TFE_DeleteTensorHandle(handle));
      }
      this.#server.drain();
      this.#cancellationQueue?.drain();
      throw stop.reason;
    }
    return (results as PromiseFulfilledResult<Pointer[]>).value;
  }

  /** Makes a call that is already cancelled, so TensorFlow optimizes the graph and creates kernels, but runs none. */
  async #dryRun(inputs: readonly DummyInput[], variables: readonly Pointer[]): Promise<void> {
    const { api, threadBudget } = this.#runtime;
    const dummyInputs: NativeTensor[] = [];
    const releaseThread = await threadBudget.take(1, new AbortController().signal);
    const cancellation = api.TFE_NewCancellationManager();
    api.TFE_CancellationManagerStartCancel(cancellation);
    try {
      for (const { spec, isOnDevice } of inputs) {
        dummyInputs.push(await (isOnDevice ? placeTensorAsync : uploadTensor)(this.#runtime, spec, zerosOf(spec)));
      }
      await this.#call([...dummyInputs.map(({ handle }) => handle), ...variables], cancellation);
    } finally {
      dummyInputs.forEach((tensor) => tensor[Symbol.dispose]());
      api.TFE_DeleteCancellationManager(cancellation);
      releaseThread();
    }
  }

  #call(inputs: readonly Pointer[], cancellation: Pointer): Promise<Pointer[]> {
    const args = [...inputs, ...this.#server.queues];
    if (this.#cancellationQueue !== null) args.push(this.#cancellationQueue.resource);
    const options = { ...this.#callOptions, cancellation };
    return callAsync(this.#runtime, this.#functionName, args, this.#traced.outputs.length, options).catch(
      (error: unknown) => {
        throw this.#usesXla && isXlaFailure(error) ? new XlaError(error) : error;
      },
    );
  }

  #setPending(calls: Promise<unknown>): void {
    const settled = calls.then(noop, noop).then(() => {
      if (this.#pendingCalls === settled) this.#pendingCalls = null;
    });
    this.#pendingCalls = settled;
  }
}

function callOptionsOf(runtime: Runtime, definition: ProgramDefinition, traced: TracedProgram): CallOptions {
  // With oneDNN, freezing has already folded and fused the graph. XLA optimizes its programs itself.
  const skipsGraphOptimizer = (traced.isFrozen && usesOneDnn(runtime)) || definition.xla === true;
  const configProto = encodeConfigProto(runtime.options, traced.channelsFirst, skipsGraphOptimizer);
  const isSequential = definition.sequential === true && gpusOf(runtime).length === 0;
  const attributes = isSequential ? [stringAttribute('executor_type', 'SINGLE_THREADED_EXECUTOR')] : [];
  return { configProto, attributes };
}

function isXlaFailure(error: unknown): error is OperationError {
  if (!(error instanceof OperationError) || [TF_CANCELLED, TF_RESOURCE_EXHAUSTED].includes(error.status)) return false;
  return namesXlaOp(error.reason) && mayWorkWithoutXla(error.reason);
}

function noop(): void {}

function zerosOf({ shape, dtype }: TensorSpec): HostArray {
  const length = numElements(shape);
  if (dtype === 'float32') return new Float32Array(length);
  return dtype === 'int32' ? new Int32Array(length) : new Uint8Array(length);
}
