import { isInstance } from '@circlet/common/internal/realms';
import type { Pointer } from '../c-api/declarations.ts';
import { type Graph, type GraphNode, typeAttribute } from '../compile/graph.ts';
import { DT } from '../dtypes.ts';
import type { OpAttribute, TensorValues } from '../native-binding.ts';

// Freezing a graph for inference treats its weights as constants, and then simplifies it. TensorFlow's graphs are
// append-only, so `expressionsOf` copies the graph into JavaScript objects, and `rewrite` applies rules to the copy.

/** A symbolic tensor, which is one output of an op. */
export interface Expression {
  readonly op: Op;
  /** Its position among the op's outputs. */
  readonly index: number;
  readonly shape: readonly number[];
  readonly dtype: number;
}

export interface Op {
  readonly type: string;
  readonly inputs: readonly Expression[];
  /** For each argument, the number of inputs in its list, or null if it is one tensor. Default: there are no lists. */
  readonly listLengths?: readonly (number | null)[];
  readonly attributes: readonly OpAttribute[];
  readonly numOutputs: number;
  /** Whether its results can be computed before the first run. */
  readonly isConstant: boolean;
  /** A `Const` has values, and the `Placeholder` of a frozen input has its tensor's handle. */
  readonly values?: TensorValues | undefined;
  readonly handle?: Pointer | undefined;
}

export const FLOAT: OpAttribute = typeAttribute('T', DT.FLOAT);

/** Returns the result of a new op, which has the type of its first input. */
export function apply(
  type: string,
  inputs: readonly [Expression, ...Expression[]],
  shape: readonly number[],
  attributes: readonly OpAttribute[] = [],
): Expression {
  const isConstant = inputs.every(({ op }) => op.isConstant);
  return { op: { type, inputs, attributes, numOutputs: 1, isConstant }, index: 0, shape, dtype: inputs[0].dtype };
}

export function vector(values: Float32Array | Int32Array): Expression {
  const op = { type: 'Const', inputs: [], attributes: [], numOutputs: 1, isConstant: true, values };
  return { op, index: 0, shape: [values.length], dtype: isInstance(values, Int32Array) ? DT.INT32 : DT.FLOAT };
}

export function inputOf({ op }: Expression, position: number = 0): Expression {
  return op.inputs[position] as Expression;
}

export function attributeOf({ op }: Expression, name: string): unknown {
  return op.attributes.find((attribute) => attribute.name === name)?.value;
}

/** Reshapes a tensor with at most one op, however often it was reshaped before. */
export function reshaped(x: Expression, shape: readonly number[]): Expression {
  if (x.op.type === 'Reshape') return reshaped(inputOf(x), shape);
  return x.shape.join() === shape.join() ? x : apply('Reshape', [x, vector(Int32Array.from(shape))], shape);
}

/**
 * Returns a function that gives the expression of each node of a recorded graph. Control dependencies are dropped.
 * @param frozen - The tensors of the placeholders whose values never change.
 */
export function expressionsOf(graph: Graph, frozen: ReadonlyMap<Pointer, Pointer>): (node: GraphNode) => Expression {
  const ops = new Map<Pointer, Op>();
  const expressionOf = ({ output, shape, dtype }: GraphNode): Expression => {
    return { op: ops.get(output.oper) as Op, index: output.index, shape, dtype };
  };
  for (const { operation, type, inputs: groups, attributes, values, predecessors } of graph.recorded) {
    const inputs = groups.flat().map(expressionOf);
    const handle = frozen.get(operation);
    // An op that waits for another is never precomputed. Winograd's convolutions delay the expansion of a 3×3 filter
    // to 6×6 in that way, and storing it would take 4 times the memory. Nor is the call of a compiled function.
    const mayFold = inputs.length > 0 && predecessors.length === 0 && type !== 'PartitionedCall';
    const isFoldable = mayFold && inputs.every(({ op }) => op.isConstant);
    const isConstant = isFoldable || values !== undefined || handle !== undefined;
    const numOutputs = graph.api.TF_OperationNumOutputs(operation);
    const listLengths = groups.map((group) => (Array.isArray(group) ? group.length : null));
    ops.set(operation, { type, inputs, listLengths, attributes, numOutputs, isConstant, values, handle });
  }
  return expressionOf;
}

/** Returns one result of each op that the outputs need, in topological order. The search stops at unwanted ops. */
export function inOrder(outputs: readonly Expression[], isWanted: (op: Op) => boolean): Expression[] {
  const ordered = new Map<Op, Expression>();
  // This depth-first search has its own stack, because recursion would overflow on a deep network.
  const stack = outputs.filter(({ op }) => isWanted(op));
  for (let x = stack.at(-1); x !== undefined; x = stack.at(-1)) {
    const missing = x.op.inputs.filter(({ op }) => isWanted(op) && !ordered.has(op));
    if (missing.length > 0) stack.push(...missing);
    else ordered.set(x.op, stack.pop() as Expression);
  }
  return [...ordered.values()];
}

/**
 * Returns an expression with the same values as `y`, or undefined if it does not apply.
 * @param isShared - Tells whether several ops read a tensor, so that merging it into one of them would compute it twice.
 */
export type Rule = (y: Expression, isShared: (x: Expression) => boolean) => Expression | undefined;

/** Applies the rules, one after the other, to each op that is not constant, from the inputs to the outputs. */
export function rewrite(outputs: readonly Expression[], rules: readonly Rule[]): Expression[] {
  const order = inOrder(outputs, ({ isConstant }) => !isConstant);
  const numReadersByOriginalOp = countReaders(outputs, order);
  const rewrittenByOriginalOp = new Map<Op, Expression>();
  // An op's only output is replaced whole. One of several outputs keeps its index and shape, and gets the new op.
  const rewrittenTensorOf = (x: Expression): Expression => {
    const result = rewrittenByOriginalOp.get(x.op) ?? x;
    return x.index === 0 && x.op.numOutputs === 1 ? result : { ...x, op: result.op };
  };
  // Rules see the new ops, which have no counts. So the loop adds each op with several readers before it visits them.
  const sharedRewrittenOps = new Set<Op>();
  const isShared = ({ op }: Expression): boolean => sharedRewrittenOps.has(op);
  for (const y of order.filter(({ op }) => op.inputs.length > 0)) {
    let result: Expression = { ...y, op: { ...y.op, inputs: y.op.inputs.map(rewrittenTensorOf) } };
    if (y.op.numOutputs === 1) {
      for (const rule of rules) result = rule(result, isShared) ?? result;
    }
    rewrittenByOriginalOp.set(y.op, result);
    if (numReadersByOriginalOp.get(y.op) === 1) continue;
    // Rules look through a Reshape, so the input of a shared Reshape is shared too.
    sharedRewrittenOps.add(result.op);
    if (result.op.type === 'Reshape') sharedRewrittenOps.add(inputOf(result).op);
  }
  return outputs.map(rewrittenTensorOf);
}

/** Counts how often each op's results are read, as an output of the graph or as an input of `readers`. */
function countReaders(outputs: readonly Expression[], readers: readonly Expression[]): Map<Op, number> {
  const numReadersByOriginalOp = new Map<Op, number>();
  for (const { op } of [...outputs, ...readers.flatMap((y) => y.op.inputs)]) {
    numReadersByOriginalOp.set(op, (numReadersByOriginalOp.get(op) ?? 0) + 1);
  }
  return numReadersByOriginalOp;
}
