import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseRecipe } from '@circlet/recipe';
import { readFlags, runBench } from '../command-line.ts';
import { columns } from '../report.ts';
import { COORDINATOR } from '../run-circlet.ts';

const PEER = join(import.meta.dirname, '../../peers/pml_fine_tune.py');

const USAGE = `Runs circlet train with no flags, then gives pytorch-metric-learning the same backbone, precision and time.

  npx nx run bench:photos --data=photos --peer-python=python3

  --data=FOLDER       Folder with class folders in train and in val
  --peer-python=PATH  Python with torchvision, transformers and pytorch-metric-learning; without it only Circlet runs
  --help              Show this text`;

interface Options {
  readonly data: string;
  readonly peerPython: string | undefined;
}

type Metrics = Readonly<Record<'recallAt1' | 'mapAtR', number>>;

function parseOptions(args: readonly string[]): Options | null {
  const flags = readFlags(args, { texts: ['data', 'peer-python'], switches: [], usage: USAGE });
  if (flags === null) return null;
  if (!flags.isSet('data')) flags.problems.push('--data must name a folder with train and val');
  flags.mustBeRight();
  return { data: flags.text('data') as string, peerPython: flags.text('peer-python') };
}

function printRow(name: string, { recallAt1, mapAtR }: Metrics, seconds: number): void {
  console.log(`${name.padEnd(20)}${columns([recallAt1, mapAtR, seconds / 60])}`);
}

await runBench(parseOptions, USAGE, ({ data, peerPython }) => {
  const beginMs = performance.now();
  // The run's own log goes to standard error.
  execFileSync(process.execPath, [COORDINATOR, 'train', data], { stdio: ['ignore', 2, 2] });
  const seconds = (performance.now() - beginMs) / 1000;
  const report = JSON.parse(readFileSync('runs/latest/report.json', 'utf8')) as Record<
    'scores' | 'pretrained',
    Metrics
  >;
  const { precision } = parseRecipe(readFileSync('runs/latest/recipe.yaml', 'utf8'));
  console.log(`${''.padEnd(20)}  Recall@1     mAP@R   minutes`);
  printRow('untouched', report.pretrained, 0);
  printRow('circlet train', report.scores, seconds);
  for (const mode of peerPython === undefined ? [] : ['fine-tune', 'probe']) {
    const flags = [`--mode=${mode}`, `--seconds=${seconds}`, `--precision=${precision}`];
    const output = execFileSync(peerPython as string, [PEER, data, ...flags], { encoding: 'utf8' });
    const peer = JSON.parse(output) as Metrics & { readonly seconds: number };
    printRow(`PyTorch, ${mode}`, peer, peer.seconds);
  }
  return Promise.resolve();
});
