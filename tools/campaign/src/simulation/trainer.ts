import type { Group } from '@circlet/collective';
import { classRange } from '@circlet/loss';
import type { HostBuffer } from '@circlet/tensorflow';
import type { PendingStep, Trainer, TrainerOptions } from '@circlet/training';
import { BACKBONE, HEAD_TENSORS, hostBuffer, isEqual, NUM_CLASSES, rowsOf, valuesOf } from './head.ts';
import type { History, Replica } from './history.ts';
import type { SimulatedProcess } from './process.ts';
import { INERT, type WorkerCode } from './worker-code.ts';

/** A simulated trainer, whose weights are only the history of the steps that it applied. */
export interface SimulatedTrainer extends Trainer {
  readonly held: Replica;
  readonly group: Group | null;
  /** Tells whether it has the rows of this rank that belong to its other weights. */
  hasRowsOf(place: Place): boolean;
}

export type Place = NonNullable<TrainerOptions['place']>;

interface SimulatedStep extends PendingStep {
  readonly batch: number;
  readonly generation: number;
}

export interface TrainerDependencies {
  readonly process: SimulatedProcess;
  readonly history: History;
  readonly run: () => number;
  /** The real access to a shard. It is null if the head is replicated. */
  readonly shardedHead: WorkerCode['shardedHead'] | null;
  /** Returns the time that one step's gradients take. */
  readonly computeMs: () => number;
  readonly isFinite: (batch: number) => boolean;
  /** Is called before a step, and before the rows of a shard are allocated, with the number of classes. */
  readonly needsMemory: (use: 'step' | 'rows', numClasses: number) => Promise<void>;
  /** Is called if ranks all-reduce gradients of different batches or from different weights. */
  readonly onMixed: (problem: string) => void;
  readonly onApplied: (replica: Replica, before: Replica) => void;
}

/** Applying a step takes this long. */
const APPLY_MS = 5;

export function simulatedTrainer(
  dependencies: TrainerDependencies,
  place: Place,
  firstRows?: TrainerOptions['rows'],
): SimulatedTrainer {
  const { process, history, run, shardedHead, computeMs, isFinite, needsMemory, onMixed, onApplied } = dependencies;
  let held = history.fresh;
  let group: Group | null = null;
  const rows = new Map([...(firstRows ?? [])].map(([name, buffer]) => [name, valuesOf(buffer)]));
  const rowsAt = (name: string, { rank, size }: Place): Float32Array => {
    const { firstClass, numRows } = classRange(NUM_CLASSES, rank, size);
    return rowsOf(held, name, firstClass, numRows);
  };
  const hasRowsOf = (other: Place): boolean =>
    HEAD_TENSORS.every((name) => isEqual(rows.get(name) ?? new Float32Array(), rowsAt(name, other)));
  const become = (replica: Replica): void => {
    held = replica;
    if (shardedHead !== null) HEAD_TENSORS.forEach((name) => rows.set(name, rowsAt(name, place)));
  };
  const engine = {
    hold: ({ name }: { name: string }) => Promise.resolve(hostBuffer((rows.get(name) ?? new Float32Array()).slice())),
    allocate({ shape: [numClasses = 0] }: HostBuffer['spec']): HostBuffer {
      void needsMemory('rows', numClasses);
      return hostBuffer(new Float32Array(numClasses));
    },
  };
  const variables = HEAD_TENSORS.map((name) => ({
    name,
    spec: { shape: [0, 1] },
    write: (buffer: HostBuffer) => rows.set(name, valuesOf(buffer)),
  }));
  const plan = { numClasses: NUM_CLASSES, weightsPerClass: 1 };
  const backbone = () => ({ shape: [1], values: Float32Array.of(held.id) });
  const embed: Trainer['embed'] = (_images, count) => Promise.resolve(new Float32Array(count).fill(held.id));
  return {
    head: shardedHead?.(engine as never, variables as never, plan as never, place),
    hasRowsOf,
    get held() {
      return held;
    },
    get group() {
      return group;
    },
    get step() {
      return held.step;
    },
    numParameters: 1,
    gradientShapes: [],
    flopsPerStep: 0,
    planHash: 'simulated',
    async gradients(microBatches, signal, commitFlags) {
      // In the simulation, a micro-batch has one item, which is the number of its batch.
      const batch = microBatches[0]?.items[0] ?? -1;
      const { size, generation } = group as Group;
      await needsMemory('step', Math.floor(NUM_CLASSES / place.size));
      await process.sleep(computeMs(), signal);
      await commitFlags?.prepare?.();
      commitFlags?.mark();
      // The sums of the last bucket tell whether all ranks have the same batch and the same weights.
      const own = [batch, held.id];
      const bucket = Float32Array.of(...own, ...(commitFlags?.marks ?? []));
      await group?.allReduce(bucket, { name: 'gradients', ...(signal && { signal }) });
      commitFlags?.marks.set(bucket.subarray(own.length));
      if (own.some((value, at) => bucket[at] !== size * value))
        onMixed(`the gradients of batch ${batch} after replica ${held.id} were summed with others`);
      const finite = isFinite(batch);
      const loss = finite ? 1 : NaN;
      return { ...UNMEASURED, loss, gradientNorm: loss, finite, batch, generation } satisfies SimulatedStep;
    },
    async apply(pending) {
      const { batch, generation } = pending as SimulatedStep;
      await process.sleep(APPLY_MS);
      const before = held;
      if (shardedHead !== null && !hasRowsOf(place)) onMixed(`step ${held.step} was applied to the rows of another`);
      become(history.after(before, { batch, generation, run: run() }));
      onApplied(held, before);
    },
    discard: INERT,
    embed,
    features: embed,
    embedInTrainingMode: embed,
    snapshot: () => Promise.resolve({ step: held.step, tensors: new Map([[BACKBONE, backbone()]]) }),
    hold() {
      const { shape, values } = backbone();
      const tensor = { shape, read: () => Promise.resolve(values), [Symbol.dispose]: INERT };
      return { step: held.step, tensors: new Map([[BACKBONE, tensor]]), [Symbol.dispose]: INERT };
    },
    restore({ tensors }) {
      held = history.at(tensors.get(BACKBONE)?.values[0] ?? -1);
      return Promise.resolve();
    },
    loadWeights: INERT,
    startOver: () => become(history.fresh),
    regroup: (next) => (group = next),
    compileAhead: () => false,
    replica: { numSlices: 1, tensorsOf: () => [], hash: () => Promise.resolve(Int32Array.of(held.id, 0)) },
    weightsHash: () => Promise.resolve(String(held.id)),
    [Symbol.asyncDispose]: () => Promise.resolve(),
  };
}

const UNMEASURED = {
  learningRate: 1,
  beginMs: 0,
  passes: [],
  exchanges: [],
  similarities: null,
  statistics: { meanPositive: 0, meanNegative: 0, pastBoundary: 0, validAnchors: 0 },
  seconds: { forwardBackward: 0, gatherWait: 0, allReduceWait: 0, allReduce: 0, allReduceHidden: 0 },
};
