import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { locateTensorflow } from '@circlet/tensorflow';
import { readFlags, runBench } from '../command-line.ts';
import { columns } from '../report.ts';
import { IMAGES_PER_CLASS, type Kind, UNSEEN_EVERY, writeFaces } from './made-up-faces.ts';
import { type Cost, MeteredRun } from './metered-run.ts';

const USAGE = `Trains face-r100 with a tiny backbone on made-up images, and counts the CPU time, the reads and the memory of a start, a
first validation, a stop and a resume. It needs Linux, and 3 GB of temporary files for 5.8 million images.

  npx nx run bench:large-run

  --kinds=NAMES   recordio, table or both (default recordio,table)
  --images=N,N    Numbers of images, at least ${2 * UNSEEN_EVERY * IMAGES_PER_CLASS} (default 580000,5800000)
  --workers=N     Number of workers (default 2)
  --help          Show this text`;

const KINDS: readonly Kind[] = ['recordio', 'table'];
const VALIDATE_EVERY = 8;
const RECIPE = [
  ...['--recipe=face-r100', '--set=model.depth=10', '--set=model.width=0.0625', '--image-size=16', '--precision=fp32'],
  ...['--batch-size=16', '--lr=0.01', '--set=head.sharded=true', '--set=checkpoints.everyMinutes=0'],
  ...[`--set=data.unseenEvery=${UNSEEN_EVERY}`, `--validate-every=${VALIDATE_EVERY}`],
  // The validation then saves no checkpoint, which would count towards the stop.
  '--set=validation.bestCheckpoint=false',
];
/** The cost is counted in CPU time, so the runs may share a busy machine. */
const MACHINE = ['--device=cpu', '--threads=1', '--heartbeat-timeout=600', '--hang-timeout=1800'];
/** The index of a file that has just been written is not cached. */
const SETTLE_MS = 2_500;

interface Options {
  readonly kinds: readonly Kind[];
  readonly images: readonly number[];
  readonly workers: number;
}

function parseOptions(args: readonly string[]): Options | null {
  const flags = readFlags(args, { texts: ['kinds', 'images', 'workers'], switches: [], usage: USAGE });
  if (flags === null) return null;
  const kinds = (flags.text('kinds')?.split(',') ?? KINDS) as readonly Kind[];
  if (!kinds.every((kind) => KINDS.includes(kind))) flags.problems.push(`--kinds: expected ${KINDS.join(' or ')}`);
  const images = flags.counts('images', [580_000, 5_800_000], 2 * UNSEEN_EVERY * IMAGES_PER_CLASS);
  const options = { kinds, images, workers: flags.count('workers', 2) };
  flags.mustBeRight();
  return options;
}

function printCost(phase: string, { cpuSeconds, numReads, bytesRead, peakBytes }: Cost): void {
  console.log(`  ${phase.padEnd(18)}${columns([cpuSeconds, numReads, bytesRead / 1e6, peakBytes / 1e6], 0)}`);
}

async function measure(folder: string, kind: Kind, numImages: number, workers: number): Promise<void> {
  const numClasses = Math.round(numImages / IMAGES_PER_CLASS);
  const data = await writeFaces(join(folder, 'faces'), kind, numClasses);
  await sleep(SETTLE_MS);
  const numHeldOut = IMAGES_PER_CLASS * Math.floor(numClasses / UNSEEN_EVERY);
  console.log(`${kind}: ${IMAGES_PER_CLASS * numClasses} images of ${numClasses} classes, ${numHeldOut} held out`);
  console.log(`${''.padEnd(20)}     CPU s     reads   MB read   peak MB`);
  const caches = { XDG_CACHE_HOME: join(folder, 'cache'), CIRCLET_TENSORFLOW_DIR: locateTensorflow().directory };
  const runDirectory = join(folder, 'run');
  const launch = (flags: readonly string[]): MeteredRun =>
    new MeteredRun([...flags, ...MACHINE, `--workers=${workers}`, `--run-dir=${runDirectory}`], {
      ...process.env,
      ...caches,
    });
  {
    using run = launch([...RECIPE, `--data=${data}`]);
    await run.untilStep(0);
    printCost('start', run.takeCost());
    await run.untilStep(VALIDATE_EVERY - 1);
    run.takeCost();
    await run.untilStep(VALIDATE_EVERY);
    printCost('first validation', run.takeCost());
    await run.stop();
    printCost('stop', run.takeCost());
  }
  using resumed = launch([`--resume=${runDirectory}`]);
  await resumed.untilStep(0);
  printCost('resume', resumed.takeCost());
  await resumed.untilStep(2 * VALIDATE_EVERY - 1);
  resumed.takeCost();
  await resumed.untilStep(2 * VALIDATE_EVERY);
  printCost('next validation', resumed.takeCost());
}

await runBench(parseOptions, USAGE, async ({ kinds, images, workers }) => {
  for (const kind of kinds) {
    for (const numImages of images) {
      const folder = mkdtempSync(join(tmpdir(), 'circlet-large-run-'));
      try {
        await measure(folder, kind, numImages, workers);
      } finally {
        rmSync(folder, { recursive: true, force: true, maxRetries: 3 });
      }
    }
  }
});
