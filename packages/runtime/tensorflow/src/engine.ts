import type { Tensor, Tensor1D } from '@tensorflow/tfjs-core';

/**
 * An engine holds variables on a device, and turns tfjs functions into compiled graphs, which are called programs here.
 * tensorflow-engine.ts compiles them with TensorFlow. eager-engine.ts runs them op by op on any tfjs backend, as the
 * reference in tests. A run is one call of a program, not a training run.
 */

export type ElementType = 'float32' | 'int32' | 'uint8' | 'bool';
export type HostArray = Float32Array | Int32Array | Uint8Array;

/** The static shape and element type of an input, an output or a variable. */
export interface TensorSpec {
  readonly shape: readonly number[];
  readonly dtype: ElementType;
}

/** A tensor that stays on the device between runs. The caller owns a program's outputs, and must dispose them. */
export interface DeviceTensor extends Disposable {
  readonly spec: TensorSpec;
  /** Copies the value to the host without blocking the event loop. */
  read(): Promise<HostArray>;
}

/**
 * The values of a large float32 tensor in host memory. They are copied in and out in pieces, so no JavaScript array is as
 * large, and disposal frees them at once. `begin` is an index in row-major order.
 */
export interface HostBuffer extends Disposable {
  readonly spec: TensorSpec;
  read(begin: number, into: Float32Array): void;
  write(begin: number, values: Float32Array): void;
}

/** State on the device, such as a weight. Only `write` or a program's `assign`, `applyMomentum`, … change it. */
export interface Variable extends Disposable {
  readonly name: string;
  readonly spec: TensorSpec;
  /** Returns the current value. Later updates do not change it, because TensorFlow copies on write. */
  snapshot(): DeviceTensor;
  /** Copies the value to the host, and blocks the event loop until then. */
  readSync(): HostArray;
  /** A CPU uses the memory of a host buffer without copying it, so dispose of the buffer afterwards. */
  write(value: HostArray | HostBuffer): void;
}

/** The precision of convolutions and matrix products. fp16 ends at 65,504, so its gradients need loss scaling. */
export type Precision = 'fp32' | 'bf16' | 'fp16';

/** The argument of a program's function. Its tensors are ordinary tfjs tensors, and uint8 inputs arrive as float32. */
export interface ProgramScope {
  readonly inputs: Readonly<Record<string, Tensor>>;
  /** The variables' values at the start of the run. */
  readonly variables: Readonly<Record<string, Tensor>>;
  /** Replaces a variable's value when the run succeeds. `variables` keeps showing the old value. */
  assign(variable: string, value: Tensor): void;
  /** Reads K rows (int32 indices along axis 0) of a variable as they were at the run's start, touching no others. */
  rowsOf(variable: string, rows_K: Tensor1D): Tensor;
  /** Replaces rows of a variable in place. `rows_K` holds int32 indices, each at most once. */
  assignRows(variable: string, rows_K: Tensor1D, value: Tensor): void;
  /** Takes a step of PyTorch's undampened SGD in place: a ← µ·a + g, then w −= lr·a, or lr·(g + µ·a) with Nesterov. */
  applyMomentum(update: MomentumUpdate): void;
  /** Takes one step of PyTorch's Adam in place: w ← w − lr·m̂ / (√v̂ + ε), with the bias corrections for `step`. */
  applyAdam(update: AdamUpdate): void;
}

export interface MomentumUpdate {
  readonly variable: string;
  readonly accumulator: string;
  readonly gradient: Tensor;
  /** This and `momentum` are scalar tensors, so that a schedule needs no new graph. */
  readonly learningRate: Tensor;
  readonly momentum: Tensor;
  readonly nesterov: boolean;
}

export interface AdamUpdate {
  readonly variable: string;
  readonly firstMoment: string;
  readonly secondMoment: string;
  readonly gradient: Tensor;
  readonly learningRate: Tensor;
  /** The number of this step as a float32 scalar, starting at 1. */
  readonly step: Tensor;
  readonly beta1: number;
  readonly beta2: number;
  readonly epsilon: number;
  /** AdamW's decoupled decay: first w ← w − lr·weightDecay·w. Default: 0. */
  readonly weightDecay?: number;
}

