import { createHash } from 'node:crypto';
import type { TfjsBackend } from '../backend/backend-contract.ts';
import type { Pointer } from '../c-api/declarations.ts';
import type { Collectives, HostArray, Program, ProgramDefinition, RunOptions, TensorSpec } from '../engine.ts';
import { checkedInput } from '../checked-input.ts';
import { encodeConfigProto } from '../config-proto.ts';
import { DT, numElements } from '../dtypes.ts';
import { ProgramDefinitionError, RunAbandonedError } from '../errors.ts';
import { freeze } from '../freeze/freeze.ts';
import { gpusOf, type Runtime, usesOneDnn } from '../runtime.ts';
import { checked } from '../status.ts';
import { traceForThisCpu } from '../winograd/choose-algorithm.ts';
import { addFunction } from './add-function.ts';
import { addFunctionSharingClusters } from './shared-clusters.ts';
import { callAsync } from './call.ts';
import { NativeTensor, type NativeVariable, uploadTensor } from './device-values.ts';
import { stringAttribute } from './graph.ts';
import { hostQueue } from './host-queue.ts';
import { createPortServer, unlessAborted } from './port-server.ts';
import type { TracedProgram } from './traced-program.ts';

const UNLIMITED_CAPACITY = -1;
const TF_CANCELLED = 1;

/** The collective ops of a process group with one rank, which return their inputs. */
const SINGLE_RANK: Collectives = {
  allReduce: () => Promise.resolve(),
  allGather: (_port, local) => Promise.resolve(local.slice()),
  reduceScatter: (_port, all) => Promise.resolve(all.slice()),
};

/**
 * Traces a tfjs function into a TensorFlow graph, and returns it as a `Program`: a compiled graph that can be run many
 * times. While it runs on a thread of Node's pool, JavaScript performs its collective ops, which are called ports.
 *
 * `run` uploads the inputs, `start` waits for the previous call and for free threads, and `execute` calls TensorFlow. A
 * frozen graph has its weights folded in, as by `torch.jit.freeze`. It has no state, so its runs may overlap.
 */
