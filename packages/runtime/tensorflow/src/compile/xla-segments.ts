// Divides a graph into segments, each of which XLA compiles as one program. The rule is that of `torch.compile`'s graph
// breaks: a segment ends only where something outside XLA needs a result. That is an op that XLA lacks, such as the queue of
// a collective op, or an op that must wait for another, as in activation checkpointing. A lone worker's step is one segment.
//
//     forward pass and the last layers' backward pass ─▶ further layers' backward pass ─▶ … ─▶ norms
//                                    └▶ bucket 0's all-reduce            └▶ bucket 1's all-reduce
//
// Convolutions, matrix products and sums keep the order in which they were traced. Any other op joins the first segment that needs
// it, where XLA can fuse it with its readers. So a segment never waits for a collective op that was traced after it ends.
import type { Pointer } from '../c-api/declarations.ts';
import type { FunctionBody } from './add-function.ts';
import { callKindOf } from './device-collectives.ts';
import type { RecordedOp } from './graph.ts';
import { PRODUCT_OPS } from './precision.ts';

/** These ops launch nothing, with or without XLA. */
const VIEWS: ReadonlySet<string> = new Set(['Identity', 'Reshape', 'ReadVariableOp']);

/** XLA fuses these ops into their readers, but would copy a result that leaves a segment. */
const SLICES: ReadonlySet<string> = new Set(['Slice', 'SplitV']);

/** A sum, such as a bias's gradient, frees a large input. Put off until it is needed, it would keep that input for the whole step. */
const ORDERED_OPS: ReadonlySet<string> = new Set([...PRODUCT_OPS, 'Sum', 'BiasAddGrad']);

const VARIABLE_READS: ReadonlySet<string> = new Set(['ReadVariableOp', 'ResourceGather']);

/** A step of the divided graph: the ops of a segment in traced order, or one op that TensorFlow's own kernel runs. */
export type Unit = { readonly segment: readonly RecordedOp[] } | { readonly op: RecordedOp };

/** Returns the units in an order in which they can run. Views, slices and constants are repeated wherever they are read. */
export function divideIntoSegments(body: FunctionBody, isCompiled: (op: RecordedOp) => boolean): Unit[] {
  const division = new Division(body, isCompiled);
  for (const { op, time } of division.breaks()) {
    if (isCompiled(op)) division.provide(op.predecessors, time);
    else division.runOutside(op, time);
  }
  division.provide([...body.outputs.map(({ output }) => output.oper), ...body.effects], Infinity);
  return division.units;
}

class Division {
  readonly units: Unit[] = [];
  readonly #ops: ReadonlyMap<Pointer, RecordedOp>;
  readonly #isCompiled: (op: RecordedOp) => boolean;
  readonly #positions: ReadonlyMap<Pointer, number>;
  readonly #constants = new Set<Pointer>();
  readonly #inSegments = new Set<Pointer>();
  readonly #outside = new Set<Pointer>();
  /** The compiled products and sums that are in no segment yet, the last one first. */
  readonly #ordered: RecordedOp[];

