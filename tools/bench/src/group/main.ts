import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { keyedRandom } from '@circlet/data';
import { groupVectors } from '@circlet/index';
import { readFlags, runBench } from '../command-line.ts';

const USAGE = `Scores the groups of circlet group beside scikit-learn's, as pairwise F / BCubed F, or times them.

  npx nx run bench:group --embeddings=celeba.jsonl,lfw.jsonl --peer-python=python3

  --embeddings=FILES  JSON Lines files of circlet embed, with commas between them. Each peer gets one threshold for all
  --peer-python=PATH  Python that can import scikit-learn (default python3)
  --vectors=N         Without files, times this many made-up vectors (default 100000). The nth class has 1/n of the
                      first one's images, down to one
  --dimension=N       Their length (default 384)`;

const PEER = fileURLToPath(new URL('../../peers/sklearn_groups.py', import.meta.url));

function parse(args: readonly string[]) {
  const flags = readFlags(args, {
    texts: ['embeddings', 'peer-python', 'vectors', 'dimension'],
    switches: [],
    usage: USAGE,
  });
  if (flags === null) return null;
  const options = {
    files: flags.text('embeddings')?.split(','),
    python: flags.text('peer-python') ?? 'python3',
    numVectors: flags.count('vectors', 100_000),
    dimension: flags.count('dimension', 384),
  };
  flags.mustBeRight();
  return options;
}

function unit(values: readonly number[]): Float32Array {
  const length = Math.hypot(...values);
  return Float32Array.from(values, (value) => value / length);
}

await runBench(parse, USAGE, async ({ files, python, numVectors, dimension }) => {
  if (files === undefined) {
    const random = keyedRandom(0);
    const noisy = (values: number[]): number[] => values.map((value) => value + random.between(-1, 1));
    const vectors: Float32Array[] = [];
    let numRepeated = 0;
    for (let rank = 1; vectors.length < numVectors; rank++) {
      const [centre, size] = [noisy(Array<number>(dimension).fill(0)), Math.ceil(numVectors / 12 / rank)];
      for (let at = 0; at < size; at++) vectors.push(unit(noisy(centre)));
      numRepeated += Number(size > 1);
    }
    const before = process.cpuUsage();
    const groups = await groupVectors(vectors);
    const { user, system } = process.cpuUsage(before);
    const [seconds, megabytes] = [(user + system) / 1e6, process.resourceUsage().maxRSS / 1024];
    console.log(
      `${groups.length} groups of ${numRepeated} in ${seconds.toFixed(1)} s of CPU time and ${megabytes.toFixed(0)} MiB`,
    );
    return;
  }
  const sets = [];
  for (const file of files) {
    const lines = readFileSync(file, 'utf8').trim().split('\n');
    const vectors = lines.map((line) => unit((JSON.parse(line) as { embedding: number[] }).embedding));
    const groups = vectors.map(() => -1);
    for (const [group, rows] of (await groupVectors(vectors)).entries()) for (const row of rows) groups[row] = group;
    sets.push({ file, groups });
  }
  console.log(execFileSync(python, [PEER], { input: JSON.stringify(sets), encoding: 'utf8' }));
});
