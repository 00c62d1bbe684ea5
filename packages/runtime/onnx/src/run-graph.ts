import type * as tf from '@tensorflow/tfjs-core';
import type { OnnxGraph } from './graph.ts';
import type { Mode } from './op.ts';
import { EVALUATION, type Plan, planGraph, runStep } from './plan.ts';
import { type Value, valueOf } from './value.ts';

/** Runs a graph with tfjs ops, eagerly or in a trace. It disposes of nothing, so call it in `tf.tidy`. */
export type GraphFunction = (inputs: Readonly<Record<string, Value | tf.Tensor>>, mode?: Mode) => Value[];

/**
 * Turns a graph into a function of its inputs, for any shapes that the graph accepts. An initializer is a constant
 * unless it is passed like an input, which gives it a gradient.
 *
 * @param outputs The names of the tensors to return, which may be inner ones. Default: the graph's outputs.
 */
export function graphFunction(graph: OnnxGraph, outputs: readonly string[] = graph.outputs): GraphFunction {
  let last: { readonly key: string; readonly plan: Plan } | undefined;
  return (inputs, mode = EVALUATION) => {
    const values = new Map(Object.entries(inputs).map(([name, x]) => [name, 'stored' in x ? x : valueOf(x)]));
    const types = new Map([...values].map(([name, { shape, dtype }]) => [name, { shape, dtype }]));
    const key = JSON.stringify([...types]);
    if (last?.key !== key) last = { key, plan: planGraph(graph, types, outputs) };
    return runPlan(last.plan, values, outputs, mode);
  };
}

/** @param firstIndex The position of the first step, if the steps are a part of a larger plan. */
export function runPlan(
  plan: Plan,
  inputs: ReadonlyMap<string, Value>,
  outputs: readonly string[],
  mode: Mode,
  firstIndex: number = 0,
): Value[] {
  const values = new Map(inputs);
  const lookUp = (name: string): Value | undefined => values.get(name) ?? plan.constants.get(name);
  plan.steps.forEach((step, index) => {
    runStep(step, plan.opset, mode, firstIndex + index, lookUp).forEach((value, at) =>
      values.set(step.outputs[at] ?? '', value),
    );
  });
  return outputs.map((name) => lookUp(name) as Value);
}
