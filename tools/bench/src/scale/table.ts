import { type Calibration, choosePlan, countTraffic, type Group } from '@circlet/collective';
import { type Cluster, type Exchange, predict, type StepProfile } from '@circlet/prediction';
import { exchangeEmbeddings, exchangeLabels, exchangeStatistics } from './head-ops.ts';

// The table describes `face-r100` with a sharded head and bf16 buckets, on nodes of eight GPUs with 100 Gb/s each.
const PER_NODE = 8;
const SHAPE = { images: 64, dimension: 512 };
const GRADIENT_BYTES = 2 * 65_156_160;

/** The megabytes of each bucket, and the share of the passes' memory traffic after which it leaves the null GPU. */
const BUCKETS = [
  { megabytes: 25.7, share: 0.38 },
  { megabytes: 26.2, share: 0.4 },
  { megabytes: 27.1, share: 0.49 },
  { megabytes: 27.1, share: 0.56 },
  { megabytes: 16.0, share: 0.63 },
  { megabytes: 7.1, share: 0.8 },
  { megabytes: 1.5, share: 1 },
];
/** The share of the passes after which the head runs. */
const HEAD_SHARE = 1 / 3;
/** PCIe 4 copies this much from or to pinned memory. */
const BUS_BYTES_PER_SECOND = 25e9;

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
  /** The host's time for a small op that leaves the graph, passes through shared memory and returns. */
  readonly roundTripSeconds: number;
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
  /** The hops between nodes that the head's ops and the gradient norm take in turn. The labels travel ahead. */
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
  const labels = await count((group) => exchangeLabels(group, SHAPE));
  const statistics = await count((group) => exchangeStatistics(group, SHAPE));
  // The large buffers of all ranks would not fit into one process. Their bytes are proportional to their length.
  const embeddings = await count((group) => exchangeEmbeddings(group, { ...SHAPE, dimension: 1 }));
  const gradients = await countTraffic({ hosts, algorithm: 'two-level' }, (group) =>
    group.allReduce(new Float32Array(workers), { name: 'bucket' }),
  );
  return {
    hops: statistics.hops + embeddings.hops,
    statisticsBytes: labels.bytes + statistics.bytes,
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

/** A predicted step lasts as long as the device computes, plus these two waits. */
export interface PredictedStep {
  readonly stepSeconds: number;
  /** The device's idle time in the head's four round trips through the host. */
  readonly headWaitSeconds: number;
  /** Its idle time after the backward pass, until the buckets have returned and the ranks have the gradient norm. */
  readonly tailWaitSeconds: number;
}

/** Simulates a step's collective ops, and adds the host's time and the copies for which the device waits. */
export function predictStep(workers: number, speeds: WorkerSpeeds): PredictedStep {
  const { deviceSeconds, roundTripSeconds } = speeds;
  const [batch, rowBytes] = [workers * SHAPE.images, 4 * SHAPE.dimension];
  const blocking = (name: string, kind: Exchange['kind'], bytes: number, share: number): Exchange => ({
    name,
    kind,
    bytes,
    lane: 'urgent',
    readySeconds: share * deviceSeconds,
  });
  const head = [
    blocking('embeddings', 'allGather', SHAPE.images * rowBytes, HEAD_SHARE),
    blocking('head/parts', 'allReduce', 8 * batch, HEAD_SHARE),
    blocking('head/parts', 'allReduce', 12 * batch, HEAD_SHARE),
    blocking('head/embeddings', 'reduceScatter', batch * rowBytes, HEAD_SHARE),
  ];
  const buckets = BUCKETS.map(({ megabytes, share }, index): Exchange => ({
    name: `bucket${index}`,
    kind: 'allReduce',
    lane: 'bulk',
    // A profile counts four bytes for each value.
    bytes: 2e6 * megabytes,
    readySeconds: Math.min(deviceSeconds, share * deviceSeconds + (1e6 * megabytes) / BUS_BYTES_PER_SECOND),
  }));
  const waitFor = (exchanges: readonly Exchange[]): number => simulate(workers, speeds, exchanges) - deviceSeconds;
  // The embeddings and their gradient cross the bus in full and as this rank's share, and five numbers an image twice.
  const headCopySeconds = (2 * (batch + SHAPE.images) * rowBytes + 2 * 20 * batch) / BUS_BYTES_PER_SECOND;
  const headWaitSeconds = waitFor(head) + head.length * roundTripSeconds + headCopySeconds;
  // A copy to the device waits for all queued kernels. So if the host runs ahead, no sum returns during the backward pass.
  const bucketSeconds = Math.max(waitFor(buckets) + roundTripSeconds, GRADIENT_BYTES / BUS_BYTES_PER_SECOND);
  const normSeconds = waitFor([blocking('gradient norm', 'allReduce', 16, 1)]) + roundTripSeconds;
  const tailWaitSeconds = bucketSeconds + normSeconds;
  return { stepSeconds: deviceSeconds + headWaitSeconds + tailWaitSeconds, headWaitSeconds, tailWaitSeconds };
}

/** Returns the seconds of the passes and these ops, with the best algorithm. */
function simulate(workers: number, speeds: WorkerSpeeds, exchanges: readonly Exchange[]): number {
  const cluster: Cluster = {
    workers,
    workersPerHost: PER_NODE,
    link: LINK,
    localLink: { bytesPerSecond: speeds.memoryBytesPerSecond, latencySeconds: 0 },
    laneBytesPerSecond: speeds.networkBytesPerSecond,
    addBytesPerSecond: ADD_BYTES_PER_SECOND,
  };
  const profile: StepProfile = {
    version: 1,
    name: 'face-r100',
    measured: { when: '', command: '', engine: '', machine: '', workers, threads: null, steps: 1 },
    images: SHAPE.images,
    wire: 'bf16',
    dataSeconds: 0,
    computeSeconds: speeds.deviceSeconds,
    settleSeconds: 0,
    applySeconds: 0,
    computeSpread: 0,
    exchanges,
  };
  const times = (['two-level', 'halving-doubling'] as const).map((algorithm) => {
    const strategy = { algorithm, wire: 'bf16', lanes: 1, accumulation: 1, chunkBytes: 2_097_152 } as const;
    return predict({ profile, cluster, strategy, spread: 0 }).stepSeconds;
  });
  return Math.min(...times);
}
