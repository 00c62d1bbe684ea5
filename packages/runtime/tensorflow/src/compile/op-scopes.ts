import type { Pointer } from '../c-api/declarations.ts';
import { DT } from '../dtypes.ts';
import type { FunctionBody } from './add-function.ts';
import type { GraphNode, RecordedOp } from './graph.ts';
import { PRODUCT_OPS } from './precision.ts';

/** Returns the name of the XLA cluster with which an op was traced, or undefined. */
export function tracedScopeOf({ attributes }: RecordedOp): unknown {
  return attributes.find(({ name }) => name === '_XlaScope')?.value;
}

/**
 * Returns a function that names each op's cluster. A Reshape is free inside a cluster, but costs the host time outside, and
 * every filter and its gradient have one. So a Reshape joins the part of a whole pass that computes its input, or else the
 * one that alone reads it. Neither gives any cluster something new to wait for.
 */
export function opScopes(ops: ReadonlyMap<Pointer, RecordedOp>, body: FunctionBody): (op: RecordedOp) => unknown {
  const wholePass = new Set([...ops.values()].filter(({ type }) => PRODUCT_OPS.has(type)).map(tracedScopeOf));
  const scopes = new Map<Pointer, unknown>();
  const readers = new Map<Pointer, Set<unknown>>();
  const addReader = (operation: Pointer, scope: unknown): void =>
    void readers.set(operation, (readers.get(operation) ?? new Set()).add(scope));
  const neighborScopeOf = (reshape: RecordedOp): unknown => {
    const [input, shape] = reshape.inputs as [GraphNode, GraphNode];
    // A Reshape that changes nothing is dropped when the graph is copied.
    const changesShape = input.shape.join() !== ops.get(shape.output.oper)?.values?.join();
    if (!changesShape || !input.isStatic || input.isConstant || input.dtype === DT.INT32) return undefined;
    const [reader, ...others] = readers.get(reshape.operation) ?? [];
    const producer = tracedScopeOf(ops.get(input.output.oper) as RecordedOp);
    const scope = producer ?? (others.length === 0 ? reader : undefined);
    return wholePass.has(scope) ? scope : undefined;
  };
  for (const { output } of body.outputs) addReader(output.oper, undefined);
  for (const op of [...ops.values()].reverse()) {
    const mayJoin = op.type === 'Reshape' && op.predecessors.length === 0;
    const scope = tracedScopeOf(op) ?? (mayJoin ? neighborScopeOf(op) : undefined);
    scopes.set(op.operation, scope);
    for (const { output } of op.inputs.flat()) addReader(output.oper, scope);
    for (const operation of op.predecessors) addReader(operation, scope);
  }
  return ({ operation }) => scopes.get(operation);
}
