import { isInstance } from '@circlet/common/internal/realms';
import { registerMissingGradients } from '@circlet/ops';
import * as tf from '@tensorflow/tfjs-core';
import type { ActiveProgram, TfjsBackend } from '../backend/backend-contract.ts';
import type { Pointer } from '../c-api/declarations.ts';
import { DT, dtypeOf } from '../dtypes.ts';
import type { ElementType, ProgramDefinition, ProgramScope, TensorSpec } from '../engine.ts';
import { ProgramDefinitionError } from '../errors.ts';
import { gpusOf, type Runtime } from '../runtime.ts';
import { orderBuckets } from './bucket-order.ts';
import type { Graph, GraphNode } from './graph.ts';
import { guarded, type TracePosition, tracePosition } from './guards.ts';
import { CollectiveGraph, type CollectiveNode, startOrder } from './collective-graph.ts';
import { type TileableConvolution, Trace, type TraceCallbacks } from './trace.ts';
import { VariableAccess } from './variable-access.ts';

/** A program is the graph of a traced function, as from `torch.compile`. */
export interface TracedProgram {
  readonly graph: Graph;
  /**
   * The function's placeholders, in this order: the inputs, the variables, two queues for each collective op,
   * and the token queue of the cancellation points, if there are any.
   */
  readonly inputs: readonly GraphNode[];
  readonly collectives: readonly CollectiveNode[];
  /** Whether the graph has cancellation points: ops that pass a dummy token through a queue, to allow an abort. */
  readonly hasCancellationPoints: boolean;
  readonly updatesVariables: boolean;
  /** Whether `freeze` will fold constant weights into the graph, as `torch.jit.freeze` does. */
  readonly isFrozen: boolean;
  /** Whether TensorFlow's layout optimizer should convert the graph from NHWC to NCHW. */
  readonly channelsFirst: boolean;
  readonly outputs: readonly { readonly name: string; readonly spec: TensorSpec; readonly node: GraphNode }[];
  /** The ops that must run for their side effects, such as variable updates. */
  readonly effects: readonly Pointer[];
  readonly flops: number;
  /** A hash of the graph's ops. Ranks compare it to check that they have traced the same graph. */
  readonly hash: string;
  /** The 3×3 convolutions that Winograd's algorithm can compute, by their size. */
  readonly tileableConvolutions: ReadonlyMap<string, TileableConvolution>;
  /** The position of each of `collectives` in the order of creation. */
  readonly collectiveOrder: readonly number[];
}

/** The settings for tracing a function again, with direct convolutions where those are faster than Winograd ones. */
export interface Retrace {
  readonly directConvolutions: ReadonlySet<string>;
  /**
   * The first trace, which used Winograd's algorithm throughout. Its hash and its order of collective ops are reused, so that
   * they stay equal on workers that choose different convolution algorithms. That order cannot deadlock, because a
   * direct convolution has fewer dependencies than the Winograd one that it replaces.
   */
  readonly first?: Pick<TracedProgram, 'hash' | 'collectiveOrder'>;
}

/**
 * Builds a graph by running the definition's function once on symbolic tensors.
 *
 * @throws ProgramDefinitionError when the body is asynchronous, returns non-tensors, or updates unknown variables
 * @throws TraceValueError or another of the Trace…Errors when the body cannot be traced
 */