  constructor(body: FunctionBody, isCompiled: (op: RecordedOp) => boolean) {
    const ops = neededOps(body);
    this.#ops = new Map(ops.map((op) => [op.operation, op]));
    this.#positions = new Map(ops.map(({ operation }, position) => [operation, position]));
    this.#isCompiled = (op) => op.type !== 'Placeholder' && isCompiled(op);
    for (const op of ops.filter(this.#isCompiled)) {
      if (callKindOf(op) === undefined && dependenciesOf(op).every((operation) => this.#constants.has(operation)))
        this.#constants.add(op.operation);
    }
    this.#ordered = ops.filter((op) => ORDERED_OPS.has(op.type) && this.#isCompiled(op)).reverse();
    for (const op of ops.filter(({ type }) => type === 'Placeholder')) this.#addOutside(op);
  }

  /**
   * Lists the ops before which a segment may have to end. An op's time is the position of the last product or collective result
   * that it needs. So a gradient bucket, which is traced after the whole backward pass, leaves as soon as it is complete.
   */
  breaks(): { readonly op: RecordedOp; readonly time: number }[] {
    const times = new Map<Pointer, number>();
    const breaks = [];
    for (const [position, op] of [...this.#ops.values()].entries()) {
      const latestOf = (operations: readonly Pointer[]): number =>
        operations.reduce((latest, operation) => Math.max(latest, times.get(operation) ?? -1), -1);
      // A bucket's result is awaited where it was traced, after the backward pass.
      const isResult = op.type === 'QueueDequeueV2' || callKindOf(op) === 'wait';
      const time = isResult ? position : latestOf(dependenciesOf(op));
      // An update waits for the reads of its variable, which XLA orders within a program.
      const waits = op.predecessors.some((operation) => !VARIABLE_READS.has(this.#opAt(operation).type));
      if (!this.#isCompiled(op) && op.type !== 'Placeholder') breaks.push({ op, time });
      else if (waits) breaks.push({ op, time: latestOf(op.predecessors) });
      times.set(op.operation, PRODUCT_OPS.has(op.type) ? position : time);
    }
    return breaks.sort((a, b) => a.time - b.time);
  }

  runOutside(op: RecordedOp, time: number): void {
    this.provide(dependenciesOf(op), time);
    this.#addOutside(op);
  }

  /** Makes the results of some ops available outside XLA. If that takes a segment, it has all ordered ops up to a time. */
  provide(read: readonly Pointer[], time: number): void {
    const repeated = this.#collect(read, (op) => !this.#outside.has(op.operation) && this.#isFreeOutside(op));
    const roots = [...read, ...repeated.flatMap(dependenciesOf)].filter((operation) => {
      const op = this.#opAt(operation);
      return this.#isCompiled(op) && !this.#isFreeOutside(op) && !this.#inSegments.has(operation);
    });
    if (roots.length > 0) {
      while (this.#ordered.length > 0 && this.#positionOf(this.#ordered.at(-1) as RecordedOp) <= time)
        roots.push((this.#ordered.pop() as RecordedOp).operation);
      const isMissing = (op: RecordedOp): boolean =>
        this.#isCompiled(op) && (this.#isRepeated(op) || !this.#inSegments.has(op.operation));
      const segment = this.#collect(roots, isMissing);
      for (const { operation } of segment.filter((op) => !this.#isRepeated(op))) this.#inSegments.add(operation);
      this.units.push({ segment: this.#withConstantsAtFirstUse(segment) });
    }
    for (const op of repeated) this.#addOutside(op);
  }

  /** A constant is traced only once in a graph. Moving it to its first reader gives equal segments equal listings. */
  #withConstantsAtFirstUse(segment: readonly RecordedOp[]): RecordedOp[] {
    const ordered = new Set<RecordedOp>();
    const add = (op: RecordedOp): void => {
      if (ordered.has(op)) return;
      for (const operation of dependenciesOf(op)) if (this.#constants.has(operation)) add(this.#opAt(operation));
      ordered.add(op);
    };
    [...segment.filter(({ operation }) => !this.#constants.has(operation)), ...segment].forEach(add);
    return [...ordered];
  }

  #addOutside(op: RecordedOp): void {
    this.#outside.add(op.operation);
    // Only a program of XLA can call NCCL.
    this.units.push(callKindOf(op) === undefined ? { op } : { segment: [op] });
  }

  /** Returns the ops that pass a test, among these and the ones that they need in turn, in traced order. */
  #collect(operations: readonly Pointer[], test: (op: RecordedOp) => boolean): RecordedOp[] {
    const found = new Set(operations.map((operation) => this.#opAt(operation)).filter(test));
    // The loop also visits the ops that it adds.
    for (const op of found) {
      for (const operation of dependenciesOf(op)) if (test(this.#opAt(operation))) found.add(this.#opAt(operation));
    }
    return [...found].sort((a, b) => this.#positionOf(a) - this.#positionOf(b));
  }

  /** TensorFlow computes a constant only once, and XLA can crash on a program that returns one. */
  #isFreeOutside(op: RecordedOp): boolean {
    return this.#constants.has(op.operation) || (VIEWS.has(op.type) && op.predecessors.length === 0);
  }

  #isRepeated(op: RecordedOp): boolean {
    return this.#isFreeOutside(op) || (SLICES.has(op.type) && op.predecessors.length === 0);
  }

  #opAt(operation: Pointer): RecordedOp {
    return this.#ops.get(operation) as RecordedOp;
  }

  #positionOf({ operation }: RecordedOp): number {
    return this.#positions.get(operation) as number;
  }
}

/** Drops the ops on which no output or effect depends. The others keep their order. */
function neededOps({ graph, inputs, outputs, effects }: FunctionBody): RecordedOp[] {
  const needed = new Set([...[...inputs, ...outputs].map(({ output }) => output.oper), ...effects]);
  for (const op of graph.recorded.toReversed()) {
    if (needed.has(op.operation)) dependenciesOf(op).forEach((dependency) => needed.add(dependency));
  }
  return graph.recorded.filter(({ operation }) => needed.has(operation));
}

function dependenciesOf({ inputs, predecessors }: RecordedOp): Pointer[] {
  return [...inputs.flat().map(({ output }) => output.oper), ...predecessors];
}
