import { type ImageDataset, openFolder } from '@circlet/data';
import { type Pair, row, type Summary, summarise } from '../report.ts';
import { type Epoch, ourReader, peerReader } from './epochs.ts';
import { imageFolder } from './image-folder.ts';
import type { InputOptions } from './options.ts';
import { type Pipeline, pipelineOf } from './pipeline.ts';

/** The results that `--json` prints. */
export interface InputReport extends Omit<Summary, 'ratios' | 'secondsPerStep' | 'peerSecondsPerStep'> {
  /** PyTorch's time divided by Circlet's, as the geometric mean of all turns. Above 1, Circlet is faster. */
  readonly ratios: Readonly<Record<string, number>>;
  readonly imagesPerSecond: number;
  readonly peerImagesPerSecond: number | null;
  /** The same ratio in CPU time, which other programs on the host disturb less. */
  readonly cpuGeomean: number | null;
  readonly imagesPerCpuSecond: number;
  readonly peerImagesPerCpuSecond: number | null;
  readonly pairs: readonly Pair[];
  readonly processes: number;
  readonly versions: { readonly ours: string; readonly peer: string | null };
}

/** The two sides' mean pixels may differ by this many of 255 levels, because their random augmentations differ. */
const MEAN_TOLERANCE = 5;

export async function timeInput(options: InputOptions): Promise<InputReport> {
  const pipeline = pipelineOf(options);
  await using folder = await imageFolder(options);
  await using dataset = await openFolder(folder.path);
  console.log(
    `${options.recipe} on ${options.images} files, ${(folder.bytes / options.images / 1000).toFixed(1)} kB each, batches of ` +
      `${options.batch}, ${options.processes} decoding processes; thousands of images a second, in turn`,
  );
  return await timeReading(dataset, folder.path, pipeline, options);
}

async function timeReading(
  dataset: ImageDataset,
  path: string,
  pipeline: Pipeline,
  options: InputOptions,
): Promise<InputReport> {
  await using ours = ourReader(dataset, pipeline, options);
  await using peer = options.peerPython === null ? null : await peerReader(options.peerPython, path, pipeline, options);
  console.log('pair               circlet      peer     ratio');
  const pairs: Pair[] = [];
  const cpuPairs: Pair[] = [];
  // The first turn is not timed. It starts the processes, fills the file cache and checks the pixels.
  for (let index = -1; index < options.pairs; index++) {
    const own = await ours.epoch(index < 0);
    const theirs = (await peer?.epoch(index < 0)) ?? null;
    assertSameWork(own, theirs, options.images);
    if (index < 0) continue;
    pairs.push({ seconds: own.seconds, peerSeconds: theirs?.seconds ?? null });
    cpuPairs.push({ seconds: own.cpuSeconds, peerSeconds: theirs?.cpuSeconds ?? null });
    const thousands = ({ images, seconds }: Epoch): number => images / seconds / 1000;
    console.log(
      row(index, [
        thousands(own),
        theirs === null ? null : thousands(theirs),
        theirs === null ? null : theirs.seconds / own.seconds,
      ]),
    );
  }
  const { secondsPerStep, peerSecondsPerStep, geomean } = summarise(pairs);
  const cpu = summarise(cpuPairs);
  return {
    ratios: geomean === null ? {} : { [`${options.recipe} ${options.processes} processes`]: geomean },
    geomean,
    imagesPerSecond: options.images / secondsPerStep,
    peerImagesPerSecond: peerSecondsPerStep === null ? null : options.images / peerSecondsPerStep,
    cpuGeomean: cpu.geomean,
    imagesPerCpuSecond: options.images / cpu.secondsPerStep,
    peerImagesPerCpuSecond: cpu.peerSecondsPerStep === null ? null : options.images / cpu.peerSecondsPerStep,
    pairs,
    processes: options.processes,
    versions: { ours: ours.version, peer: peer?.version ?? null },
  };
}

/** Throws if a side skipped images, or if the two sides' pixels differ. */
export function assertSameWork(
  own: Pick<Epoch, 'images' | 'mean'>,
  theirs: typeof own | null,
  numImages: number,
): void {
  for (const { images } of theirs === null ? [own] : [own, theirs]) {
    if (images !== numImages) throw new Error(`expected ${numImages} images in a turn, got ${images}`);
  }
  if (own.mean === null || theirs === null) return;
  if (theirs.mean === null || Math.abs(own.mean - theirs.mean) > MEAN_TOLERANCE) {
    throw new Error(`the mean pixel is ${own.mean} on our side and ${theirs.mean} on the peer's: not the same images`);
  }
}
