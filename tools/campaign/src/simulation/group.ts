import type { Group } from '@circlet/collective';
import { WINDOWS } from '@circlet/collective/internal';
import type { RingEnd } from './ring.ts';

/** Implements the `Group` operations that membership, step commits and state transfers use, over a simulated ring. */
export function simulatedGroup(end: RingEnd, size: number, generation: number): Group {
  const unused = (): never => {
    throw new Error('no simulated worker sums gradients');
  };
  const group: Group = {
    rank: end.rank,
    size,
    generation,
    sharesMemory: false,
    plan: { calibration: null, hosts: Array.from({ length: size }, (_, rank) => [rank]), streams: 1, rules: [] },
    async allReduce(buffer, { name, lane = 'bulk', signal }) {
      const own = buffer as Float32Array;
      own.set(summed(await end.exchange(name, lane, own.slice(), signal)));
    },
    allReduceTree: unused,
    reduceScatter: unused,
    sendToRoot: unused,
    async allGather<T extends Float32Array | Int32Array | Uint8Array>(
      local: T,
      _counts: readonly number[],
      { name, lane = 'bulk', signal }: Parameters<Group['allGather']>[2],
    ): Promise<T> {
      const parts = await end.exchange(name, lane, local.slice() as T, signal);
      return concatenated(parts).slice() as T;
    },
    async broadcast(buffer, root, { name, lane = 'bulk', signal }) {
      const all = await end.exchange(name, lane, end.rank === root ? buffer.slice() : null, signal);
      buffer.set(all[root] as Uint8Array);
    },
    async barrier({ name, lane = 'bulk', signal }) {
      await end.exchange(name, lane, null, signal);
    },
    abort: (reason) => end.abort(reason),
    [Symbol.asyncDispose]() {
      end.close();
      return Promise.resolve();
    },
  };
  return Object.assign(group, { [WINDOWS]: end.windows });
}

/** Memoizes a reduction, so that it is computed once for all ranks. */
function once<T extends readonly unknown[], R extends object>(make: (parts: T) => R): (parts: T) => R {
  const known = new WeakMap<T, R>();
  return (parts) => {
    const result = known.get(parts) ?? make(parts);
    known.set(parts, result);
    return result;
  };
}

const summed = once((parts: readonly Float32Array[]) => {
  const sum = new Float32Array(parts[0]?.length ?? 0);
  for (const part of parts)
    for (let at = 0; at < sum.length; at++) sum[at] = (sum[at] as number) + (part[at] as number);
  return sum;
});

const concatenated = once((parts: readonly (Float32Array | Int32Array | Uint8Array)[]) => {
  const [first = new Uint8Array()] = parts;
  const { constructor } = first;
  const whole = new (constructor as new (length: number) => typeof first)(
    parts.reduce((sum, { length }) => sum + length, 0),
  );
  let begin = 0;
  for (const part of parts) {
    whole.set(part, begin);
    begin += part.length;
  }
  return whole;
});
