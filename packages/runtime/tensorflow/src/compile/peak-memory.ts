import type { GraphOutput, Pointer } from '../c-api/declarations.ts';
import { bytesPerElement, numElements } from '../dtypes.ts';

/** The output of these ops shares the memory of their first input. */
const VIEW_OPS: ReadonlySet<string> = new Set(['Bitcast', 'ExpandDims', 'Identity', 'Reshape', 'Squeeze']);

type SymbolicTensor = Readonly<{ output: GraphOutput; dtype: number; shape: readonly number[]; isStatic: boolean }>;

/** The memory of one tensor, with the positions of the op that creates it and of the last op that reads it. */
interface Allocation {
  readonly bytes: number;
  readonly firstOp: number;
  lastOp: number;
}

/**
 * Estimates the peak memory of a graph's intermediate tensors. It assumes that ops run in the order in which they were
 * added, and that a tensor is freed after its last use. Inputs, variables and the kernels' workspaces are not counted.
 */
export class PeakMemory {
  readonly #outputsOf = new Map<Pointer, readonly (Allocation | undefined)[]>();
  readonly #allocations: Allocation[] = [];
  /** These are the PartitionedCall ops. Their result has no known shape, so it is counted at the Reshape after it. */
  readonly #functionCalls = new Set<Pointer | undefined>();
  #numOps = 0;

  record(type: string, inputs: readonly SymbolicTensor[], outputs: readonly SymbolicTensor[]): void {
    const position = this.#numOps++;
    const inputAllocations = inputs.map(({ output }) => this.#outputsOf.get(output.oper)?.[output.index]);
    for (const allocation of inputAllocations) if (allocation !== undefined) allocation.lastOp = position;
    const isView = VIEW_OPS.has(type) && !this.#functionCalls.has(inputs[0]?.output.oper);
    const allocate = ({ isStatic, shape, dtype }: SymbolicTensor): Allocation | undefined => {
      if (isView) return inputAllocations[0];
      if (!isStatic || shape.length === 0) return undefined;
      const allocation = { bytes: numElements(shape) * bytesPerElement(dtype), firstOp: position, lastOp: position };
      this.#allocations.push(allocation);
      return allocation;
    };
    if (type === 'PartitionedCall') this.#functionCalls.add(outputs[0]?.output.oper);
    if (outputs[0] !== undefined) this.#outputsOf.set(outputs[0].output.oper, outputs.map(allocate));
  }

  /** Returns the peak in bytes, and frees the records. */
  finish(): number {
    const changes = new Array<number>(this.#numOps + 1).fill(0);
    for (const { bytes, firstOp, lastOp } of this.#allocations.splice(0)) {
      (changes[firstOp] as number) += bytes;
      (changes[lastOp + 1] as number) -= bytes;
    }
    this.#outputsOf.clear();
    this.#functionCalls.clear();
    let live = 0;
    let peak = 0;
    for (const change of changes) {
      live += change;
      peak = Math.max(peak, live);
    }
    return peak;
  }
}