export function traceProgram(
  runtime: Runtime,
  tfjs: TfjsBackend,
  definition: ProgramDefinition,
  { directConvolutions, first: firstTrace }: Retrace = { directConvolutions: new Set() },
): TracedProgram {
  // This repeats for each trace, because importing a plugin's own copy of tfjs-layers restores tfjs's gradients.
  registerMissingGradients();
  const codeLocation = tracePosition();
  const trace = newTrace(runtime, tfjs, definition, directConvolutions, codeLocation);
  const collectiveGraph = new CollectiveGraph(trace.graph, definition.worldSize, definition.portsOnDevice);
  const activeProgram = definition.ports ? { trace, collectives: collectiveGraph } : { trace };
  return whileTracing(tfjs, activeProgram, () => {
    const { scope, placeholders, variableAccess, names } = symbolicArguments(trace, tfjs, definition);
    // `guarded` throws on what a graph cannot replay, such as Math.random. Its errors cite `codeLocation` and `names`.
    const returned = guarded(codeLocation, names, () =>
      tf.tidy(() => assertTensors(definition, definition.body(scope))),
    );
    // The body tried to read a symbolic tensor's values. An asynchronous read could not throw inside the body.
    if (trace.refusedRead !== undefined) throw trace.refusedRead;
    const outputs = outputsOf(trace, tfjs, returned);
    const updates = variableAccess.finish();
    const collectiveOrder = firstTrace?.collectiveOrder ?? collectiveStartOrder(trace, collectiveGraph, definition);
    const collectives = collectiveOrder.map((index) => collectiveGraph.ops[index] as CollectiveNode);
    if (gpusOf(runtime).length > 0 && definition.ports && !trace.xla) orderBuckets(trace.graph, collectives);
    const hash = firstTrace?.hash ?? trace.hash();
    const collectiveQueues = collectives.flatMap((op) => [op.outbound, op.inbound]);
    const { queue, last: lastCancellationOps } = trace.cancellation;
    const cancellationQueues = queue === null ? [] : [queue];
    return {
      graph: trace.graph,
      inputs: [...placeholders, ...collectiveQueues, ...cancellationQueues],
      collectives,
      hasCancellationPoints: queue !== null,
      isFrozen: trace.isFrozen,
      updatesVariables: updates.length > 0,
      channelsFirst: gpusOf(runtime).length > 0 && prefersChannelsFirst(trace),
      outputs,
      flops: trace.flops,
      effects: [
        ...updates,
        ...collectives.flatMap((op) => [op.enqueue, op.dequeue]),
        ...(collectiveGraph.onDevice?.effects ?? []),
        ...lastCancellationOps,
      ],
      hash,
      tileableConvolutions: trace.tileableConvolutions,
      collectiveOrder,
    };
  });
}

function newTrace(
  runtime: Runtime,
  tfjs: TfjsBackend,
  definition: ProgramDefinition,
  directConvolutions: ReadonlySet<string>,
  codeLocation: TracePosition,
): Trace {
  const isOnCpu = gpusOf(runtime).length === 0;
  return new Trace(
    runtime.api,
    {
      precision: definition.precision,
      // A GPU queues the whole step long before it computes it, so cancellation points would only cost time there.
      // They would also cut XLA's programs into pieces.
      cancellable: (definition.cancellable ?? true) && isOnCpu && definition.xla !== true,
      emulatesBf16: runtime.emulatesBf16,
      isOnCpu,
      xla: definition.xla ?? false,
      directConvolutions,
      ordersBuckets: definition.ports && !isOnCpu,
      isFrozen: definition.frozenInputs !== undefined && definition.precision === 'fp32' && isOnCpu,
    },
    { where: () => codeLocation.where(), readEager: (id) => readEager(runtime, tfjs, id) },
  );
}

/** Runs `body` with its tfjs ops recorded in the program's graph, which is deleted if `body` throws. */
function whileTracing<T>(tfjs: TfjsBackend, program: ActiveProgram, body: () => T): T {
  // This is undefined until a backend has been used, and null once the active one has been removed.
  const previousBackend = tf.getBackend() as string | null | undefined;
  // tfjs tracks symbolic tensors too. This scope disposes them, even if the body throws.
  tf.engine().startScope('trace');
  try {
    // This is synchronous, because the backend is already initialized.
    void tf.setBackend('tensorflow');
    return tfjs.tracing(program, body);
  } catch (error) {
    program.trace.graph.delete();
    throw error;
  } finally {
    tf.engine().endScope();
    if (previousBackend != null) void tf.setBackend(previousBackend);
  }
}

