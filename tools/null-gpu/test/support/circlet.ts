import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { RunOptions, RunResult } from '../../src/index.ts';
import { run, temporaryFolder, WORKSPACE } from './run.ts';

export const NUM_CLASSES = 64;

const TINY_RECIPE = `
name: tiny
model: { backbone: iresnet, depth: 10, width: 0.125, inputShape: [16, 16, 1], embeddingDimension: 8 }
losses: [{ kind: class-circle, gamma: 16, margin: 0.25 }]
data: { unseenEvery: 0 }
batch: { global: 8 }
optimizer: { kind: sgd, learningRate: 0.05, momentum: 0.9 }
precision: auto
epochs: 1
`;

/** Returns a working directory with the recipe `tiny.yaml`, and the folder `images` with grey images of each class. */
export function trainingFolder(imagesPerClass = 1): string {
  const folder = temporaryFolder();
  writeFileSync(join(folder, 'tiny.yaml'), TINY_RECIPE);
  for (let label = 0; label < NUM_CLASSES; label++) {
    const images = join(folder, 'images', `class-${label}`);
    mkdirSync(images, { recursive: true });
    const image = Buffer.concat([Buffer.from('P5\n16 16\n255\n'), Buffer.alloc(256, label)]);
    for (let index = 0; index < imagesPerClass; index++) writeFileSync(join(images, `grey-${index}.pgm`), image);
  }
  return folder;
}

/** Runs the built coordinator or worker. */
export function circlet(
  app: 'coordinator' | 'worker',
  args: readonly string[],
  options: RunOptions,
): Promise<RunResult> {
  return run([process.execPath, join(WORKSPACE, 'apps', app, 'dist/main.js'), ...args], options);
}

/** The timeouts are long, because XLA compiles in the first step and the machine may be busy. */
const PATIENT = ['--heartbeat-timeout=600', '--hang-timeout=1800'];

/** These flags train one step in a training folder, and write to its folder `run`. */
export const ONE_STEP = ['--data=images', '--steps=1', '--run-dir=run', '--skip-embeddings', ...PATIENT];

interface WorkerDevice {
  readonly rank: number;
  readonly device: string;
  readonly precision: string;
  readonly gpu: { readonly id: string; readonly uuid: string; readonly name: string } | null;
}

/** Returns what run.json says about the workers' devices. */
export function devicesOfRun(folder: string): readonly WorkerDevice[] {
  return (JSON.parse(readFileSync(join(folder, 'run/run.json'), 'utf8')) as { devices: WorkerDevice[] }).devices;
}
