import type { Pointer } from '../c-api/declarations.ts';
import type { OpAttribute } from '../native-binding.ts';
import { type GraphNode, operationOf, type Predecessor } from './graph.ts';

/** Everything that is needed to add an op to a graph, or to add it again. */
export interface AddedOp {
  readonly type: string;
  readonly inputs: readonly (GraphNode | readonly GraphNode[])[];
  readonly attributes: readonly OpAttribute[];
  readonly numOutputs: number;
}

/** One checkpointed part of the forward pass. */
interface Section {
  /** Starts the section's backward pass. Its activations are now recomputed, but only once `gradient` exists. */
  begin(gradient: GraphNode): void;
}

interface RecordedOp extends AddedOp {
  readonly state: SectionState;
  /** The outputs of the op's recomputed copy, once an op has needed them. */
  recomputed?: readonly GraphNode[];
}

interface SectionState {
  /** The section's output, which is kept and never recomputed. */
  result: GraphNode | null;
  /** The gradient for which recomputed ops wait. It is null during the forward pass. */
  trigger: Predecessor | null;
}

/** Adds a copy of an op to the graph, which waits for the predecessors. */
type AddCopy = (op: AddedOp, predecessors: readonly Predecessor[]) => GraphNode[];

/**
 * Activation checkpointing (Chen et al., "Training Deep Nets with Sublinear Memory Cost", 2016) inside the graph. A backward op that
 * needs an activation of a checkpointed section gets it from a copy of the section's ops, so TensorFlow frees the original during the
 * forward pass.
 *
 * The first ops of the copy have a control edge from the gradient at the section's end. That edge also keeps TensorFlow from merging
 * the copy with the original, because it merges only ops with equal control inputs.
 */
export class Recomputation {
  readonly #addCopy: AddCopy;
  readonly #ops = new Map<Pointer, RecordedOp>();
  #openSection: SectionState | null = null;

  constructor(addCopy: AddCopy) {
    this.#addCopy = addCopy;
  }

  /** Makes the ops that `body` adds one section, whose output `resultOf` returns. Nested sections count as one. */
  scope<T>(body: () => T, resultOf: (value: T) => GraphNode): { readonly value: T; readonly section: Section } {
    const outer = this.#openSection;
    const state: SectionState = outer ?? { result: null, trigger: null };
    this.#openSection = state;
    try {
      const value = body();
      if (outer === null) state.result = resultOf(value);
      const beginBackward = (gradient: GraphNode): void => {
        state.trigger ??= operationOf(gradient);
      };
      return { value, section: { begin: beginBackward } };
    } finally {
      this.#openSection = outer;
    }
  }

  /** Records an op of the forward pass, if it lies in a section. */
  record(op: AddedOp, [firstOutput]: readonly GraphNode[]): void {
    if (this.#openSection !== null && firstOutput !== undefined) {
      this.#ops.set(firstOutput.output.oper, { ...op, state: this.#openSection });
    }
  }

  /** Returns what to read instead of `node`: its recomputed copy in its section's backward pass, or else itself. */
  insteadOf(node: GraphNode): GraphNode {
    const op = this.#ops.get(node.output.oper);
    if (op === undefined || op.state.trigger === null || isKept(node, op.state)) return node;
    op.recomputed ??= this.#recompute(op, op.state.trigger);
    return op.recomputed[node.output.index] as GraphNode;
  }

  /** Copies an op, after `insteadOf` has recursively copied the ops of the section that compute its inputs. */
  #recompute(op: RecordedOp, trigger: Predecessor): readonly GraphNode[] {
    const inputs = op.inputs.map((input) =>
      isNode(input) ? this.insteadOf(input) : input.map((node) => this.insteadOf(node)),
    );
    // An op with a recomputed input already waits for the trigger through that input.
    const hasRecomputedInput = inputs.flat().some((input, index) => input !== op.inputs.flat()[index]);
    return this.#addCopy({ ...op, inputs }, hasRecomputedInput ? [] : [trigger]);
  }
}

/** A section's output is kept, not recomputed. So are vectors such as batch norm statistics, because they are small. */
function isKept({ output, shape, isStatic }: GraphNode, { result }: SectionState): boolean {
  const isVector = isStatic && shape.length <= 1;
  return isVector || (output.oper === result?.output.oper && output.index === result.output.index);
}

function isNode(input: GraphNode | readonly GraphNode[]): input is GraphNode {
  return !Array.isArray(input);
}
