import { bitHash } from '@circlet/ops';
import type { Engine, Program, Variable } from '@circlet/tensorflow';
import * as tf from '@tensorflow/tfjs-core';
import { numValues } from '../plan/model.ts';
import { numReplicaSlices, sliceReplica, type TensorRange } from './replica-slices.ts';

/**
 * Hashes a replica in slices, which are consecutive ranges of its values. The ranks compare one slice's hash in each
 * step to detect corruption.
 */
export interface ReplicaHashes {
  /** The number of slices. Every value belongs to exactly one of them. */
  readonly numSlices: number;
  /** Returns the tensor ranges of a slice, which are the same on all ranks. */
  tensorsOf(index: number): readonly TensorRange[];
  /** Hashes a slice's current values on the device, and returns two 32-bit words. */
  hash(index: number): Promise<Int32Array>;
}

/**
 * Creates the hashes of `variables`. Each slice has its own graph, which is compiled at its first use. `ports: false`
 * says that such a graph has no collective ops.
 *
 * @param variables - They must be the same on all ranks, and in the same order.
 * @param requestedSlices - Default: {@link numReplicaSlices} of their size.
 */
export function replicaHashes(
  engine: Engine,
  variables: readonly Variable[],
  requestedSlices?: number,
): ReplicaHashes & Disposable {
  const tensors = variables.map((variable) => ({ name: variable.name, length: numValues([variable.spec]) }));
  const numSlices = requestedSlices ?? numReplicaSlices(tensors.reduce((sum, { length }) => sum + length, 0));
  const slices = sliceReplica(tensors, numSlices);
  const byName = new Map(variables.map((variable) => [variable.name, variable]));
  const programs = new Map<number, Program>();
  const programOf = (index: number): Program => {
    const program = programs.get(index) ?? compileHash(engine, index, slices[index] ?? [], byName);
    programs.set(index, program);
    return program;
  };
  const hashOf = async (index: number): Promise<Int32Array> => {
    if (slices[index]?.length === 0) return new Int32Array(2);
    // A step's last all-reduce waits for the hash.
    const { hash } = await programOf(index).run({}, { isNested: true });
    if (hash === undefined) throw new Error('the program of a slice gave no hash');
    using value = hash;
    return (await value.read()) as Int32Array;
  };
  // The hash of an abandoned step may still be running, and a graph allows one run at a time.
  let previous: Promise<unknown> = Promise.resolve();
  return {
    numSlices,
    tensorsOf: (index) => slices[index] ?? [],
    hash(index) {
      const hashing = previous.then(() => hashOf(index));
      previous = hashing.catch(() => undefined);
      return hashing;
    },
    [Symbol.dispose]: () => programs.forEach((program) => program[Symbol.dispose]()),
  };
}

function compileHash(
  engine: Engine,
  index: number,
  ranges: readonly TensorRange[],
  variables: ReadonlyMap<string, Variable>,
): Program {
  return engine.compile({
    name: `replica-slice-${index}`,
    precision: 'fp32',
    ports: false,
    cancellable: false,
    inputs: {},
    variables: Object.fromEntries(ranges.map(({ name }) => [name, variables.get(name) as Variable])),
    body({ variables: values }) {
      const parts = ranges.map(({ name, begin, end }) =>
        tf.slice(tf.reshape(values[name] as tf.Tensor, [-1]) as tf.Tensor1D, begin, end - begin),
      );
      return { hash: bitHash(tf.concat(parts)) };
    },
  });
}
