import { readable } from '@circlet/common/readable';
import { numElements } from '@circlet/common/values';
import { OnnxGraphError } from './errors.ts';
import { nodesFor, type OnnxGraph, type OnnxNode, type OnnxTensor } from './graph.ts';
import type { Inputs, Mode, Op } from './op.ts';
import { OPS } from './ops/index.ts';
import { withoutSequences } from './ops/sequences.ts';
import { assertSupported } from './refusal.ts';
import { onShapeBackend, placeholder } from './shape-backend.ts';
import { isConstant, numbersOf, tensorOf, type Value, valueOf } from './value.ts';

export const EVALUATION: Mode = { training: false, batchNorm: 'frozen' };

/** A file is untrusted, so all folded constants together may have this many values. */
const MAX_FOLDED_VALUES = 2 ** 28;

/** What is known of a tensor before the graph runs. */
export type TensorType = Pick<Value, 'shape' | 'dtype'>;

/** A node that must run. A fused or rewritten one brings its own op. */
export interface Step extends OnnxNode {
  readonly op?: Op;
}

/** A graph for inputs of known shapes, with everything computed that does not depend on their values. */
export interface Plan {
  readonly opset: number;
  readonly steps: readonly Step[];
  readonly constants: ReadonlyMap<string, Value>;
  readonly types: ReadonlyMap<string, TensorType>;
}

/**
 * Infers all shapes, folds constants and shape arithmetic, and chooses the branch of each `If`.
 *
 * @param variables The inputs, and the initializers whose values come with each run.
 * @throws OnnxGraphError
 */
export function planGraph(
  graph: OnnxGraph,
  variables: ReadonlyMap<string, TensorType>,
  outputs: readonly string[],
): Plan {
  const { opset } = graph;
  const steps: Step[] = [];
  const constants = new Map<string, Value>();
  const types = new Map(variables);
  let numFoldedValues = 0;
  const addConstant = (name: string, value: Value): void => {
    constants.set(name, value);
    types.set(name, value);
  };

  /**
   * Adds the nodes that the `wanted` tensors need. For an `If`, `addBranch` calls this again with the chosen branch.
   */
  function addGraph({ initializers, nodes }: OnnxGraph, wanted: readonly string[]): void {
    for (const [name, tensor] of initializers) if (!variables.has(name)) addConstant(name, valueOf(tensor));
    const needed = nodesFor(withoutSequences(nodes), wanted);
    assertSupported(needed, opset);
    for (const node of needed) {
      if (node.opType === 'If') addBranch(node);
      else addNode(node);
    }
  }

  function addBranch(node: OnnxNode): void {
    const condition = constants.get(node.inputs[0] ?? '');
    if (condition === undefined) throw nodeError(node, 'its condition depends on the image');
    const branch = node.attributes[numbersOf(condition)[0] === 0 ? 'else_branch' : 'then_branch'];
    if (typeof branch !== 'object' || !('nodes' in branch)) throw nodeError(node, 'it lacks a branch');
    addGraph(branch, branch.outputs);
    branch.outputs.forEach((name, index) => {
      addNode({ ...node, opType: 'Identity', inputs: [name], outputs: [node.outputs[index] ?? ''], attributes: {} });
    });
  }

  /** Computes a node whose inputs are all constant. Any other runs on shapes alone, as on PyTorch's `meta` device. */
  function addNode(node: OnnxNode): void {
    // An empty name stands for an optional input or output that is left out.
    const isFolded = node.inputs.every((name) => name === '' || constants.has(name));
    onShapeBackend(/* computes values */ isFolded, () => {
      // The step's index only seeds dropout, which is off in eval mode, so 0 will do.
      runStep(node, opset, EVALUATION, 0, (name) => standIn({ constants, types }, name)).forEach((value, index) => {
        const name = node.outputs[index] ?? '';
        if (isFolded) numFoldedValues += numElements(value.shape);
        if (numFoldedValues > MAX_FOLDED_VALUES)
          throw nodeError(node, 'the constants that the graph computes are too large');
        // An op such as Shape returns a constant even for an input that is not constant.
        if (isConstant(value)) addConstant(name, value);
        else if (isFolded) addConstant(name, valueOf(toConstant(value)));
        else types.set(name, { shape: value.shape, dtype: value.dtype });
      });
    });
    if (node.outputs.some((name) => name !== '' && !constants.has(name))) steps.push(node);
  }

  addGraph(graph, outputs);
  const missing = outputs.find((name) => !types.has(name));
  if (missing !== undefined)
    throw new OnnxGraphError(`it has no tensor named ${readable(missing, /* maxLength */ 200)}`);
  return {
    opset,
    steps: nodesFor(
      steps,
      outputs.filter((name) => !constants.has(name)),
    ),
    constants,
    types,
  };
}

/** Returns a constant, or on the shape backend a placeholder for any other tensor. */
export function standIn({ constants, types }: Pick<Plan, 'constants' | 'types'>, name: string): Value | undefined {
  const type = types.get(name);
  return constants.get(name) ?? (type && valueOf(placeholder(type.shape, type.dtype)));
}

function toConstant(value: Value): OnnxTensor {
  return { dtype: value.dtype, shape: value.shape, values: tensorOf(value).dataSync() };
}

export function opOf({ op, opType }: Step): Op | undefined {
  return op ?? (Object.hasOwn(OPS, opType) ? OPS[opType] : undefined);
}

/** Runs one node, and returns its outputs. `index` is its position in the plan, which only seeds dropout. */
export function runStep(
  step: Step,
  opset: number,
  mode: Mode,
  index: number,
  lookUp: (name: string) => Value | undefined,
): readonly Value[] {
  try {
    const op = opOf(step);
    if (op === undefined) throw new Error('the op is not supported');
    const inputs = step.inputs.map((name) => {
      const value = name === '' ? undefined : lookUp(name);
      if (name !== '' && value === undefined)
        throw new Error(`no earlier node computes its input ${readable(name, /* maxLength */ 200)}`);
      return value;
    });
    return [op.run(inputs as unknown as Inputs, { ...step, opset, mode, index })].flat();
  } catch (cause) {
    // An error with a code, such as the tracer's, already has its remedy.
    if (String((cause as { code?: unknown }).code).startsWith('CIRCLET_')) throw cause;
    throw nodeError(step, (cause as Error).message, { cause });
  }
}

function nodeError({ opType, name, outputs }: OnnxNode, problem: string, options?: ErrorOptions): OnnxGraphError {
  const node = readable(`${opType} node ${name || (outputs[0] ?? '')}`, 200);
  return new OnnxGraphError(`at the ${node}, ${readable(problem, 400)}`, options);
}
