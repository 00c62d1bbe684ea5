// Reads the log in which TensorFlow's executor names each op that it runs, and each tensor that the op allocates or
// returns. It thus shows the graph after all optimizations, with its real shapes.
import { type KernelBytes, type KernelKind, sum } from './kernel-bytes.ts';

/** One execution of an op on a GPU. Sizes are in bytes, and are 0 for tensors in host memory. */
export interface ExecutedOp {
  readonly type: string;
  readonly inputs: readonly number[];
  readonly outputs: number[];
  /** The size of each tensor that the op has allocated, by TensorFlow's ID of the allocation. */
  readonly allocations: Map<string, number>;
  readonly outputAllocations: Set<string>;
  /** The function that XLA has compiled, if the op calls one. */
  readonly xlaFunction: string | undefined;
}

const words = (text: string): ReadonlySet<string> => new Set(text.split(/\s+/));

/** These ops launch no kernel unless they allocate their result. */
const VIEWS = words(`Reshape Identity IdentityN Bitcast Squeeze ExpandDims Snapshot Split SplitV Slice StridedSlice Pack
  Unpack Transpose BroadcastTo ReadVariableOp AssignVariableOp Shape ShapeN Size Switch Merge _XlaMerge _Arg _Retval`);
/** Copies between the host and the device are no kernels. */
const WITHOUT_KERNEL = words('_Send _Recv _HostSend _HostRecv _XlaCompile Const NoOp');

const KINDS: readonly (readonly [RegExp, KernelKind])[] = [
  [/Conv2D|Conv2d|MatMul/, 'products'],
  [/BatchNorm/, 'batch norm'],
  [/^(Sum|Mean|Max|Min|Prod|All|Any|ArgMax|L2Loss|BiasAddGrad)$|Pool|Softmax/, 'reductions'],
  [/^(Cast|Concat|Pad|Tile|Gather|Reverse|Fill|ZerosLike|OnesLike)/, 'casts and copies'],
];

const NODE = /Process node: .*?\{\{node (\S+)\}\} = (\w+)(.*)\(([^()]*)\)( is dead)? device: (\S+)$/;
const TENSOR = /MemoryLogTensor(Output|Allocation) .*kernel_name: "([^"]+)"(?: index: (\d+))? tensor \{ (.*)$/;

export function executedOps(log: string): ExecutedOp[] {
  const ops: ExecutedOp[] = [];
  const latestByName = new Map<string, ExecutedOp>();
  for (const line of log.split('\n')) {
    const [, name, type = '', attributes = '', inputList = '', isDead, device = ''] = NODE.exec(line) ?? [];
    if (name === undefined) recordTensor(line, latestByName);
    if (name === undefined || isDead !== undefined || !device.includes('GPU')) continue;
    const inputs = inputList.split(', ').map((input) => {
      const [producer = '', index = 0] = input.split(':');
      return latestByName.get(producer)?.outputs[Number(index)] ?? 0;
    });
    const xlaFunction = xlaFunctionOf(name, type, attributes);
    const op = { type, inputs, outputs: [], allocations: new Map(), outputAllocations: new Set<string>(), xlaFunction };
    latestByName.set(name, op);
    ops.push(op);
  }
  return ops;
}

function xlaFunctionOf(name: string, type: string, attributes: string): string | undefined {
  // The op that runs TensorFlow's own `cluster_2` has a name such as `cluster_2_1/xla_run`.
  if (type === '_XlaRun') return /^cluster_\d+/.exec(name)?.[0];
  return /_XlaMustCompile=true.*\bf=(\w+)/.exec(attributes)?.[1];
}

function recordTensor(line: string, latestByName: ReadonlyMap<string, ExecutedOp>): void {
  const [, event, name = '', index = 0, tensor = ''] = TENSOR.exec(line) ?? [];
  const op = latestByName.get(name);
  const id = /allocator_name: "GPU[^"]*" allocation_id: (\d+)/.exec(tensor)?.[1];
  if (op === undefined || id === undefined) return;
  const bytes = [...tensor.matchAll(/dim \{ (?:size: (\d+) )?\}/g)].reduce(
    (product, [, size = 0]) => product * Number(size),
    elementBytes(/dtype: DT_(\w+)/.exec(tensor)?.[1] ?? ''),
  );
  if (event === 'Allocation') return void op.allocations.set(id, bytes);
  op.outputs[Number(index)] = bytes;
  op.outputAllocations.add(id);
}

function elementBytes(type: string): number {
  const named: Record<string, number> = { BOOL: 1, HALF: 2, FLOAT: 4, DOUBLE: 8 };
  return named[type] ?? Number(/\d+$/.exec(type)?.[0] ?? 0) / 8;
}

/** Returns the kernels of an op that XLA has not compiled. */
export function kernelsOfOp({ type, inputs, outputs, allocations, outputAllocations }: ExecutedOp): KernelBytes[] {
  if (WITHOUT_KERNEL.has(type) || (VIEWS.has(type) && allocations.size === 0)) return [];
  if (VIEWS.has(type)) return [{ name: type, kind: 'casts and copies', bytes: 2 * sum([...allocations.values()]) }];
  const kind = KINDS.find(([pattern]) => pattern.test(type))?.[1] ?? 'elementwise';
  const kernels = [{ name: type, kind, bytes: sum(inputs) + sum(outputs) + extraBytes(type, inputs) }];
  // Conv2DBackpropInput first allocates an output, which it drops unwritten if its result needs no transpose.
  const used = [...allocations].slice(type === 'Conv2DBackpropInput' ? 1 : 0);
  const temporary = sum(used.flatMap(([id, bytes]) => (outputAllocations.has(id) ? [] : [bytes])));
  // A temporary tensor, such as a transposed filter, is written and read again.
  if (temporary > 0) kernels.push({ name: `${type}'s temporaries`, kind: 'casts and copies', bytes: 2 * temporary });
  return kernels;
}

function extraBytes(type: string, [first = 0, second = 0, , fourth = 0]: readonly number[]): number {
  // Batch norm reads its activations once for the sums over the batch, and once more for the result.
  if (type === 'FusedBatchNormV3') return first;
  if (type === 'FusedBatchNormGradV3') return first + second;
  // The weights and the momentum, which are as large as the gradient, are read and written in place.
  return type === 'ResourceApplyMomentum' ? 4 * fourth : 0;
}
