import { type Calibration, choosePlan, countTraffic, type Group } from '@circlet/collective';
import { type Cluster, type Exchange, predict, type StepProfile } from '@circlet/prediction';
import { BUCKETS, DIMENSION, GRADIENT_BYTES, HEAD_SHARE, NUM_IN_FLIGHT, PER_NODE } from './face-r100.ts';
import { exchangeEmbeddings, exchangeLabels, exchangeStatistics } from './head-ops.ts';

/** PCIe 4 copies this much from or to pinned memory. */
const BUS_BYTES_PER_SECOND = 25e9;

/** The device is assumed to wait this long for a call to NCCL, besides the time for its bytes. */
const NCCL_CALL_SECONDS = 100e-6;

const LINK = { bytesPerSecond: (0.94 * 100e9) / 8, latencySeconds: 100e-6 };
const ADD_BYTES_PER_SECOND = 13e9;

/** One worker's share of a step, and its speeds. `HostSpeeds` explains the rates. */
export interface WorkerSpeeds {
  readonly images: number;
  /** The time that its GPU needs for these images. */
  readonly deviceSeconds: number;
  /** The threads that share its ops in shared memory. */
  readonly threads: number;
  readonly memoryBytesPerSecond: number;
  readonly networkBytesPerSecond: number;
  readonly pipelineBytesPerSecond: number;
  readonly copyBytesPerSecond: number;
  readonly frameSeconds: number;
  readonly roundTripSeconds: number;
  /** NCCL's bus bandwidth within a node. Without it, the workers exchange through their host. */
  readonly ncclBytesPerSecond?: number | undefined;
}

