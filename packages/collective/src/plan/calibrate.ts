import type { CollectiveOptions, Group } from '../group.ts';
import type { Reducer } from '../reducer.ts';
import { hasTwoLevels, type Hosts } from '../topology.ts';
import { type Calibration, predictSeconds } from './cost-model.ts';
import { CLEARLY_FASTER, type CollectivePlan, DEFAULT_CHUNK_BYTES, fixedPlan } from './plan.ts';

export interface CalibrationDependencies {
  readonly group: Pick<Group, 'size' | 'barrier' | 'allGather' | 'allReduce'>;
  readonly hosts: Hosts;
  readonly reducer: Reducer;
  /** Sets the plan of the following collective ops. All ranks call it at the same point. */
  readonly usePlan: (plan: CollectivePlan) => void;
  /** Sets the number of parallel connections of the following collective ops. All ranks call it at the same point. */
  readonly useStreams: (count: number) => void;
  /** The numbers of parallel connections to try, in ascending order. */
  readonly streams: readonly number[];
  /** Whether the ranks of every host share memory. */
  readonly sharesMemory?: boolean;
  readonly nowMs: () => number;
}

const OPTIONS: CollectiveOptions = { name: 'calibration' };

/** A measurement takes the fastest of this many trials, because a busy CPU only adds time. */
const NUM_LATENCY_TRIALS = 12;
const NUM_TRIALS = 5;

/** An all-reduce must last this long, or buffers and a rate limiter's burst hide the link's bandwidth. */
const MIN_TRIAL_SECONDS = 0.06;
/** The size of each rank's segment (1 / world size of the buffer) in the first all-reduce, if the buffer has room. */
const FIRST_SEGMENT_BYTES = 524_288;
/** Each rank's part of the all-gather that measures the fixed cost of one message between ranks (a frame). */
const GATHER_PART_BYTES = 262_144;
/** The largest buffer that a trial allocates on each rank. */
const MAX_BUFFER_BYTES = 32 * 1_048_576;
/** A frame's fixed cost comes from timing an all-gather with this many frames for each part, and with one. */
const NUM_SMALL_FRAMES = 8;
/** The fixed cost of smaller frames would count as the link's. */
const MIN_TRIAL_CHUNK_BYTES = 131_072;

/** The number of floats in the local addition that measures the cost of summing. */
const SUMMED_LENGTH = 262_144;

/**
 * Measures the group's network with its own collective ops, in a few tenths of a second, so that the fastest all-reduce
 * algorithm and chunk size can be chosen. Barriers give the latency, and ring all-reduces of growing size give the
 * bandwidth. All-gathers in many small messages (frames) and in one give the fixed cost of a frame. Each measurement
 * takes the slowest rank's time, so all ranks return the same result.
 */
export async function calibrate(dependencies: CalibrationDependencies): Promise<Calibration> {
  const { group, hosts, reducer, usePlan, sharesMemory } = dependencies;
  const { size } = group;
  // A barrier takes size − 1 hops around the ring. `bulk` is the queue that also carries the gradients.
  const barrier = (): Promise<unknown> => group.barrier({ ...OPTIONS, lane: 'bulk' });
  const hopSeconds = (await fastestOf(dependencies, NUM_LATENCY_TRIALS, barrier)) / (size - 1);

  const maxSegmentBytes = 2 ** Math.floor(Math.log2(MAX_BUFFER_BYTES / size));
  const { seconds, segmentBytes, streams } = await timeLargeAllReduce(dependencies, maxSegmentBytes);
  // The ring takes 2(size − 1) steps, and each lasts latencySeconds + segmentBytes · secondsPerByte.
  const stepSeconds = seconds / (2 * (size - 1));
  // If a hop seems as long as a whole step, a busy CPU has delayed the barriers, so the two terms get equal shares.
  const latencySeconds = hopSeconds < stepSeconds ? hopSeconds : stepSeconds / 2;
  const secondsPerByte = (stepSeconds - latencySeconds) / segmentBytes;
  const secondsPerFrame = await measureFrameCost(dependencies, Math.min(GATHER_PART_BYTES, maxSegmentBytes));

  const [target, source] = [new Float32Array(SUMMED_LENGTH), new Float32Array(SUMMED_LENGTH)];
  const sum = (): Promise<void> => Promise.resolve(reducer.add(target, source));
  // The extra trial serves as a warm-up, because the first one touches the new arrays' pages.
  const secondsPerSummedByte = (await fastestOf(dependencies, NUM_TRIALS + 1, sum)) / target.byteLength;

  const rates = { secondsPerByte, secondsPerFrame, secondsPerSummedByte, localSecondsPerByte: 0 };
  const measured: Calibration = { latencySeconds, ...rates, streams, ...(sharesMemory === true && { localHops: 1 }) };
  // A two-level all-reduce sums within hosts, then between them. The time beyond the network's is the local cost.
  if (!hasTwoLevels(hosts)) return measured;
  usePlan(fixedPlan(hosts, { algorithm: 'two-level' }));
  // The buffer is about a quarter of the ring trial's. It grows with the group, or fixed costs would dominate.
  const buffer = new Float32Array((segmentBytes / Float32Array.BYTES_PER_ELEMENT) * Math.ceil(size / 4));
  const twoLevelSeconds = await fastestOf(dependencies, NUM_TRIALS, () => group.allReduce(buffer, OPTIONS));
  const crossHostSeconds = predictSeconds('two-level', buffer.byteLength, DEFAULT_CHUNK_BYTES, measured, hosts);
  return { ...measured, localSecondsPerByte: Math.max(0, twoLevelSeconds - crossHostSeconds) / buffer.byteLength };
}

