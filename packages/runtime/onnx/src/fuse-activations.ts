import { numElements } from '@circlet/common/values';
import type { OnnxNode, OnnxTensor } from './graph.ts';
import { EVALUATION, type Plan, runStep, type Step } from './plan.ts';
import { onShapeBackend } from './shape-backend.ts';
import { tensorOf, type Value, valueOf } from './value.ts';

/** The activations that have a fused kernel. */
const ACTIVATIONS: readonly Pick<OnnxNode, 'opType' | 'attributes'>[] = [
  { opType: 'Gelu', attributes: {} },
  { opType: 'Gelu', attributes: { approximate: 'tanh' } },
  { opType: 'Swish', attributes: {} },
  { opType: 'HardSwish', attributes: {} },
];

const POINTWISE = /^(Add|Clip|Div|Erf|HardSigmoid|Mul|Pow|Sigmoid|Tanh)$/;
const POINTS = Float32Array.of(-1000, -20, -5, -3.1, -2.7, -1.3, -0.4, 0, 0.2, 0.9, 1.7, 2.7, 3.1, 5, 20, 1000);
/** The two forms of GELU differ by a hundred times this. */
const TOLERANCE = 2e-6;

type Values = OnnxTensor['values'];

/** A pointwise function of the tensor `argument`, given by its values at `POINTS`. */
interface Formula {
  readonly argument: string;
  readonly values: Values;
}

/**
 * Finds activations that are spelled out in several steps, and replaces the last step with the fused op. In
 * `s = Sigmoid(x); y = Mul(x, s)`, the second step becomes `y = Swish(x)`. Exporters order the factors in many ways, so
 * a formula is recognized by its values at `POINTS` instead of by its form. The earlier steps stay in the list.
 */
export function fuseActivations({ steps, constants, types, opset }: Plan): Step[] {
  const references = ACTIVATIONS.map((activation) => ({
    activation,
    values: evaluate({ ...activation, name: '', inputs: ['x'], outputs: ['y'] }, opset, () => vector(POINTS)),
  }));
  const isScalar = (name: string): boolean => {
    const isOmittedInput = name === '';
    const shape = constants.get(name)?.shape;
    return isOmittedInput || (shape !== undefined && shape.length <= 1 && numElements(shape) === 1);
  };
  const formulas = new Map<string, Formula>();
  return steps.map((step) => {
    const hasCustomOp = step.op !== undefined;
    if (!POINTWISE.test(step.opType) || hasCustomOp) return step;
    // A step extends a formula if all its operands are scalar constants or functions of one and the same tensor.
    const operands = step.inputs.filter((name) => !isScalar(name));
    const [argument, ...others] = new Set(operands.map((name) => formulas.get(name)?.argument ?? name));
    if (argument === undefined || others.length > 0) return step;
    if (types.get(argument)?.dtype !== 'float32' || types.get(argument)?.shape.length === 0) return step;

    const values = evaluate(step, opset, (name) =>
      isScalar(name) ? constants.get(name) : vector(formulas.get(name)?.values ?? POINTS),
    );
    const match = references.find((reference) => allClose(values, reference.values));
    if (match !== undefined) return { ...step, ...match.activation, inputs: [argument] };
    formulas.set(step.outputs[0] ?? '', { argument, values });
    return step;
  });
}

/** Runs one step in eval mode, unseen by gradients and traces, and returns the values of its output. */
function evaluate(step: Step, opset: number, inputOf: (name: string) => Value | undefined): Values {
  return onShapeBackend(/* computes */ true, () => {
    const [output] = runStep(step, opset, EVALUATION, /* index */ 0, inputOf);
    return tensorOf(output as Value).dataSync();
  });
}

function vector(values: Values): Value {
  return valueOf({ dtype: 'float32', shape: [values.length], values });
}

function allClose(a: Values, b: Values): boolean {
  return POINTS.every((x, at) => Math.abs((a[at] as number) - (b[at] as number)) <= TOLERANCE * (1 + Math.abs(x)));
}