/** Adds a placeholder for each input and variable. `scope`, the body's argument, offers them as symbolic tensors. */
function symbolicArguments(
  trace: Trace,
  tfjs: TfjsBackend,
  definition: ProgramDefinition,
): { scope: ProgramScope; placeholders: GraphNode[]; variableAccess: VariableAccess; names: Map<number, string> } {
  const { graph } = trace;
  const symbolic = (node: GraphNode) => tfjs.backend.createOutputTensor(trace.register(node));
  const placeholders: GraphNode[] = [];
  const inputs: Record<string, tf.Tensor> = {};
  for (const [name, spec] of Object.entries(definition.inputs)) {
    const placeholder = graph.placeholder(name, spec.shape, dtypeOf(spec.dtype));
    placeholders.push(placeholder);
    inputs[name] = symbolic(spec.dtype === 'uint8' ? graph.cast(placeholder, DT.FLOAT) : placeholder);
  }
  const variableAccess = new VariableAccess(trace, tfjs.backend, definition);
  placeholders.push(...variableAccess.resources.values());
  const variables = Object.fromEntries([...variableAccess.values].map(([name, node]) => [name, symbolic(node)]));
  const scope: ProgramScope = {
    inputs,
    variables: variableAccess.trackReads(variables),
    rowsOf: (variable, rows) => symbolic(variableAccess.rowsOf(variable, rows)),
    assign: (variable, value) => variableAccess.assign(variable, value),
    assignRows: (variable, rows, value) => variableAccess.assignRows(variable, rows, value),
    applyMomentum: (update) => variableAccess.applyMomentum(update),
    applyAdam: (update) => variableAccess.applyAdam(update),
  };
  const names = new Map([...Object.entries(variables), ...Object.entries(inputs)].map(([name, { id }]) => [id, name]));
  return { scope, placeholders, variableAccess, names };
}

/** Finds the graph node of each returned tensor, and casts 16-bit ones to float32. */
function outputsOf(trace: Trace, tfjs: TfjsBackend, returned: Record<string, tf.Tensor>): TracedProgram['outputs'] {
  return Object.entries(returned).map(([name, tensor]) => {
    const [id] = tfjs.backend.getInputTensorIds([tensor]);
    const node = trace.float32(id as number);
    return { name, node, spec: { shape: tensor.shape, dtype: tensor.dtype as ElementType } };
  });
}

/**
 * Returns the indices of the collective ops in the order in which they start, which is normally by depth in the graph.
 * XLA's segments add dependencies that depths miss, but only on earlier ops, so the order of creation is safe then.
 */
function collectiveStartOrder(
  trace: Trace,
  { ops }: CollectiveGraph,
  { portsInTraceOrder = false }: ProgramDefinition,
): number[] {
  const sorted = trace.xla || portsInTraceOrder ? ops : startOrder(ops);
  return sorted.map((op) => ops.indexOf(op));
}

/**
 * Graphs are traced in NHWC, which suits 16-bit convolutions on a GPU. Float32 graphs prefer NCHW, because each
 * convolution and batch norm would otherwise transpose its input and its output. XLA chooses its layouts itself.
 */
function prefersChannelsFirst({ convolutionTypes, xla }: Trace): boolean {
  return convolutionTypes.size === 1 && convolutionTypes.has(DT.FLOAT) && !xla;
}

function assertTensors(definition: ProgramDefinition, returned: unknown): Record<string, tf.Tensor> {
  if (isInstance(returned, Promise)) {
    // The promise's own error would only be a consequence of the one below.
    returned.catch(() => undefined);
    throw new ProgramDefinitionError(
      definition.name,
      'expected a synchronous body, got a promise; move what is awaited out of it',
    );
  }
  const outputs = returned as Record<string, unknown>;
  for (const [name, value] of Object.entries(outputs)) {
    if (!(value instanceof tf.Tensor)) {
      throw new ProgramDefinitionError(definition.name, `expected a tensor as output '${name}', got ${typeof value}`);
    }
  }
  return outputs as Record<string, tf.Tensor>;
}

/** Returns the value of an eager tensor that a traced function has captured. */
export function readEager(runtime: Runtime, tfjs: TfjsBackend, id: number): ReturnType<TraceCallbacks['readEager']> {
  return {
    shape: tfjs.eager.describe(id).shape,
    dtype: runtime.api.TFE_TensorHandleDataType(tfjs.eager.handle(id)),
    values: tfjs.eager.tensorDataSync(id) as Float32Array,
  };
}