export function compileProgram(
  runtime: Runtime,
  tfjs: TfjsBackend,
  definition: ProgramDefinition,
  functionName: string,
): Program {
  const { api, context } = runtime;
  const traced = traceForThisCpu(runtime, tfjs, definition);
  // Equal groups of XLA ops share one compiled function, unless the graph is to be converted to NCHW. The layout
  // optimizer cannot look into a function, and would transpose all its inputs and outputs.
  const add = definition.xla === true && !traced.channelsFirst ? addFunctionSharingClusters : addFunction;
  const body = { ...traced, outputs: traced.outputs.map(({ node }) => node) };
  // Each input has its tensor here if that is folded into the graph, and undefined if every run passes it.
  const frozenHandles = Object.keys(definition.inputs).map((name) =>
    traced.isFrozen ? (definition.frozenInputs?.[name] as NativeTensor | undefined)?.handle : undefined,
  );
  const changingInputs = Object.entries(definition.inputs).filter((_, at) => frozenHandles[at] === undefined);
  const frozen = traced.isFrozen ? freeze(runtime, body, frozenHandles) : null;
  add(runtime, functionName, frozen ?? body);
  traced.graph.delete();
  frozen?.graph.delete();
  const skipsGraphOptimizer = frozen !== null && usesOneDnn(runtime);
  const configProto = encodeConfigProto(runtime.options, traced.channelsFirst, skipsGraphOptimizer);
  const isSequential = definition.sequential === true && gpusOf(runtime).length === 0;
  const attributes = isSequential ? [stringAttribute('executor_type', 'SINGLE_THREADED_EXECUTOR')] : [];
  const callOptions = { configProto, attributes };
  const server = createPortServer(runtime, functionName, traced.ports);
  // Wherever a run may be stopped, the graph passes a dummy token through this queue, which fails once cancelled.
  const cancellationQueue = traced.hasCancellationPoints
    ? hostQueue(runtime, `${functionName}/cancellation`, [DT.INT32], UNLIMITED_CAPACITY)
    : null;
  const queues = [...server.queues, ...(cancellationQueue === null ? [] : [cancellationQueue.resource])];
  // A run blocks one pool thread for the graph, and one for each stream (lane) of collective ops.
  const numPoolThreads = 1 + new Set(server.ports.map(({ lane }) => lane)).size;
  const variables =
    frozen?.weights ?? Object.values(definition.variables).map((variable) => (variable as NativeVariable).resource);
  let rejectsNewRuns = false;
  /** TensorFlow's last call, or null when idle. It may return long after an aborted `run` has rejected. */
  let pendingCall: Promise<void> | null = null;

  return {
    name: definition.name,
    ports: server.ports,
    hash: programHash(definition, traced),
    flops: traced.flops,
    peakBytes: traced.graph.peakMemory.finish(),

    async run(inputs, options = {}) {
      if (rejectsNewRuns) {
        throw new ProgramDefinitionError(definition.name, 'a run has not ended yet; await it before the next one');
      }
      if (options.signal?.aborted === true) {
        throw abandonedError(options.signal);
      }
      rejectsNewRuns = frozen === null;
      const uploads: NativeTensor[] = [];
      try {
        const values = changingInputs.map(([name, spec]) => {
          const value = checkedInput(definition, name, inputs[name], NativeTensor);
          if (value instanceof NativeTensor) {
            return value.handle;
          }
          const upload = uploadTensor(runtime, spec, value);
          uploads.push(upload);
          return upload.handle;
        });
        const results = await start([...values, ...variables, ...queues], options);
        return Object.fromEntries(
          traced.outputs.map(({ name, spec }, index) => [
            name,
            new NativeTensor(runtime, spec, results[index] as Pointer),
          ]),
        );
      } finally {
        rejectsNewRuns = false;
        for (const upload of uploads) {
          upload[Symbol.dispose]();
        }
      }
    },

    prepare() {
      // A call that is under way already optimizes the graph.
      if (pendingCall === null) delayNextRunUntil(instantiate());
    },

    [Symbol.dispose]() {
      const remove = (): void => {
        server[Symbol.dispose]();
        cancellationQueue?.[Symbol.dispose]();
        frozen?.[Symbol.dispose]();
        checked(api, definition.name, (status) => api.TFE_ContextRemoveFunction(context, functionName, status));
      };
      if (pendingCall === null) {
        remove();
      } else {
        void pendingCall.then(remove);
      }
    },
  };

  /** Makes a call that is already cancelled, so TensorFlow optimizes the graph and creates kernels, but runs none. */
  async function instantiate(): Promise<void> {
    const dummyInputs = changingInputs.map(([, spec]) => uploadTensor(runtime, spec, zerosOf(spec)));
    const release = await runtime.threadBudget.take(1, new AbortController().signal);
    const cancellation = api.TFE_NewCancellationManager();
    api.TFE_CancellationManagerStartCancel(cancellation);
    try {
      const inputs = [...dummyInputs.map(({ handle }) => handle), ...variables, ...queues];
      await callAsync(runtime, functionName, inputs, traced.outputs.length, { ...callOptions, cancellation });
    } finally {
      dummyInputs.forEach((tensor) => tensor[Symbol.dispose]());
      api.TFE_DeleteCancellationManager(cancellation);
      release();
    }
  }

  function abandonedError(signal: AbortSignal | undefined): RunAbandonedError {
    return new RunAbandonedError(definition.name, traced.updatesVariables, { cause: signal?.reason });
  }

  /** Executes the graph. It rejects at once on failure or abort; only the next run waits until TensorFlow returns. */
  function start(inputs: readonly Pointer[], options: RunOptions): Promise<Pointer[]> {
    const cancellation = api.TFE_NewCancellationManager();
    const stop = new AbortController();
    // The first failure, of the graph or of a collective op, cancels all the others.
    const fail = (error: unknown): void => {
      if (!stop.signal.aborted) {
        stop.abort(error);
        api.TFE_CancellationManagerStartCancel(cancellation);
      }
    };
    const abandon = (): void => fail(abandonedError(options.signal));
    options.signal?.addEventListener('abort', abandon, { once: true });
    runtime.blocking.add(cancellation);
    const previous = pendingCall;
    const ended = (async () => {
      let release = (): void => undefined;
      try {
        if (frozen === null) await previous;
        release = await runtime.threadBudget.take(numPoolThreads, stop.signal);
        return await execute(inputs, options, { stop: stop.signal, cancellation, fail });
      } finally {
        release();
        options.signal?.removeEventListener('abort', abandon);
        runtime.blocking.delete(cancellation);
        api.TFE_DeleteCancellationManager(cancellation);
      }
    })();
    // The runs of a frozen graph may overlap, and its removal waits for all of them.
    delayNextRunUntil(frozen === null ? ended : Promise.allSettled([previous, ended]));
    return unlessAborted(ended, stop.signal);
  }

  /** Makes the next run wait until this call has succeeded or failed. */
  function delayNextRunUntil(call: Promise<unknown>): void {
    const ended = call.then(noop, noop).then(() => {
      if (pendingCall === ended) {
        pendingCall = null;
      }
    });
    pendingCall = ended;
  }

  async function execute(
    inputs: readonly Pointer[],
    { collectives = SINGLE_RANK, onPort }: RunOptions,
    { stop, cancellation, fail }: RunControls,
  ): Promise<Pointer[]> {
    const graphCall = callAsync(runtime, functionName, inputs, traced.outputs.length, { ...callOptions, cancellation });
    const lanes = server.serve(collectives, stop, cancellation, onPort);
    void graphCall.catch(fail);
    for (const lane of lanes) {
      void lane.catch(async (error: unknown) => {
        // An op that fails, for example for lack of memory, cancels the queues. Its error is the cause, so it goes first.
        if ((error as { readonly status?: number }).status === TF_CANCELLED) await graphCall.catch(fail);
        fail(error);
      });
    }
    const [results] = await Promise.allSettled([graphCall, ...lanes]);
    if (stop.aborted) {
      if (results.status === 'fulfilled') {
        results.value.forEach((handle) => api.TFE_DeleteTensorHandle(handle));
      }
      server.drain();
      cancellationQueue?.drain();
      throw stop.reason;
    }
    return (results as PromiseFulfilledResult<Pointer[]>).value;
  }
}

interface RunControls {
  /** This is aborted with the error that ends the run. */
  readonly stop: AbortSignal;
  readonly cancellation: Pointer;
  readonly fail: (error: unknown) => void;
}

function noop(): void {}

function zerosOf({ shape, dtype }: TensorSpec): HostArray {
  const length = numElements(shape);
  if (dtype === 'float32') return new Float32Array(length);
  return dtype === 'int32' ? new Int32Array(length) : new Uint8Array(length);
}

/** Hashes the graph's structure. Ranks compare the hash to check that they have compiled the same graph. */
function programHash(definition: ProgramDefinition, traced: TracedProgram): string {
  const signature = {
    precision: definition.precision,
    inputs: definition.inputs,
    variables: Object.entries(definition.variables).map(([name, { spec }]) => [name, spec]),
    outputs: traced.outputs.map(({ name, spec }) => [name, spec]),
    // An all-gather's local length differs between ranks, but the list of all ranks' counts does not.
    ports: traced.ports.map(({ name, kind, lane, lengths, counts }) => [name, kind, lane, counts ?? lengths]),
    body: traced.hash,
  };
  return createHash('sha256').update(JSON.stringify(signature)).digest('hex');
}
