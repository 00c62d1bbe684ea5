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

/**
 * Replaces the steps that spell out an activation with its op. Models and exporters order the factors in many ways, so
 * a formula is recognized by its values at some points instead of by its form.
 */
export function fuseActivations({ steps, constants, types, opset }: Plan): Step[] {
  const vector = (values: OnnxTensor['values']): Value => valueOf({ dtype: 'float32', shape: [values.length], values });
  const evaluate = (step: Step, lookUp: (name: string) => Value | undefined): OnnxTensor['values'] =>
    onShapeBackend(true, () => tensorOf(runStep(step, opset, EVALUATION, 0, lookUp)[0] as Value).dataSync());
  const references = ACTIVATIONS.map((activation) => ({
    activation,
    values: evaluate({ ...activation, name: '', inputs: ['x'], outputs: ['y'] }, () => vector(POINTS)),
  }));

  /** The tensors that are a pointwise function of one other tensor, with their values at the points. */
  const formulas = new Map<string, { readonly argument: string; readonly values: OnnxTensor['values'] }>();
  const isScalar = (name: string): boolean => {
    const shape = constants.get(name)?.shape;
    return name === '' || (shape !== undefined && shape.length <= 1 && numElements(shape) === 1);
  };
  return steps.map((step) => {
    const [output = ''] = step.outputs;
    // A step extends a formula if all its operands are scalar constants or functions of one and the same tensor.
    const operands = step.inputs.filter((name) => !isScalar(name));
    const [argument, ...others] = new Set(operands.map((name) => formulas.get(name)?.argument ?? name));
    if (!POINTWISE.test(step.opType) || step.op || argument === undefined || others.length > 0) return step;
    if (types.get(argument)?.dtype !== 'float32' || types.get(argument)?.shape.length === 0) return step;
    const values = evaluate(step, (name) =>
      isScalar(name) ? constants.get(name) : vector(formulas.get(name)?.values ?? POINTS),
    );
    const match = references.find((each) =>
      POINTS.every(
        (x, at) => Math.abs((values[at] as number) - (each.values[at] as number)) <= TOLERANCE * (1 + Math.abs(x)),
      ),
    );
    if (match !== undefined) return { ...step, ...match.activation, inputs: [argument] };
    formulas.set(output, { argument, values });
    return step;
  });
}
