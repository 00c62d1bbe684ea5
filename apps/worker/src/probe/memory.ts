import { probeGroup, type Rendezvous } from './group.ts';

/** The result of `circlet doctor`'s test of an all-reduce between two workers on one host. */
export interface MemoryProbe {
  /** Whether the two workers can use shared memory. */
  readonly sharesMemory: boolean;
  /** The buffer's size divided by the duration of the all-reduce. */
  readonly bytesPerSecond: number;
}

/** The buffer has 16 MB, as much as about a dozen gradient buckets. */
const ELEMENTS = 4_000_000;
const ROUNDS = 5;

/**
 * Times an all-reduce with one other probe process. The fastest round counts, because other load only slows it down.
 *
 * @throws ConnectError, PeerLostError
 */
export async function probeMemory(rendezvous: Rendezvous): Promise<MemoryProbe> {
  await using group = await probeGroup(rendezvous);
  const buffer = new Float32Array(ELEMENTS).fill(1);
  let fastest = Infinity;
  for (let round = 0; round < ROUNDS; round++) {
    const begin = performance.now();
    await group.allReduce(buffer, { name: 'doctor' });
    fastest = Math.min(fastest, performance.now() - begin);
  }
  const expected = 2 ** ROUNDS;
  if (!buffer.every((value) => value === expected))
    throw new Error('the all-reduce between two workers of this host gives a wrong result');
  await group.barrier({ name: 'end' });
  return { sharesMemory: group.sharesMemory, bytesPerSecond: buffer.byteLength / (fastest / 1000) };
}
