import { numElements } from '@circlet/common/values';
import * as tf from '@tensorflow/tfjs-core';
import { attribute, type Op } from '../op.ts';
import { identityOrder, tensorOf, type Value, valueOf } from '../value.ts';
import { permute, reshape } from './shapes.ts';

// `tf.einsum` has no ellipsis, no broadcasting and no mixed precision, so this op is made of batched matrix products.

/** A tensor with a label for each of its axes. */
interface Operand {
  readonly value: Value;
  readonly labels: readonly string[];
}

/** Returns the terms of the inputs and of the output. Without an arrow, the output has the labels that occur once. */
function parse(equation: string): { readonly terms: string[]; readonly output: string } {
  const [left = '', output] = equation.replaceAll(' ', '').split('->');
  const once = (left.match(/[a-z]/gi) ?? []).filter((label) => left.indexOf(label) === left.lastIndexOf(label));
  return { terms: left.split(','), output: output ?? `...${once.sort().join('')}` };
}

/** Numbers an ellipsis's axes from its end, so that they broadcast: `...ij` with two such axes gives 1, 0, i, j. */
function labelsOf(term: string, ellipsisRank: number): string[] {
  const unnamed = identityOrder(ellipsisRank).reverse().map(String); // `identityOrder(n)` is 0, 1, …, n − 1.
  return (term.match(/\.\.\.|[a-z]/gi) ?? []).flatMap((label) => (label === '...' ? unnamed : [label]));
}

/** Computes ONNX's Einsum, like `torch.einsum`. A label is one letter of the equation, and names an axis. */
function einsum(equation: string, values: readonly Value[]): Value {
  const { terms, output } = parse(equation);
  const ellipsisRanks = values.map(({ shape }, index) => shape.length - labelsOf(terms[index] ?? '', 0).length);
  const outputLabels = labelsOf(output, Math.max(...ellipsisRanks));
  const sizes = new Map<string, number>();
  const shapeOf = (labels: readonly string[]): number[] => labels.map((label) => sizes.get(label) ?? 1);
  // An axis of size 1 is dropped, which broadcasts it.
  const operands = values.map((value, index): Operand => {
    const all = labelsOf(terms[index] ?? '', ellipsisRanks[index] ?? 0);
    if (all.length !== value.shape.length) throw new Error(`${equation} does not fit [${value.shape.join(', ')}]`);
    const labels = all.filter((_, axis) => value.shape[axis] !== 1);
    for (const label of labels) sizes.set(label, value.shape[all.indexOf(label)] as number);
    return { value: reshape(value, shapeOf(labels)), labels };
  });

  /** Returns a tensor with one axis for each group of labels, summed over all other labels. */
  function grouped({ value, labels }: Operand, groups: readonly (readonly string[])[]): tf.Tensor {
    const summed = labels.filter((label) => !groups.flat().includes(label));
    const axes = [...groups.flat(), ...summed].map((label) => labels.indexOf(label));
    const ordered = tensorOf(permute(value, axes));
    const shape = groups.map((group) => numElements(shapeOf(group)));
    return summed.length === 0 ? tf.reshape(ordered, shape) : tf.sum(tf.reshape(ordered, [...shape, -1]), -1);
  }

  // Operands are contracted from left to right. A label that both have is a batch axis if the output or a later operand
  // needs it, and is otherwise summed over.
  const product = operands.reduce((a, b, index) => {
    const needed = [...outputLabels, ...operands.slice(index + 1).flatMap(({ labels }) => labels)];
    const shared = a.labels.filter((label) => b.labels.includes(label));
    const batch = shared.filter((label) => needed.includes(label));
    const inner = shared.filter((label) => !needed.includes(label));
    const keptLabels = ({ labels }: Operand): string[] =>
      labels.filter((label) => needed.includes(label) && !shared.includes(label));
    const labels = [...batch, ...keptLabels(a), ...keptLabels(b)];
    const result = tf.matMul(grouped(a, [batch, keptLabels(a), inner]), grouped(b, [batch, inner, keptLabels(b)]));
    return { value: reshape(valueOf(result), shapeOf(labels)), labels };
  });
  // `grouped` orders the output's axes and sums over the rest, and the reshape restores the dropped axes of size 1.
  const nonUnitLabels = outputLabels.filter((label) => sizes.has(label));
  return reshape(valueOf(grouped(product, [nonUnitLabels])), shapeOf(outputLabels));
}

export const EINSUM: Op = {
  refuses: (node) =>
    parse(attribute(node, 'equation', '')).terms.some((term) => /([a-zA-Z]).*\1/.test(term)) ? 'a diagonal' : undefined,
  run: (inputs, node) => einsum(attribute(node, 'equation', ''), inputs as readonly Value[]),
};
