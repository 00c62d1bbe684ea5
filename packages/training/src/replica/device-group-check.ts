import type { Group } from '@circlet/collective';
import { allGather, allReduce, allReduceBucket, allReduceMax } from '@circlet/ops';
import type { DeviceLayout, Engine } from '@circlet/tensorflow';
import type * as tf from '@tensorflow/tfjs-core';
import { groupCollectives } from '../step/group-collectives.ts';
import { readAndDispose } from '../step/host-arrays.ts';

/** A tensor this long is exchanged in its own memory, like a large layer's gradient, and its shares need no padding. */
const LENGTH = 16_800;

/** The inputs are integers below this prime, so their sums are exact in float32. */
const PERIOD = 13;

const inputOf = (rank: number, index: number): number => (index * (rank + 1) + rank) % PERIOD;

/**
 * Runs collective ops of both streams on known values through NCCL, and returns the name of the first one that is wrong, or null.
 * All ranks of the process group must call this. On several nodes, NCCL carries only buckets.
 *
 * @param isRehearsal - Leaves out the exchange between the nodes, so only an error means anything.
 */
export async function checkDeviceGroup(
  engine: Engine,
  group: Group,
  layout: DeviceLayout,
  isRehearsal = false,
): Promise<string | null> {
  const { rank, size } = group;
  const ranks = Array.from({ length: size }, (_, each) => each);
  const sumAt = (index: number): number => ranks.reduce((sum, each) => sum + inputOf(each, index), 0);
  const expected: Record<string, (index: number) => number> = {
    'all-reduce': sumAt,
    maximum: (index) => Math.max(...ranks.map((each) => inputOf(each, index))),
    'all-gather': (index) => inputOf(Math.floor(index / LENGTH), index % LENGTH),
    bucket: sumAt,
  };
  const names = layout.numShares === null ? Object.keys(expected) : ['bucket'];
  using program = engine.compile({
    name: 'device-group-check',
    precision: 'fp32',
    ports: true,
    portsOnDevice: layout,
    xla: true,
    inputs: { values: { shape: [LENGTH], dtype: 'float32' } },
    variables: {},
    body({ inputs }) {
      const own = inputs['values'] as tf.Tensor;
      return {
        ...(layout.numShares === null && {
          'all-reduce': allReduce(own),
          maximum: allReduceMax(own),
          'all-gather': allGather(own, { counts: ranks.map(() => LENGTH), rank }),
        }),
        bucket: allReduceBucket([own], { name: 'bucket' })[0] as tf.Tensor,
      };
    },
  });
  const values = Float32Array.from({ length: LENGTH }, (_, index) => inputOf(rank, index));
  const outputs = await program.run({ values }, isRehearsal ? {} : { collectives: groupCollectives(group, 'fp32') });
  const results = await Promise.all(names.map((name) => readAndDispose(outputs[name])));
  const isWrong = (name: string, at: number): boolean =>
    results[at]?.some((value, index) => value !== expected[name]?.(index)) !== false;
  return names.find(isWrong) ?? null;
}
