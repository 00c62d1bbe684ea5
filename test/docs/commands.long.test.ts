import { cpSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { writeImageFolder } from '../e2e/support/images.ts';
import { temporaryPlace } from '../e2e/support/place.ts';
import { circlet } from '../e2e/support/program.ts';
import { circletCommands, codeBlocks, read, root } from './support/markdown.ts';

// This test runs the guides' commands on tiny images. Where a command names no recipe, a tiny one stands in for the quick start.

const GUIDES = [
  'train/data',
  'train/evaluation',
  'train/extending',
  'scale/fault-tolerance',
  'train/from-pytorch',
  'scale/monitoring',
  'train/paper',
  'scale/scaling',
  'troubleshooting',
  'train/weights-and-export',
  'use/deploying',
];

/** A command that matches one of these is left to the tests of its feature. */
const NEEDS_MORE: Readonly<Record<string, RegExp>> = {
  'a checkpoint of a longer run': /checkpoints\/step-/,
  'a published data set': /\/data\/|MEGAFACE/,
  'pretrained weights': /^train |--pretrained|--weights/,
  'a second host or a fixed port': /--bind|--peer|--metrics-port/,
  'a coordinator that was killed': /^take-over/,
  'an index': /^(api|identify|index) /,
  'a tracking server': /--mlflow/,
  'a loop of the shell': /sweep\//,
  'many minutes': /^(chaos|figures)|--recipe=tools\/bench\//,
  'a machine that passes every check': /^doctor/,
};

const commands = GUIDES.flatMap((guide) =>
  circletCommands(read(`docs/${guide}.md`)).map((args) => ({ guide, line: args.join(' '), args })),
).filter(({ line }) => !Object.values(NEEDS_MORE).some((pattern) => pattern.test(line)));

const place = temporaryPlace();
const at = (name: string): string => join(place.path, name);
const tiny = `--recipe=${place.recipe({ steps: 8 })}`;

async function run(args: readonly string[]): Promise<void> {
  await using program = circlet(args, { cwd: place.path });
  expect((await program.ended).code, program.output).toBe(0);
}

beforeAll(async () => {
  writeImageFolder(at('photos'), { classes: 40, imagesPerClass: 4 });
  const [one, same, other] = ['class-00/0.pgm', 'class-00/1.pgm', 'class-01/0.pgm'];
  cpSync(at(`photos/${one}`), at('photo.jpg'));
  writeFileSync(at('pairs.txt'), `${one} ${same} 1\n${one} ${other} 0\n`.repeat(10));
  writeFileSync(at('products.yaml'), codeBlocks(read('docs/train/from-pytorch.md'), 'yaml')[0] ?? '');
  writeFileSync(at('pull-push.mjs'), codeBlocks(read('docs/train/extending.md'), 'js')[0] ?? '');
  symlinkSync(join(root, 'node_modules'), at('node_modules'));
  await run(['launch', tiny, '--workers=2', '--threads=1']);
  const [folder = ''] = readdirSync(at('runs')).filter((name) => name !== 'latest');
  for (const name of ['first', 'second']) cpSync(at(`runs/${folder}`), at(`runs/${name}`), { recursive: true });
});

afterAll(() => place[Symbol.dispose]());

// The commands of a guide build on each other, so they run in order.
it.each(commands)('$guide: circlet $line', async ({ args, line }) => {
  if (args[0] !== 'launch') return run(args);
  const recipe = /--recipe|--resume/.test(line) ? [] : [tiny];
  // The tiny recipe's own batch is smaller than such a micro-batch.
  const batch = line.includes('microBatchSize=16') ? ['--batch-size=32'] : [];
  // Another folder for the runs keeps runs/latest as it is.
  return run([...args, ...recipe, ...batch, '--workers=1', '--runs=other-runs']);
});
