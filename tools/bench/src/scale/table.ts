import { type Calibration, choosePlan, countTraffic, type Group } from '@circlet/collective';
import { type Cluster, type Exchange, predict, type StepProfile } from '@circlet/prediction';
import { exchangeEmbeddings, exchangeStatistics } from './head-ops.ts';

// The table describes `face-r100` with a sharded head and bf16 buckets, on nodes of eight GPUs with 100 Gb/s each.
const PER_NODE = 8;
const SHAPE = { images: 64, dimension: 512 };
const GRADIENT_BYTES = 2 * 65_156_160;
const NUM_BUCKETS = 5;

const LINK = { bytesPerSecond: (0.94 * 100e9) / 8, latencySeconds: 100e-6 };
const ADD_BYTES_PER_SECOND = 13e9;

/** The measured speeds of one worker. */
export interface WorkerSpeeds {
  /** The time that its GPU needs for a step. */
  readonly deviceSeconds: number;
  /** The bytes that it sends in a second of an encrypted all-reduce over TCP, with one core. It receives as many. */
  readonly networkBytesPerSecond: number;
  /** The same for an all-reduce through shared memory. */
  readonly memoryBytesPerSecond: number;
}

function calibrationOf({ networkBytesPerSecond, memoryBytesPerSecond }: WorkerSpeeds): Calibration {
  return {
    latencySeconds: LINK.latencySeconds,
    secondsPerByte: 1 / Math.min(LINK.bytesPerSecond, PER_NODE * networkBytesPerSecond),
    secondsPerFrame: 0,
    secondsPerSummedByte: 1 / ADD_BYTES_PER_SECOND,
    localSecondsPerByte: 2 / memoryBytesPerSecond,
    streams: 1,
  };
}

/** The network traffic of one step. The bytes are those that the busiest node sends. */
export interface StepTraffic {
  /** The hops between nodes that the head's ops take in turn. */
  readonly hops: number;
  readonly statisticsBytes: number;
  readonly embeddingBytes: number;
  readonly gradientBytes: number;
}

/** Runs a step's collective ops on all ranks in this process, and counts their messages. */
export async function countStep(workers: number, speeds: WorkerSpeeds): Promise<StepTraffic> {
  const hosts = Array.from({ length: workers / PER_NODE }, (_, node) =>
    Array.from({ length: PER_NODE }, (_unused, local) => node * PER_NODE + local),
  );
  const plan = choosePlan(calibrationOf(speeds), hosts, {});
  const count = async (run: (group: Group) => Promise<boolean>) => {
    const { hops, bytesByHost } = await countTraffic({ hosts, plan: () => plan }, async (group) => {
      if (!(await run(group))) throw new Error(`rank ${group.rank}: wrong sums`);
    });
    return { hops, bytes: Math.max(...bytesByHost) };
  };
  const statistics = await count((group) => exchangeStatistics(group, SHAPE));
  // The large buffers of all ranks would not fit into one process. Their bytes are proportional to their length.
  const embeddings = await count((group) => exchangeEmbeddings(group, { ...SHAPE, dimension: 1 }));
  const gradients = await countTraffic({ hosts, algorithm: 'two-level' }, (group) =>
    group.allReduce(new Float32Array(workers), { name: 'bucket' }),
  );
  return {
    hops: statistics.hops + embeddings.hops,
    statisticsBytes: statistics.bytes,
    embeddingBytes: embeddings.bytes * SHAPE.dimension,
    gradientBytes: (Math.max(...gradients.bytesByHost) * GRADIENT_BYTES) / (4 * workers),
  };
}

/** Returns the CPU time that the workers of one node spend on a step's collective ops. */
export function cpuSecondsOfNode(traffic: StepTraffic, speeds: WorkerSpeeds): number {
  const networkBytes = traffic.statisticsBytes + traffic.embeddingBytes + traffic.gradientBytes;
  const memoryBytes = 2 * (PER_NODE - 1) * GRADIENT_BYTES;
  return networkBytes / speeds.networkBytesPerSecond + memoryBytes / speeds.memoryBytesPerSecond;
}

/** Simulates a step with the best algorithm. The forward pass takes a third of the device's time. */
export function predictStep(workers: number, speeds: WorkerSpeeds): number {
  const computeSeconds = speeds.deviceSeconds;
  const cluster: Cluster = {
    workers,
    workersPerHost: PER_NODE,
    link: LINK,
    localLink: { bytesPerSecond: speeds.memoryBytesPerSecond, latencySeconds: 0 },
    laneBytesPerSecond: speeds.networkBytesPerSecond,
    addBytesPerSecond: ADD_BYTES_PER_SECOND,
  };
  const [batch, rowBytes] = [workers * SHAPE.images, 4 * SHAPE.dimension];
  const blocking = (name: string, kind: Exchange['kind'], bytes: number, share: number): Exchange => ({
    ...{ name, kind, bytes },
    lane: 'urgent',
    readySeconds: share * computeSeconds,
  });
  const buckets = Array.from({ length: NUM_BUCKETS }, (_, index): Exchange => ({
    name: `bucket${index}`,
    kind: 'allReduce',
    lane: 'bulk',
    // A profile counts four bytes for each value.
    bytes: (2 * GRADIENT_BYTES) / NUM_BUCKETS,
    readySeconds: (computeSeconds * (1 + (2 * (index + 1)) / NUM_BUCKETS)) / 3,
  }));
  const profile: StepProfile = {
    version: 1,
    name: 'face-r100',
    measured: { when: '', command: '', engine: '', machine: '', workers, threads: null, steps: 1 },
    images: SHAPE.images,
    wire: 'bf16',
    ...{ dataSeconds: 0, computeSeconds, settleSeconds: 0, applySeconds: 0, computeSpread: 0 },
    exchanges: [
      blocking('labels', 'allGather', 4 * SHAPE.images, 0),
      blocking('embeddings', 'allGather', SHAPE.images * rowBytes, 1 / 3),
      blocking('head/parts', 'allReduce', 8 * batch, 1 / 3),
      blocking('head/parts', 'allReduce', 12 * batch, 1 / 3),
      blocking('head/embeddings', 'reduceScatter', batch * rowBytes, 1 / 3),
      ...buckets,
      blocking('head/squaredNorm', 'allReduce', 4, 1),
      blocking('gradient norm', 'allReduce', 12, 1),
    ],
  };
  const times = (['two-level', 'halving-doubling'] as const).map((algorithm) => {
    const strategy = { algorithm, wire: 'bf16', lanes: 1, accumulation: 1, chunkBytes: 2_097_152 } as const;
    return predict({ profile, cluster, strategy, spread: 0 }).stepSeconds;
  });
  return Math.min(...times);
}