function calibrationOf({
  networkBytesPerSecond,
  memoryBytesPerSecond,
  threads,
  frameSeconds,
}: WorkerSpeeds): Calibration {
  return {
    latencySeconds: LINK.latencySeconds,
    secondsPerByte: 1 / Math.min(LINK.bytesPerSecond, PER_NODE * networkBytesPerSecond),
    secondsPerFrame: frameSeconds,
    secondsPerSummedByte: 1 / ADD_BYTES_PER_SECOND,
    localSecondsPerByte: 2 / (threads * memoryBytesPerSecond),
    localHops: 1,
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
  const shape = { images: speeds.images, dimension: DIMENSION };
  const plan = choosePlan(calibrationOf(speeds), hosts, {});
  const count = async (run: (group: Group) => Promise<boolean>) => {
    const { hops, bytesByHost } = await countTraffic({ hosts, plan: () => plan }, async (group) => {
      if (!(await run(group))) throw new Error(`rank ${group.rank}: wrong sums`);
    });
    return { hops, bytes: Math.max(...bytesByHost) };
  };
  const labels = await count((group) => exchangeLabels(group, shape));
  const statistics = await count((group) => exchangeStatistics(group, shape));
  // The large buffers of all ranks would not fit into one process. Their bytes are proportional to their length.
  const embeddings = await count((group) => exchangeEmbeddings(group, { ...shape, dimension: 1 }));
  const gradients = await countTraffic({ hosts, algorithm: 'two-level' }, (group) =>
    group.allReduce(new Float32Array(workers), { name: 'bucket' }),
  );
  return {
    hops: statistics.hops + embeddings.hops,
    statisticsBytes: labels.bytes + statistics.bytes,
    embeddingBytes: embeddings.bytes * DIMENSION,
    gradientBytes: (Math.max(...gradients.bytesByHost) * GRADIENT_BYTES) / (4 * workers),
  };
}

/** Returns the CPU time that the workers of one node spend on the bytes of a step's collective ops. */
export function cpuSecondsOfNode(traffic: StepTraffic, speeds: WorkerSpeeds): number {
  const networkBytes = traffic.statisticsBytes + traffic.embeddingBytes + traffic.gradientBytes;
  const memoryBytes = speeds.ncclBytesPerSecond !== undefined ? 0 : 2 * (PER_NODE - 1) * GRADIENT_BYTES;
  return networkBytes / speeds.networkBytesPerSecond + memoryBytes / speeds.memoryBytesPerSecond;
}

/** A predicted step lasts as long as the device computes, plus these two waits. */
export interface PredictedStep {
  readonly stepSeconds: number;
  /** The device's idle time in the head's four collective ops. */
  readonly headWaitSeconds: number;
  /** Its idle time after the backward pass, until the buckets have returned and the ranks have the gradient norm. */
  readonly tailWaitSeconds: number;
}

/** Simulates a step's collective ops, and adds the host's time and the copies for which the device waits. */
export function predictStep(workers: number, speeds: WorkerSpeeds): PredictedStep {
  const { deviceSeconds, roundTripSeconds, ncclBytesPerSecond: nccl } = speeds;
  const [batch, rowBytes] = [workers * speeds.images, 4 * DIMENSION];
  const blocking = (name: string, kind: Exchange['kind'], bytes: number, share: number): Exchange => ({
    name,
    kind,
    bytes,
    lane: 'urgent',
    readySeconds: share * deviceSeconds,
  });
  const head = [
    blocking('embeddings', 'allGather', speeds.images * rowBytes, HEAD_SHARE),
    blocking('head/parts', 'allReduce', 8 * batch, HEAD_SHARE),
    blocking('head/parts', 'allReduce', 12 * batch, HEAD_SHARE),
    blocking('head/embeddings', 'reduceScatter', batch * rowBytes, HEAD_SHARE),
  ];
  // With NCCL, a rank downloads only its share of a bucket, or on one node nothing.
  const copiedShare = nccl === undefined ? 1 : Number(workers > PER_NODE) / PER_NODE;
  const buckets = BUCKETS.map(({ megabytes, share }, index): Exchange => ({
    name: `bucket${index}`,
    kind: 'allReduce',
    lane: 'bulk',
    // A profile counts four bytes for each value.
    bytes: 2e6 * megabytes,
    readySeconds: Math.min(
      deviceSeconds,
      share * deviceSeconds + (copiedShare * 1e6 * megabytes) / BUS_BYTES_PER_SECOND,
    ),
  }));
  const waitFor = (exchanges: readonly Exchange[], changes: Partial<WorkerSpeeds> = {}): number =>
    simulate(workers, { ...speeds, ...changes }, exchanges) - deviceSeconds;
  const normSeconds = waitFor([blocking('gradient norm', 'allReduce', 16, 1)]) + roundTripSeconds;
  const stepWith = (headWaitSeconds: number, bucketSeconds: number): PredictedStep => {
    const tailWaitSeconds = bucketSeconds + normSeconds;
    return { stepSeconds: deviceSeconds + headWaitSeconds + tailWaitSeconds, headWaitSeconds, tailWaitSeconds };
  };
  if (nccl !== undefined && workers === PER_NODE) {
    const direct = { threads: 1, memoryBytesPerSecond: nccl };
    return stepWith(
      waitFor(head, direct) + head.length * NCCL_CALL_SECONDS,
      waitFor(buckets, direct) + NCCL_CALL_SECONDS,
    );
  }
  // Each 2 MiB of embeddings get a thread. The main thread copies those that it exchanges with other nodes three times.
  const headThreads = workers === PER_NODE ? 1 : Math.min(speeds.threads, Math.ceil((batch * rowBytes) / 2 ** 21));
  const hostCopySeconds = (3 * batch * rowBytes) / PER_NODE / speeds.copyBytesPerSecond;
  // The embeddings and their gradient cross the bus in full and as this rank's share, and five numbers an image twice.
  const headCopySeconds = (2 * (batch + speeds.images) * rowBytes + 2 * 20 * batch) / BUS_BYTES_PER_SECOND;
  const headWaitSeconds =
    waitFor(head, { threads: headThreads }) + hostCopySeconds + head.length * roundTripSeconds + headCopySeconds;
  // A copy to the device waits for all queued kernels. So if the host runs ahead, no sum returns during the backward pass.
  const sumSeconds = waitFor(buckets, nccl === undefined ? {} : { memoryBytesPerSecond: Infinity }) + roundTripSeconds;
  const bucketSeconds = Math.max(sumSeconds, (copiedShare * GRADIENT_BYTES) / BUS_BYTES_PER_SECOND);
  if (nccl === undefined) return stepWith(headWaitSeconds, bucketSeconds);
  // The device itself waits for each bucket's reduce-scatter and all-gather.
  const phaseSeconds = buckets.length * NCCL_CALL_SECONDS + ((1 - 1 / PER_NODE) * GRADIENT_BYTES) / nccl;
  return stepWith(headWaitSeconds, bucketSeconds + 2 * phaseSeconds);
}

/** Returns the seconds of the passes and these ops. */
function simulate(workers: number, speeds: WorkerSpeeds, exchanges: readonly Exchange[]): number {
  const cluster: Cluster = {
    workers,
    workersPerHost: PER_NODE,
    link: { ...LINK, bytesPerSecond: Math.min(LINK.bytesPerSecond, PER_NODE * speeds.pipelineBytesPerSecond) },
    localLink: { bytesPerSecond: speeds.threads * speeds.memoryBytesPerSecond, latencySeconds: 0 },
    laneBytesPerSecond: speeds.networkBytesPerSecond,
    // The measured rates include the additions.
    addBytesPerSecond: Infinity,
    secondsPerFrame: speeds.frameSeconds,
  };
  const profile: StepProfile = {
    version: 1,
    name: 'face-r100',
    measured: { when: '', command: '', engine: '', machine: '', workers, threads: null, steps: 1 },
    images: speeds.images,
    wire: 'bf16',
    dataSeconds: 0,
    computeSeconds: speeds.deviceSeconds,
    settleSeconds: 0,
    applySeconds: 0,
    computeSpread: 0,
    exchanges,
  };
  // A worker with one thread is taken to have one core, on which nothing overlaps.
  const lanes = speeds.threads === 1 ? 1 : NUM_IN_FLIGHT;
  const strategy = { algorithm: 'two-level', wire: 'bf16', lanes, accumulation: 1, chunkBytes: 2_097_152 } as const;
  return predict({ profile, cluster, strategy, spread: 0 }).stepSeconds;
}
