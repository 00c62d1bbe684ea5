import { probeGroup, type Rendezvous } from './group.ts';
import { probeTensorflow } from './tensorflow.ts';
import { probeTraining, type TrialSettings } from './training.ts';

/** The buffer has 16 MB, as much as about a dozen gradient buckets. */
const ELEMENTS = 4_000_000;

const ROUNDS = 5;

/**
 * Runs one of `circlet doctor`'s tests of this host, and sends the parent process the result or the error. In a test
 * with several ranks, the parent also relays their socket addresses.
 *
 * @param settings - The training probe's settings as JSON.
 */
export async function runProbe(probeName: string, settings = '{}'): Promise<void> {
  // Without a parent, `process.send` is undefined, and the promise resolves at once.
  const send = (message: unknown): Promise<void> =>
    new Promise((resolve) => process.send?.(message, undefined, undefined, () => resolve()) ?? resolve());
  const rendezvous: Rendezvous = async (endpoints) => {
    const answer = new Promise((resolve) => process.once('message', resolve)) as ReturnType<Rendezvous>;
    await send({ endpoints });
    return answer;
  };
  const probe = (): Promise<unknown> => {
    if (probeName === 'training') return probeTraining(JSON.parse(settings) as TrialSettings, rendezvous);
    return probeName === 'memory' ? probeSharedMemory(rendezvous) : probeTensorflow();
  };
  try {
    await send({ found: await probe() });
  } catch (error) {
    const { code, message } = error as Error & { code?: unknown };
    await send({ failed: { code: typeof code === 'string' ? code : '', message } });
  }
}

/** The result of `circlet doctor`'s test of an all-reduce between two workers on one host. */
interface MemoryProbe {
  /** Whether the two workers can use shared memory. */
  readonly sharesMemory: boolean;
  /** The buffer's size divided by the duration of the all-reduce. */
  readonly bytesPerSecond: number;
}

/**
 * Times an all-reduce with one other probe process. The fastest round counts, because other load only slows it down.
 *
 * @throws ConnectError, PeerLostError
 */
async function probeSharedMemory(rendezvous: Rendezvous): Promise<MemoryProbe> {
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
