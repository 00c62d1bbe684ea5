import type { Pointer } from '../c-api/declarations.ts';
import type { Runtime } from '../runtime.ts';
import { checked } from '../status.ts';
import type { Graph, GraphNode } from './graph.ts';

export interface FunctionBody {
  readonly graph: Graph;
  /** The graph's placeholders, in the order of the function's arguments. */
  readonly inputs: readonly GraphNode[];
  readonly outputs: readonly GraphNode[];
  /** The ops that must run for their side effects, such as variable updates. */
  readonly effects: readonly Pointer[];
}

/** Registers a graph as a function that the eager context can call by name. The graph may be deleted afterwards. */
export function addFunction({ api, context }: Runtime, name: string, body: FunctionBody): void {
  const inputs = body.inputs.map(({ output }) => output);
  const outputs = body.outputs.map(({ output }) => output);
  const fn = checked(api, name, (status) =>
    api.TF_GraphToFunctionWithControlOutputs(
      body.graph.pointer,
      name,
      0,
      -1, // every operation of the graph but the inputs
      null,
      inputs.length,
      inputs,
      outputs.length,
      outputs,
      null,
      body.effects.length,
      body.effects.length === 0 ? null : body.effects,
      null,
      null,
      null,
      status,
    ),
  );
  checked(api, name, (status) => api.TFE_ContextAddFunction(context, fn, status));
  api.TF_DeleteFunction(fn);
}
