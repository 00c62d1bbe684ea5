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
 * Rewrites a recorded graph for inputs that never change, as `torch.jit.freeze` does. Whatever depends only on them is
 * computed at once. The graph is converted to expressions, rewritten by the rules, and built again as a new graph. The
 * caller deletes both graphs.
 *
 * @param frozen - For each input, its tensor if that never changes. It must outlive the result.
 */
export function freeze(runtime: Runtime, body: FunctionBody, frozen: readonly (Pointer | undefined)[]): FrozenBody {
  const handles = body.inputs.flatMap(({ output }, at) => (frozen[at] ? [[output.oper, frozen[at]] as const] : []));
  const expressionOf = expressionsOf(body.graph, new Map(handles));
  const outputs = rewrite(body.outputs.map(expressionOf), [
    ...COMMON_RULES,
    ...(usesOneDnn(runtime) ? ONEDNN_RULES : []),
  ]);

  const graph = new Graph(runtime.api);
  const nodes = new Map<Op, GraphNode[]>();
  const inputs: GraphNode[] = [];
  const weights: Pointer[] = [];
  const constants = constantEvaluator(runtime);
  const addInput = ({ shape, dtype }: Expression): GraphNode => {
    inputs.push(graph.placeholder('input', shape, dtype));
    return inputs.at(-1) as GraphNode;
  };
  /** Embeds a small constant in the graph. Any other becomes a new input, and its value is appended to `weights`. */
  const addConstant = (x: Expression): GraphNode => {
    if (numElements(x.shape) <= MAX_CONST_VALUES && x.dtype !== DT.DOUBLE) {
      return graph.constant(x.shape, x.dtype, x.op.values ?? readHandleSync(runtime, constants.evaluate(x)));
    }
    weights.push(constants.evaluate(x));
    return addInput(x);
  };
  const nodeOrNewConstant = (x: Expression): GraphNode => {
    const results = nodes.get(x.op) ?? [];
    nodes.set(x.op, results);
    // All other ops are added before their readers, so a missing node is a constant.
    const node = results[x.index] ?? addConstant(x);
    results[x.index] = node;
    return node;
  };
  try {
    for (const x of body.inputs.map(expressionOf)) if (!x.op.isConstant) nodes.set(x.op, [addInput(x)]);
    for (const { op } of inOrder(outputs, ({ isConstant, type }) => !isConstant && type !== 'Placeholder')) {
      const operands = op.inputs.map(nodeOrNewConstant);
      // The flat operands are regrouped into arguments: one tensor for a length of null, and otherwise a list.
      const groups = op.listLengths?.map((length) =>
        length === null ? (operands.shift() as GraphNode) : operands.splice(0, length),
      );
      nodes.set(op, graph.add(op.type, groups ?? operands, op.attributes, op.numOutputs));
    }
    const results = outputs.map(nodeOrNewConstant);
    constants.freeAllExcept(weights);
    return {
      graph,
      inputs,
      outputs: results,
      effects: [],
      weights,
      [Symbol.dispose]: () => constants.freeAllExcept([]),
    };
  } catch (error) {
    constants.freeAllExcept([]);
    graph.delete();
    throw error;
  }
}

/** Computes constant expressions op by op, and owns the results. */
function constantEvaluator(runtime: Runtime): {
  evaluate(x: Expression): Pointer;
  freeAllExcept(handles: readonly Pointer[]): void;
} {
  const results = new Map<Op, Pointer[]>();
  const handleOf = ({ op, index }: Expression): Pointer => op.handle ?? (results.get(op)?.[index] as Pointer);
  const compute = ({ op, shape, dtype }: Expression): Pointer[] =>
    op.values === undefined
      ? call(runtime, op.type, op.inputs.map(handleOf), op.numOutputs, { attributes: op.attributes })
      : [newHandle(runtime, shape, dtype, op.values)];
  return {
    evaluate(x) {
      for (const y of inOrder([x], (op) => op.handle === undefined && !results.has(op))) results.set(y.op, compute(y));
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