/** Doubles a ring all-reduce until it lasts long enough, and then selects the best number of connections for it. */
async function timeLargeAllReduce(
  dependencies: CalibrationDependencies,
  maxSegmentBytes: number,
): Promise<{ seconds: number; segmentBytes: number; streams: number }> {
  const { group, hosts, usePlan, useStreams } = dependencies;
  const [fewestStreams = 1, ...otherStreamCounts] = dependencies.streams;
  useStreams(fewestStreams);
  // Bandwidth is measured with an all-reduce, because an all-gather would allocate its result while the link is idle.
  const timeAllReduce = (numTrials: number, segmentBytes: number): Promise<number> => {
    const buffer = new Float32Array((group.size * segmentBytes) / Float32Array.BYTES_PER_ELEMENT).fill(0);
    // As in a large all-reduce, several frames are in flight, so that the link does not wait for a CPU.
    const chunkBytes = Math.min(DEFAULT_CHUNK_BYTES, Math.max(MIN_TRIAL_CHUNK_BYTES, segmentBytes / 4));
    usePlan(fixedPlan(hosts, { chunkBytes }));
    return fastestOf(dependencies, numTrials, () => group.allReduce(buffer, OPTIONS));
  };
  let segmentBytes = Math.min(FIRST_SEGMENT_BYTES, maxSegmentBytes);
  let seconds = await timeAllReduce(1, segmentBytes);
  while (seconds < MIN_TRIAL_SECONDS && segmentBytes < maxSegmentBytes) {
    segmentBytes *= 2;
    seconds = await timeAllReduce(1, segmentBytes);
  }
  seconds = Math.min(seconds, await timeAllReduce(NUM_TRIALS - 1, segmentBytes));
  // More parallel connections are used only if they are clearly faster.
  let streams = fewestStreams;
  for (const count of otherStreamCounts) {
    useStreams(count);
    const trialSeconds = await timeAllReduce(NUM_TRIALS, segmentBytes);
    if (trialSeconds < CLEARLY_FASTER * seconds) [streams, seconds] = [count, trialSeconds];
  }
  useStreams(streams);
  return { seconds, segmentBytes, streams };
}

async function measureFrameCost(dependencies: CalibrationDependencies, partBytes: number): Promise<number> {
  const { group, hosts, usePlan } = dependencies;
  const gather = (): Promise<unknown> =>
    group.allGather(new Uint8Array(partBytes), new Array<number>(group.size).fill(partBytes), OPTIONS);
  usePlan(fixedPlan(hosts, { chunkBytes: partBytes / NUM_SMALL_FRAMES }));
  const smallFramesSeconds = await fastestOf(dependencies, NUM_TRIALS, gather);
  usePlan(fixedPlan(hosts, { chunkBytes: DEFAULT_CHUNK_BYTES }));
  const oneFrameSeconds = await fastestOf(dependencies, NUM_TRIALS, gather);
  const numExtraFrames = (group.size - 1) * (NUM_SMALL_FRAMES - 1);
  return Math.max(0, smallFramesSeconds - oneFrameSeconds) / numExtraFrames;
}

/** Returns the seconds of the fastest trial on the slowest rank. */
async function fastestOf(
  { group, nowMs }: CalibrationDependencies,
  numTrials: number,
  action: () => Promise<unknown>,
): Promise<number> {
  let fastest = Infinity;
  for (let trial = 0; trial < numTrials; trial++) {
    const beginMs = nowMs();
    await action();
    fastest = Math.min(fastest, (nowMs() - beginMs) / 1000);
  }
  return maxOverRanks(group, fastest);
}

/** Returns the largest of all ranks' times. */
async function maxOverRanks(group: CalibrationDependencies['group'], seconds: number): Promise<number> {
  const local = new Uint8Array(Float64Array.of(seconds).buffer);
  const counts = new Array<number>(group.size).fill(local.length);
  const all = await group.allGather(local, counts, { name: 'calibration', lane: 'urgent' });
  return Math.max(...new Float64Array(all.slice().buffer));
}
