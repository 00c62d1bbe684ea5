import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type ImageDataset, openDataset, splitDataset } from '@circlet/data';
import { findOverlap, recordTraining } from '@circlet/data/record';
import { readFlags, runBench } from '../command-line.ts';

const USAGE = `Measures the training record on a folder of tiny images, 50 in each class, of which a quarter is held out.

  npx nx run bench:record --images=500000

  --images=N      image files (default 50000)
  --help          this text`;

const CLASS_SIZE = 50;

function parseOptions(args: readonly string[]): { readonly images: number } | null {
  const flags = readFlags(args, { texts: ['images'], switches: [], usage: USAGE });
  if (flags === null) return null;
  const options = { images: flags.count('images', 50_000) };
  flags.mustBeRight();
  return options;
}

async function timed<Result>(what: string, work: () => Promise<Result>): Promise<Result> {
  const start = process.cpuUsage();
  const result = await work();
  const { user, system } = process.cpuUsage(start);
  const peak = Math.round(process.resourceUsage().maxRSS / 1024);
  console.log(`${what}: ${((user + system) / 1e6).toFixed(1)} CPU-seconds, at most ${peak} MiB so far`);
  return result;
}

await runBench(parseOptions, USAGE, async ({ images }) => {
  const folder = mkdtempSync(join(tmpdir(), 'circlet-record-'));
  try {
    for (let index = 0; index < images; index++) {
      const classFolder = join(folder, `id${Math.floor(index / CLASS_SIZE)}`);
      if (index % CLASS_SIZE === 0) mkdirSync(classFolder);
      writeFileSync(join(classFolder, `${index}.pgm`), `P5 4 4 255\n${String(index).padStart(16, '0')}`);
    }
    const dataset = await timed('listing the folder', () => openDataset(folder));
    const split = splitDataset(dataset, { unseenEvery: 4, unseenBy: 'name' });
    const record = await timed('recording', () => recordTraining(split));
    const renamed: ImageDataset = { ...dataset, classes: dataset.classes.map((name) => `renamed-${name}`) };
    await timed('checking the same data', () => findOverlap(record, dataset));
    const { trained } = await timed('checking it with all classes renamed', () => findOverlap(record, renamed));
    const numBytes = JSON.stringify(record).length;
    console.log(
      `${trained.size} of ${split.train.classes.length} trained classes were found, by a record of ${numBytes} bytes`,
    );
  } finally {
    rmSync(folder, { recursive: true });
  }
});
