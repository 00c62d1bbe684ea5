import { type OnnxNode, producersOf } from '../graph.ts';
import { attribute, type Op } from '../op.ts';
import { numbersOf } from '../value.ts';
import { chunks, positiveAxis, sliceAxis } from './indexing.ts';
import { reshape } from './shapes.ts';

/** Takes one part of a tensor. Its inputs are the tensor, the part's position, and the optional lengths of the parts. */
const PART: Op = {
  constantInputs: [1, 2],
  run([x, position, split], node) {
    const axis = positiveAxis(x, attribute(node, 'axis', 0));
    // As in `torch.split`, a vector lists each part's length, and a scalar is the length of all parts.
    const splitSizes = split === undefined ? [1] : numbersOf(split);
    const lengths = split?.shape.length === 1 ? splitSizes : chunks(x.shape[axis] as number, splitSizes[0] ?? 1);
    const [index = 0] = numbersOf(position);
    const length = lengths.at(index);
    if (length === undefined) throw new Error(`a sequence of ${lengths.length} has no element ${index}`);
    const start = lengths.slice(0, index).reduce((sum, each) => sum + each, 0);
    const part = sliceAxis(x, axis, start, start + length);
    return split === undefined && attribute(node, 'keepdims', 1) === 0
      ? reshape(part, x.shape.toSpliced(axis, 1))
      : part;
  },
};

/**
 * The exporters write `split`, `chunk` and `unbind` as a `SplitToSequence` whose elements are read by `SequenceAt`.
 * This makes each such read a slice of the tensor, so that the interpreter needs no sequences.
 */
export function withoutSequences(nodes: readonly OnnxNode[]): (OnnxNode & { readonly op?: Op })[] {
  const splits = producersOf(nodes.filter(({ opType }) => opType === 'SplitToSequence'));
  return nodes.map((node) => {
    const [sequence = '', position = ''] = node.inputs;
    const split = node.opType === 'SequenceAt' ? splits.get(sequence) : undefined;
    if (split === undefined) return node;
    const [x = '', lengths = ''] = split.inputs;
    return { ...node, inputs: [x, position, lengths], attributes: split.attributes, op: PART };
  });
}
