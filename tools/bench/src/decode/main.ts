import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { openFolder, type ResizeOptions } from '@circlet/data';
import { decodeImage } from '@circlet/data/parsers';
import sharp from 'sharp';
import { readFlags, runBench } from '../command-line.ts';

const USAGE = `Measures the CPU time of decoding a JPEG for DINOv2, in turn with Pillow's draft mode.

  npx nx run bench:decode --data=FOLDER [--images=100] [--rounds=3] [--peer-python=python3]`;

const SHAPE = { height: 224, width: 224, channels: 3 } as const;
const IMPORTED = { kernel: 'pil-bicubic', fit: 'cover', cropFraction: 0.875 } as const;
const PREPROCESSINGS: Readonly<Record<string, ResizeOptions>> = {
  'from train': { kernel: 'cubic', shrinkOnLoad: true },
  imported: { ...IMPORTED, shrinkOnLoad: true },
  'imported, without shrinkOnLoad': IMPORTED,
};

function parseOptions(args: readonly string[]) {
  const flags = readFlags(args, { texts: ['data', 'images', 'rounds', 'peer-python'], switches: [], usage: USAGE });
  if (flags === null) return null;
  const [data = '', python = 'python3'] = [flags.text('data'), flags.text('peer-python')];
  if (data === '') flags.problems.push('--data must name a folder of JPEG files');
  const options = { data, python, numImages: flags.count('images', 100), numRounds: flags.count('rounds', 3) };
  flags.mustBeRight();
  return options;
}

await runBench(parseOptions, USAGE, async ({ data, python, numImages, numRounds }) => {
  // A decoder process has the same settings.
  sharp.concurrency(1);
  sharp.cache(false);
  await using dataset = await openFolder(data, { outsideLinks: true });
  const stride = Math.ceil(dataset.items.length / numImages);
  const paths = [...dataset.items.keys()]
    .filter((item) => item % stride === 0)
    .map((item) => dataset.locate(item).path);
  const files = paths.map((path) => readFileSync(path));
  const peer = fileURLToPath(new URL('../../peers/pillow_decode.py', import.meta.url));
  for (let round = 1; round <= numRounds; round++) {
    const peerMs = Number(execFileSync(python, [peer], { input: paths.join('\n'), encoding: 'utf8' }));
    console.log(`round ${round}, Pillow: ${peerMs.toFixed(1)} ms`);
    for (const [name, resize] of Object.entries(PREPROCESSINGS)) {
      const start = process.cpuUsage();
      for (const file of files) await decodeImage(file, SHAPE, resize);
      const { user, system } = process.cpuUsage(start);
      const ms = (user + system) / 1000 / files.length;
      console.log(`round ${round}, ${name}: ${ms.toFixed(1)} ms, ${(peerMs / ms).toFixed(2)} times Pillow's speed`);
    }
  }
});
