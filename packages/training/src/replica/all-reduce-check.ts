import type { Group } from '@circlet/collective';
import { allReduce } from '@circlet/ops';
import type { Collectives, DeviceTensor, Engine } from '@circlet/tensorflow';
import type { Tensor } from '@tensorflow/tfjs-core';
import { AllReduceCheckError } from '../errors.ts';
import { groupCollectives } from '../step/group-collectives.ts';

/** Checks before training that an all-reduce is right on the gradients' whole path: device, graph, process group. */
export interface AllReduceCheck extends Disposable {
  /**
   * All ranks of the group must call this at the same point.
   *
   * @throws AllReduceCheckError (`CIRCLET_TRAINING_ALL_REDUCE`) if the device does not receive the expected sum
   */
  run(group: Group, signal?: AbortSignal): Promise<void>;
}

/** A tensor this long is all-reduced in its own memory, like a large layer's gradient. Shorter ones are copied. */
const LENGTH = 16_384;

/** Inputs are integers below this prime, so float32 sums are exact in any order for up to 65,000 ranks. */
const PERIOD = 251;

/** The host adds this to the sum. Without it, a single rank could not tell its input from the result. */
const HOST_OFFSET = 1_000;

/** Compiles the check once, as a graph with collective ops. It can then run with groups of any size. */
export function allReduceCheck(engine: Engine): AllReduceCheck {
  const spec = { shape: [LENGTH], dtype: 'float32' } as const;
  const program = engine.compile({
    name: 'all-reduce-check',
    precision: 'fp32',
    ports: true,
    inputs: { values: spec },
    variables: {},
    // The `bulk` lane is the communication stream that carries the gradients.
    body: ({ inputs }) => ({ sums: allReduce(inputs['values'] as Tensor, { name: 'check', lane: 'bulk' }) }),
  });
  return {
    async run(group, signal) {
      const collectives = groupCollectives(group, 'fp32');
      const input = Float32Array.from({ length: LENGTH }, (_, index) => inputOf(group.rank, index));
      using values = engine.upload(spec, input);
      const withOffset: Collectives = {
        ...collectives,
        async allReduce(port, buffers, stop) {
          await collectives.allReduce(port, buffers, stop);
          buffers.forEach((buffer) => buffer.forEach((sum, index) => (buffer[index] = sum + HOST_OFFSET)));
        },
      };
      const outputs = await program.run({ values }, { ...(signal && { signal }), collectives: withOffset });
      using sums = outputs['sums'] as DeviceTensor;
      const actual = await sums.read();
      const expected = expectedSums(group.size);
      const index = actual.findIndex((sum, position) => sum !== expected[position % PERIOD]);
      if (index >= 0) {
        const values = { index, expected: expected[index % PERIOD] as number, got: actual[index] as number };
        throw new AllReduceCheckError(engine.description, group.size, values);
      }
    },
    [Symbol.dispose]: () => program[Symbol.dispose](),
  };
}

/** Returns a test pattern whose nonzero slope and offset depend on the rank, so that misplaced values show. */
function inputOf(rank: number, index: number): number {
  return (index * (1 + (rank % (PERIOD - 1))) + rank + 1) % PERIOD;
}

/** Returns the first PERIOD sums, after which they repeat. */
function expectedSums(worldSize: number): number[] {
  return Array.from({ length: PERIOD }, (_, index) => {
    let sum = HOST_OFFSET;
    for (let rank = 0; rank < worldSize; rank++) sum += inputOf(rank, index);
    return sum;
  });
}
