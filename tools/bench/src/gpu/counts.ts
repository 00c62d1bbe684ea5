import { fileURLToPath } from 'node:url';
import {
  countEvents,
  type Installation,
  type LogEvent,
  type NullGpuOptions,
  runOnNullGpu,
  section,
} from '@circlet/null-gpu';
import type { OverrideValue } from '@circlet/recipe';
import { columns, median } from '../report.ts';

/** One rank's training step in bf16, with a preset's batch size, loss and optimizer unless they are overridden. */
export interface CountedConfiguration {
  readonly name: string;
  readonly preset: string;
  readonly numClasses: number;
  readonly worldSize: number;
  readonly overrides?: Readonly<Record<string, OverrideValue>>;
  /** How long the all-reduce takes for each megabyte. Default: 1,000, so that several buckets are in flight at once. */
  readonly reducedMegabyteUs?: number;
}

export interface HostTime {
  /** The CPU time of all threads. It leaves out the wait for the all-reduce, and hardly depends on other programs. */
  readonly cpuMs: number;
  /** The optimizer's part of `cpuMs`. */
  readonly applyCpuMs: number;
  /** V8's full garbage collections. */
  readonly fullCollections: number;
}

/** What one step asks of the driver, the host's median time for it, and the mean number of collections. */
export interface StepCounts extends HostTime {
  readonly name: string;
  /** The launches without CUDA graphs. A call of cuDNN or cuBLAS counts as one. */
  readonly launches: number;
  /** The launches that remain with CUDA graphs, and the nodes of those graphs that get new addresses. */
  readonly submissions: number;
  readonly graphUpdates: number;
  readonly applyLaunches: number;
  /** Memsets and copies within the device, which cost the host about as much as a launch. */
  readonly deviceCopies: number;
  readonly hostCopies: number;
  readonly megabytesToHost: number;
  readonly synchronisations: number;
  /** The number of launches of each kernel outside CUDA graphs, by its mangled name. */
  readonly kernels: Readonly<Record<string, number>>;
}

/** The coordinator resolves `head.sharded: auto` to true for so many classes. */
const SHARDED = { 'head.sharded': true };
export const FACE: CountedConfiguration = {
  name: 'face-r100',
  preset: 'face-r100',
  numClasses: 360_232,
  worldSize: 8,
  overrides: SHARDED,
};
const REID = { preset: 'reid-r50', numClasses: 751, worldSize: 8 };

/** `circlet train` fine-tunes this network on one GPU, with a learning rate that falls from block to block. */
const VIT = {
  model: { backbone: 'vit', inputShape: [224, 224, 3], embeddingDimension: 384 },
  losses: [{ kind: 'class-circle', gamma: 32, margin: 0.25 }],
  'data.sampler': { P: 16, K: 4 },
  'batch.global': 64,
  optimizer: {
    kind: 'adamw',
    learningRate: 5e-5,
    weightDecay: 0.05,
    clipNorm: 1,
    rateFactors: Array.from({ length: 12 }, (_, block) => ({ layer: `blocks.${block}`, factor: 0.85 ** (11 - block) })),
  },
};

/** The numbers of classes are those of Glint360K and Market-1501. */
export const COUNTED_CONFIGURATIONS: readonly CountedConfiguration[] = [
  FACE,
  { name: 'reid-r50', ...REID, overrides: { 'model.batchNorm': 'per-shard' } },
  { name: 'reid-r50, SyncBN', ...REID, overrides: { 'model.batchNorm': 'synchronised' } },
  { name: 'ViT-S/14, AdamW', preset: 'retrieval', numClasses: 100, worldSize: 1, overrides: VIT },
];

/** Runs counted-rank.ts on the null GPU, with the XLA flags that users get. */
export async function runCountedRank(
  installation: Installation,
  configuration: CountedConfiguration,
  mode: 'counts' | 'timeline',
  machine: NullGpuOptions = {},
): Promise<{ readonly stdout: string; readonly events: readonly LogEvent[] }> {
  const program = fileURLToPath(new URL('./counted-rank.js', import.meta.url));
  const { exitCode, stdout, stderr, logs } = await runOnNullGpu(
    installation,
    [process.execPath, program, JSON.stringify(configuration), mode],
    { ...machine, timing: true, xlaDefaults: true, env: { CUDA_VISIBLE_DEVICES: '0', UV_THREADPOOL_SIZE: '16' } },
  );
  if (exitCode !== 0) throw new Error(`The step of ${configuration.name} failed on the null GPU:\n${stderr}`);
  return { stdout, events: logs.flatMap((log) => log.events) };
}

/** Runs steps of rank 0 on the null GPU, with an all-reduce that only waits, and counts the last one. */
export async function countStep(installation: Installation, configuration: CountedConfiguration): Promise<StepCounts> {
  const { stdout, events } = await runCountedRank(installation, configuration, 'counts');
  return stepCounts(configuration.name, events, JSON.parse(stdout) as HostTime[]);
}

function stepCounts(name: string, events: readonly LogEvent[], times: readonly HostTime[]): StepCounts {
  const step = ['gradients', 'apply'].flatMap((label) => section(events, label));
  const counts = countEvents(step);
  const { memsets, deviceToDevice, deviceToHost, hostToDevice, syncs } = counts;
  const kernels: Record<string, number> = {};
  for (const event of step) if (event.kind === 'launch') kernels[event.kernel] = (kernels[event.kernel] ?? 0) + 1;
  return {
    name,
    launches: counts.kernels,
    submissions: counts.launches,
    graphUpdates: counts.graphUpdates,
    applyLaunches: countEvents(section(events, 'apply')).kernels,
    deviceCopies: memsets.count + deviceToDevice.count,
    hostCopies: deviceToHost.count + hostToDevice.count,
    megabytesToHost: deviceToHost.bytes / 1e6,
    synchronisations: syncs,
    cpuMs: median(times.map(({ cpuMs }) => cpuMs)),
    applyCpuMs: median(times.map(({ applyCpuMs }) => applyCpuMs)),
    fullCollections: times.reduce((sum, { fullCollections }) => sum + fullCollections, 0) / times.length,
    kernels,
  };
}

const NAME_WIDTH = 22;
const HEADINGS = [
  'launches',
  'in apply',
  'submitted',
  'updates',
  'on device',
  'transfers',
  'MB out',
  'syncs',
  'CPU ms',
  'in apply',
  'full GCs',
];

export const COUNTS_HEADER: string =
  'rank 0, null GPU'.padEnd(NAME_WIDTH) + HEADINGS.map((heading) => heading.padStart(10)).join('');

export function countsRow(counts: StepCounts): string {
  const { launches, applyLaunches, submissions, graphUpdates } = counts;
  const { deviceCopies, hostCopies, megabytesToHost, synchronisations } = counts;
  return (
    counts.name.padEnd(NAME_WIDTH) +
    columns([launches, applyLaunches, submissions, graphUpdates], 0) +
    columns([deviceCopies, hostCopies, megabytesToHost, synchronisations], 0) +
    columns([counts.cpuMs, counts.applyCpuMs, counts.fullCollections], 1)
  );
}
