import { numElements } from '@circlet/common/values';
import { consumersOf, dependentsOf } from './graph.ts';
import type { Plan, Step } from './plan.ts';
import { numbersOf, type Value } from './value.ts';

// This is a pattern matcher for the nodes of an ONNX graph, like `torch.fx.subgraph_rewriter`.

/** The view of a plan that a rule matches against. A name may be undefined, so that look-ups can be chained. */
export interface Match {
  shapeOf(name?: string): readonly number[];
  /** Returns the value of a constant with one element. */
  scalar(name?: string): number | undefined;
  constant(name?: string): Value | undefined;
  isActivation(name?: string): boolean;
  readers(name?: string): readonly Step[];
  /** Returns the step that computes a tensor, if it has one of these types. */
  producer(name: string | undefined, ...opTypes: string[]): Step | undefined;
  /** Does the same for a tensor that only one step reads, and that may therefore vanish. */
  soleProducer(name: string | undefined, ...opTypes: string[]): Step | undefined;
}

/** If a pattern ends at `step`, a rule returns new steps. Each replaces the step that has the same first output. */
export type Rule = (step: Step, match: Match) => readonly Step[] | undefined;

/** Returns a pass that tries each rule on each step. `input` names the graph's input, on which activations depend. */
export function rewrite(...rules: readonly Rule[]): (plan: Plan, input: string) => Step[] {
  return ({ steps, types, constants }, input) => {
    const stepByOutput = new Map(steps.map((step) => [step.outputs[0], step]));
    const consumers = consumersOf(steps);
    const activations = dependentsOf(steps, [input]);
    const match: Match = {
      shapeOf: (name = '') => types.get(name)?.shape ?? [],
      constant: (name = '') => constants.get(name),
      scalar(name = '') {
        const value = constants.get(name);
        return value !== undefined && numElements(value.shape) === 1 ? numbersOf(value)[0] : undefined;
      },
      isActivation: (name = '') => activations.has(name),
      readers: (name = '') => consumers.get(name) ?? [],
      producer(name, ...opTypes) {
        const step = stepByOutput.get(name);
        return opTypes.includes(step?.opType ?? '') ? step : undefined;
      },
      soleProducer: (name, ...opTypes) =>
        match.readers(name).length === 1 ? match.producer(name, ...opTypes) : undefined,
    };
    for (const step of steps) {
      for (const rule of rules)
        rule(step, match)?.forEach((replacement) => stepByOutput.set(replacement.outputs[0], replacement));
    }
    return [...stepByOutput.values()];
  };
}

/** Returns both orders of the operands of an `Add` or a `Mul`, or none for another op. */
export function operandOrders(step: Step | undefined, opType: string): [string, string][] {
  const [a = '', b = ''] = step?.inputs ?? [];
  return step?.opType === opType ? [[a, b], [b, a]] : []; // prettier-ignore
}

/** Whether a weight has one value for each position along an axis of `x`. The axis is counted from the end. */
export function liesAlong(match: Match, weight: string, x: string | undefined, axis: number): boolean {
  const [shape, size] = [match.shapeOf(weight), match.shapeOf(x).at(axis)];
  return (
    !match.isActivation(weight) &&
    shape.length <= match.shapeOf(x).length &&
    shape.at(axis) === size &&
    numElements(shape) === size
  );
}