/** A tfjs function with the shapes of its inputs and the variables that it uses. `Engine.compile` turns it into a graph. */
export interface ProgramDefinition {
  /** The name must be unique among the engine's live programs. */
  readonly name: string;
  readonly inputs: Readonly<Record<string, TensorSpec>>;
  /** The variables that `body` may read or update, by the names that it uses. */
  readonly variables: Readonly<Record<string, Variable>>;
  readonly precision: Precision;
  /** Whether `allReduce` and `allGather` of `@circlet/ops` reach other ranks. If not, they return their inputs. */
  readonly ports: boolean;
  /** If this is set, NCCL performs those ops, in the {@link DeviceGroup} that the process is in. It needs `xla`. */
  readonly portsOnDevice?: DeviceLayout | null;
  /** The number of ranks that SyncBatchNorm spans in a graph with `ports`. Default: 1. */
  readonly worldSize?: number;
  /**
   * Whether the collective ops start in the order in which they were traced, and not by their depth in the graph. All ranks
   * must set this if their batch sizes differ, because the depths then may too. Default: false.
   */
  readonly portsInTraceOrder?: boolean;
  /**
   * Whether an abandoned run stops early. Default: true. Short programs set it to false, because the checks for
   * cancellation keep TensorFlow from fusing convolutions and matrix products with the ops that follow them.
   */
  readonly cancellable?: boolean;
  /**
   * Whether a CPU runs the ops one after the other, with intra-op but no inter-op parallelism. That saves the
   * scheduler's time in a graph of many small ops. It needs `ports` and `cancellable` to be false. Default: false.
   */
  readonly sequential?: boolean;
  /**
   * Freezes the graph, like `torch.jit.freeze`, with these inputs (such as weights) as constants. Even for `{}`,
   * a CPU folds constants and packs filters once, which takes up to two more copies of them. It needs `sequential` and no
   * `variables`, and has an effect only in fp32. The runs of such a graph may overlap.
   */
  readonly frozenInputs?: Readonly<Record<string, DeviceTensor>> | undefined;
  /** Whether XLA compiles the graph, like `torch.compile`. A collective op, or one that XLA lacks, is a graph break. Default: false. */
  readonly xla?: boolean;
  /** These variables are cast to the 16-bit type as one vector, which takes two launches on a GPU instead of one for each. */
  readonly castTogether?: readonly string[];
  /**
   * Lists the tensors (parts) that each flat variable packs, like FSDP's `FlatParameter`. The body can read a part by
   * its name like a variable, and `castTogether` may name it. A part that the body does not use has the name null. Only
   * the whole vector can be updated.
   */
  readonly parts?: Readonly<
    Record<string, readonly { readonly name: string | null; readonly shape: readonly number[] }[]>
  >;
  /**
   * An ordinary synchronous tfjs function that returns the named outputs. A compiling engine runs it once or twice on
   * symbolic tensors. Reading a value, drawing random numbers in JavaScript or using `tf.train` in it is an error that
   * names the op.
   */
  readonly body: (scope: ProgramScope) => Readonly<Record<string, Tensor>>;
}

/** A port is a collective op in a compiled graph. Its tensors leave the running graph, and the results return. */
export interface Port {
  readonly name: string;
  readonly kind: 'allReduce' | 'allGather' | 'reduceScatter';
  /** An all-reduce sums, unless this says otherwise. */
  readonly operation?: 'max';
  /** The stream on which it travels. An `urgent` op never waits behind the gradient buckets in `bulk`. */
  readonly lane: 'bulk' | 'urgent';
  /** Its position in the order in which all ranks start their collective ops. */
  readonly index: number;
  /** The total number of values that this rank contributes. */
  readonly numElements: number;
  /** Whether each float32 word of an all-reduce's buffers holds two bfloat16 values. Default: false. */
  readonly bf16Pairs?: boolean;
  /** Whether an all-reduce's buffer is this rank's share of its node's sum, which only the other nodes add to. Default: false. */
  readonly acrossHosts?: boolean;
  /** The number of elements that each rank contributes to an all-gather or receives from a reduce-scatter, in rank order. */
  readonly counts?: readonly number[];
}

/**
 * Performs a program's collective ops. `packages/training` implements it with a process group. The ops of a lane are
 * called in order, and on `bulk` before the earlier ones have ended.
 */
