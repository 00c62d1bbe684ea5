import type { Pointer } from '../c-api/declarations.ts';
import type { FunctionBody } from '../compile/add-function.ts';
import { call } from '../compile/call.ts';
import { Graph, type GraphNode } from '../compile/graph.ts';
import { DT, numElements } from '../dtypes.ts';
import { newHandle, readHandleSync } from '../eager/eager-binding.ts';
import { type Runtime, usesOneDnn } from '../runtime.ts';
import { type Expression, expressionsOf, inOrder, type Op, rewrite } from './expression.ts';
import { COMMON_RULES, ONEDNN_RULES } from './rules.ts';

/** TensorFlow copies a `Const` several times while it loads a graph, so a larger tensor is an argument of each call. */
const MAX_CONST_VALUES = 2 ** 15;

/** A frozen graph. It takes the inputs that were not frozen, followed by `weights`, which are its large constants. */
export interface FrozenBody extends FunctionBody, Disposable {
  readonly weights: readonly Pointer[];
}

/**
 * Optimizes a graph for inputs that never change, such as a trained model's weights, as `torch.jit.freeze` does.
 *
 * A TensorFlow graph cannot be edited, so it is copied into JavaScript objects: an `Op` for each operation, and an
 * `Expression` for each output of one. The copy is simplified by rules, and a new graph is built from it. The caller
 * deletes both graphs.
 *
 * @param frozen - For each input, the handle of its tensor if that never changes. It must outlive the result.
 */
export function freeze(runtime: Runtime, body: FunctionBody, frozen: readonly (Pointer | undefined)[]): FrozenBody {
  const frozenByPlaceholder = new Map<Pointer, Pointer>();
  body.inputs.forEach(({ output }, index) => {
    const handle = frozen[index];
    if (handle) frozenByPlaceholder.set(output.oper, handle);
  });
  const expressionOf = expressionsOf(body.graph, frozenByPlaceholder);
  const rules = usesOneDnn(runtime) ? [...COMMON_RULES, ...ONEDNN_RULES] : COMMON_RULES;
  const outputs = rewrite(body.outputs.map(expressionOf), rules);
  const liveInputs = body.inputs.map(expressionOf).filter(({ op }) => !op.isConstant);
  return buildGraph(runtime, liveInputs, outputs);
}

/** Builds one graph with constant folding: for `x · sqrt(w)` with a frozen `w`, it stores the value of `sqrt(w)`. */
function buildGraph(runtime: Runtime, liveInputs: readonly Expression[], outputs: readonly Expression[]): FrozenBody {
  const graph = new Graph(runtime.api);
  const nodesByOp = new Map<Op, GraphNode[]>();
  const inputs: GraphNode[] = [];
  const weights: Pointer[] = [];
  const constants = constantEvaluator(runtime);
  const addInput = ({ shape, dtype }: Expression): GraphNode => {
    inputs.push(graph.placeholder('input', shape, dtype));
    return inputs.at(-1) as GraphNode;
  };
  /** Embeds a constant in the graph, or makes it one of the `weights`. `readHandleSync` cannot decode float64. */
  const addConstant = (x: Expression): GraphNode => {
    if (numElements(x.shape) <= MAX_CONST_VALUES && x.dtype !== DT.DOUBLE) {
      return graph.constant(x.shape, x.dtype, x.op.values ?? readHandleSync(runtime, constants.evaluate(x)));
    }
    weights.push(constants.evaluate(x));
    return addInput(x);
  };
  /** Ops are added in topological order, so only a constant can be missing. It is added at its first use. */
  const nodeOf = (x: Expression): GraphNode => {
    const results = nodesByOp.get(x.op) ?? [];
    nodesByOp.set(x.op, results);
    return (results[x.index] ??= addConstant(x));
  };
  const runsInEveryCall = (op: Op): boolean => !op.isConstant && op.type !== 'Placeholder';
  try {
    for (const x of liveInputs) nodesByOp.set(x.op, [addInput(x)]);
    for (const { op } of inOrder(outputs, runsInEveryCall)) nodesByOp.set(op, addOp(graph, op, op.inputs.map(nodeOf)));
    const results = outputs.map(nodeOf);
    constants.freeAllExcept(weights);
    const dispose = (): void => constants.freeAllExcept([]);
    return { graph, inputs, outputs: results, effects: [], weights, [Symbol.dispose]: dispose };
  } catch (error) {
    constants.freeAllExcept([]);
    graph.delete();
    throw error;
  }
}

function addOp(graph: Graph, op: Op, operands: GraphNode[]): GraphNode[] {
  // Some arguments are lists. The `listLengths` [2, null] group a concat's operands as [[a, b], axis].
  const groups = op.listLengths?.map((length) =>
    length === null ? (operands.shift() as GraphNode) : operands.splice(0, length),
  );
  return graph.add(op.type, groups ?? operands, op.attributes, op.numOutputs);
}

/** Computes constant expressions op by op, and owns the results. */
function constantEvaluator(runtime: Runtime): {
  evaluate(x: Expression): Pointer;
  freeAllExcept(handles: readonly Pointer[]): void;
} {
  const results = new Map<Op, Pointer[]>();
  // A frozen input comes with its `handle`, and a literal with its `values`. Any other op must be run.
  const lacksHandle = (op: Op): boolean => op.handle === undefined && !results.has(op);
  const handleOf = ({ op, index }: Expression): Pointer => op.handle ?? (results.get(op)?.[index] as Pointer);
  const compute = ({ op, shape, dtype }: Expression): Pointer[] =>
    op.values === undefined
      ? call(runtime, op.type, op.inputs.map(handleOf), op.numOutputs, { attributes: op.attributes })
      : [newHandle(runtime, shape, dtype, op.values)];
  return {
    evaluate(x) {
      for (const y of inOrder([x], lacksHandle)) results.set(y.op, compute(y));
      return handleOf(x);
    },
    freeAllExcept(kept) {
      for (const [op, handles] of results) {
        if (handles.some((handle) => kept.includes(handle))) continue;
        handles.forEach((handle) => runtime.api.TFE_DeleteTensorHandle(handle));
        results.delete(op);
      }
    },
  };
}
