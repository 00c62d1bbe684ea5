import { expect, it } from 'vitest';
import { measureStep } from '../../dist/scale/measure.js';
import { countStep, cpuSecondsOfNode, predictStep } from '../../src/scale/table.ts';

const SPEEDS = {
  deviceSeconds: 0.07,
  networkBytesPerSecond: 4e8,
  memoryBytesPerSecond: 2e9,
  roundTripSeconds: 1e-3,
  images: 64,
  threads: 1,
  pipelineBytesPerSecond: 1e9,
  copyBytesPerSecond: Infinity,
  frameSeconds: 0,
};

it('a sharded head on 64 nodes of 8 takes under 100 hops, and sends what Partial FC must', async () => {
  const { hops, statisticsBytes, embeddingBytes, gradientBytes } = await countStep(512, SPEEDS);
  const [batch, remote] = [512 * 64, 63 / 64];
  expect(hops).toBeLessThan(100);
  // Each label is gathered once. Five numbers for each image are all-reduced, and four for the step.
  expect(statisticsBytes / (4 * batch * (1 + 2 * 5) * remote)).toBeCloseTo(1, 2);
  expect(embeddingBytes).toBe(2 * remote * batch * 512 * 4);
  expect(gradientBytes).toBe(2 * remote * 2 * 65_156_160);
});

it('a predicted step lasts longer than its passes, and longer on more nodes', () => {
  expect(predictStep(8, SPEEDS).stepSeconds).toBeGreaterThan(0.07);
  expect(predictStep(64, SPEEDS).stepSeconds).toBeGreaterThan(predictStep(8, SPEEDS).stepSeconds);
});

it("a predicted step lasts as long as its workers need to send their share of a node's bytes", async () => {
  const slow = { ...SPEEDS, networkBytesPerSecond: 5e7 };
  const traffic = await countStep(32, slow);
  const sendSeconds = traffic.gradientBytes / 8 / slow.networkBytesPerSecond;
  expect(predictStep(32, slow).stepSeconds).toBeGreaterThan(sendSeconds);
  expect(predictStep(32, SPEEDS).stepSeconds).toBeLessThan(sendSeconds);
  expect(cpuSecondsOfNode(traffic, slow)).toBeGreaterThan(8 * sendSeconds);
});

it('the device waits for the host and the bus however fast the all-reduce is', () => {
  const { headWaitSeconds, tailWaitSeconds } = predictStep(8, { ...SPEEDS, memoryBytesPerSecond: 1e15 });
  expect(headWaitSeconds).toBeCloseTo(4 * SPEEDS.roundTripSeconds, 3);
  expect(tailWaitSeconds).toBeCloseTo(130e6 / 25e9 + SPEEDS.roundTripSeconds, 3);
});

it('NCCL spares one node the host, and several nodes only its work on the buckets', () => {
  const nccl = { ...SPEEDS, ncclBytesPerSecond: 1e10 };
  const slowHost = { ...nccl, memoryBytesPerSecond: 1e8 };
  // The embeddings of 512 images are gathered and scattered, in two of four calls.
  expect(predictStep(8, slowHost).headWaitSeconds).toBeCloseTo(4e-4 + (2 * (7 / 8) * 512 * 2048) / 1e10, 4);
  expect(predictStep(8, slowHost).tailWaitSeconds).toBeLessThan(2 * SPEEDS.roundTripSeconds);
  expect(predictStep(32, nccl).headWaitSeconds).toBe(predictStep(32, SPEEDS).headWaitSeconds);
  const tailOf = (speeds: typeof nccl) => predictStep(32, speeds).tailWaitSeconds;
  expect(tailOf(slowHost)).toBeCloseTo(tailOf(nccl), 4);
  expect(tailOf(nccl) - tailOf({ ...nccl, ncclBytesPerSecond: Infinity })).toBeCloseTo(
    (2 * (7 / 8) * 130.3e6) / 1e10,
    4,
  );
});

it('threads shorten a step, but all its frames pass through the one main thread', () => {
  const threaded = { ...SPEEDS, threads: 4 };
  expect(predictStep(64, threaded).stepSeconds).toBeLessThan(0.7 * predictStep(64, SPEEDS).stepSeconds);
  // Eight buckets take six frames each, and the five small ops three.
  expect(predictStep(64, { ...threaded, frameSeconds: 1 }).stepSeconds).toBeCloseTo(8 * 6 + 5 * 3, 0);
});

it.runIf(process.platform === 'linux')(
  'real ranks sum the buckets, and every kind of thread is found at work',
  async () => {
    const { buckets } = await measureStep({ numNodes: 2, perNode: 2, images: 8, threads: 2 }, 1);
    const { all, main, sums, cipher, ZeroMQ, V8 } = buckets;
    expect(Math.min(main, sums, cipher, ZeroMQ)).toBeGreaterThan(0);
    expect(main + sums + cipher + ZeroMQ + V8).toBeCloseTo(all, 6);
  },
);
