import { formatTimeline, idleShare, type Installation, type LogEvent } from '@circlet/null-gpu';
import { FACE, runCountedRank } from './counts.ts';
import type { GpuOptions } from './options.ts';

/** Runs steps of face-r100 on a null GPU that takes the stated times, and prints the one with the median idle share. */
export async function printTimeline(installation: Installation, options: GpuOptions): Promise<void> {
  const { deviceTimes, reducedMegabyteUs, json } = options;
  const { events } = await runCountedRank(installation, { ...FACE, reducedMegabyteUs }, 'timeline', { deviceTimes });
  const steps = stepsOf(events).sort((a, b) => idleShare(a) - idleShare(b));
  const step = steps[steps.length >> 1] ?? [];
  const { productUs, kernelUs, copiedMegabyteUs } = deviceTimes;
  console.log(`One step of face-r100 as rank 0 of ${FACE.worldSize}, with this host and a simulated device.`);
  console.log(formatTimeline(step));
  console.log(
    `The device is idle for ${(100 * idleShare(step)).toFixed(0)}% of the step, the median of ${steps.length}, if a product ` +
      `takes ${productUs} µs, another kernel ${kernelUs} µs, a copied MB ${copiedMegabyteUs} µs and an all-reduced MB ` +
      `${reducedMegabyteUs} µs. These speeds are assumed, not measured.`,
  );
  if (json) console.log(JSON.stringify({ idleShare: idleShare(step), deviceTimes, reducedMegabyteUs }));
}

/** Cuts a log after each mark `end`. A step begins with its first mark. */
function stepsOf(events: readonly LogEvent[]): LogEvent[][] {
  const steps: LogEvent[][] = [];
  let step: LogEvent[] = [];
  for (const event of events) {
    if (step.length > 0 || event.kind === 'mark') step.push(event);
    if (event.kind === 'mark' && event.label === 'end') {
      steps.push(step);
      step = [];
    }
  }
  return steps;
}