export interface Collectives {
  /**
   * Sums the buffers over all ranks, in place. Their number and lengths are the same on all ranks. The engine takes
   * them back when the promise resolves.
   */
  allReduce(port: Port, buffers: readonly Float32Array[], signal: AbortSignal): Promise<void>;
  /** Concatenates the values of all ranks in rank order. Filling and returning `out` saves a copy, but nothing may keep it. */
  allGather(port: Port, local: Float32Array, signal: AbortSignal, out?: Float32Array): Promise<Float32Array>;
  /** Returns this rank's segment of the sum over all ranks. Only a graph with such an op needs it. */
  reduceScatter?(port: Port, all: Float32Array, signal: AbortSignal): Promise<Float32Array>;
}

/** All that a graph must know of NCCL's groups. It is the same on all ranks. */
export interface DeviceLayout {
  /** On several nodes, a bucket is cut into this many shares, one for each rank of the smallest node. On one node it is null. */
  readonly numShares: number | null;
}

/** The GPUs of a node, which exchange their tensors directly. Disposal aborts the ops that are under way. */
export interface DeviceGroup extends AsyncDisposable {
  readonly layout: DeviceLayout;
  /** Returns why the group has failed, or null. Ask after reading a result, because a failed op leaves garbage. */
  failure(): string | null;
}

/** The timing of one collective op, on the clock of `performance.now()`. */
export interface PortTimes {
  readonly port: Port;
  /** The time at which the op's input was computed and left the graph. */
  readonly leftMs: number;
  /** When communication began, which is later if an earlier op was still under way. */
  readonly beginMs: number;
  readonly endMs: number;
}

export interface RunOptions {
  readonly collectives?: Collectives;
  /** Called for each collective op once its result is back in the graph. */
  readonly onPort?: (times: PortTimes) => void;
  /**
   * Abandons the run, which then rejects within milliseconds. The engine and its programs stay usable, and no variable
   * changes unless this program updates variables.
   */
  readonly signal?: AbortSignal;
  /**
   * Whether a collective op of another run waits for this one, which must be short. It then does not queue for the pool
   * threads that the other run may hold. Default: false.
   */
  readonly isNested?: boolean;
}

/** A compiled graph. A call of `run` must end before the next one starts, except as `frozenInputs` allows. */
export interface Program extends Disposable {
  readonly name: string;
  /** The collective ops, in the order in which they start. */
  readonly ports: readonly Port[];
  /** A hash of the inputs, outputs, ops and collective ops. Ranks compare it before the first step. */
  readonly hash: string;
  /** The FLOPs of one run's convolutions and matrix products, without recomputed ones, or null without a graph. */
  readonly flops: number | null;
  /** The estimated peak memory of one execution's intermediate tensors. It is absent where no graph is known. */
  readonly peakBytes?: number;
  /**
   * Optimizes the graph and picks its kernels in the background, instead of in the first run. Runs wait for it.
   * @param deviceInputs - The inputs that runs will pass as device tensors, for which TensorFlow optimizes anew.
   */
  prepare(deviceInputs?: readonly string[]): void;
  /** Executes the graph once. Typed arrays are uploaded; device tensors are used in place and stay the caller's. */
  run(
    inputs: Readonly<Record<string, HostArray | DeviceTensor>>,
    options?: RunOptions,
  ): Promise<Record<string, DeviceTensor>>;
}

export interface Engine extends AsyncDisposable {
  /** A line for logs and reports, such as `TensorFlow 2.21.0 on CPU, 2 threads`. */
  readonly description: string;
  /** Whether programs run on a GPU, where launching an op can take longer than computing it. Default: false. */
  readonly usesGpu?: boolean;
  createVariable(name: string, spec: TensorSpec, initial: HostArray | HostBuffer): Variable;
  /** Returns a buffer whose values are undefined. It takes memory only as they are written. */
  allocate(spec: TensorSpec): HostBuffer;
  /**
   * Returns a variable's present value, for reading only. A GPU copies it now. A CPU shares the variable's memory, and
   * copies it only if the variable is updated while the buffer exists.
   */
  hold(variable: Variable): Promise<HostBuffer>;
  upload(spec: TensorSpec, value: HostArray): DeviceTensor;
  /** Uploads the concatenation of arrays of the tensor's type. It copies and waits on pool threads. An engine without a device may lack it. */
  uploadAsync?(spec: TensorSpec, parts: readonly HostArray[]): Promise<DeviceTensor>;
  compile(definition: ProgramDefinition): Program;
  /**
   * Sets the function that is called when a program starts its first run, in which TensorFlow optimizes the graph and
   * compiles kernels. Its result is disposed of when that run ends.
   */
  onFirstRun?(listener: () => Disposable): void;
}
