import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import { expect, it } from 'vitest';
import { cpuMeter } from '../src/control/cpu-meter.ts';

/** Repeats a statement until the process has used 0.4 CPU-seconds, when it is told to. */
const threadCode = (statement: string): string => `
  const { parentPort } = require('node:worker_threads');
  const cell = new Int32Array(new SharedArrayBuffer(4));
  const seconds = () => (process.cpuUsage().user + process.cpuUsage().system) / 1e6;
  parentPort.on('message', () => {
    for (const end = seconds() + 0.4; seconds() < end; ) ${statement};
    parentPort.postMessage('done');
  });`;

const SPINS = 'for (let turn = 0; turn < 5e6; turn++) Atomics.load(cell, 0)';
const ALLOCATES = 'Buffer.alloc(2 ** 26, 1)';

it.skipIf(process.platform !== 'linux').each([
  { work: 'spins', statement: SPINS, hasGpu: true, isCounted: false },
  { work: 'spins', statement: SPINS, hasGpu: false, isCounted: true },
  { work: 'allocates', statement: ALLOCATES, hasGpu: true, isCounted: true },
])('counts a thread that $work as computing: $isCounted (GPU: $hasGpu)', async ({ statement, hasGpu, isCounted }) => {
  const thread = new Worker(threadCode(statement), { eval: true });
  const meter = cpuMeter(hasGpu);
  const readings: number[] = [];
  // V8 compiles the loop in the first two turns.
  for (let turn = 0; turn < 3; turn++) {
    thread.postMessage('begin');
    await once(thread, 'message');
    readings.push(meter(0, 'compiling'));
  }
  await thread.terminate();
  const [, before = NaN, after = NaN] = readings;
  expect(after - before > 0.2).toBe(isCounted);
});
