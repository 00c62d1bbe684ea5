import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { keyedRandom, type RandomStream } from '@circlet/data';
import { groupVectors } from '@circlet/index';
import { readFlags, runBench } from '../command-line.ts';

const USAGE = `Scores the groups of circlet group beside scikit-learn's, as pairwise F / BCubed F, or times them.

  npx nx run bench:group --embeddings=celeba.jsonl,lfw.jsonl --peer-python=python3

  --embeddings=FILES  JSON Lines files of circlet embed, with commas between them. Small heaps are drawn from each
                      too. Lines with the same id count as the frames of a burst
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

interface Line {
  readonly id: string;
  readonly class: string;
  readonly embedding: number[];
}

/** The sizes of the classes in each kind of small heap. */
const HEAPS = { 'heaps of 12': [3, 3, 3, 3], 'one thing': [20], strangers: Array<number>(30).fill(1) };
const NUM_DRAWS = 20;

/** Returns the whole file, and either its bursts' first frames, or each kind of heap for which it has enough classes. */
function heapsOf(lines: readonly Line[]): { name: string; rows: number[] }[] {
  const whole = { name: 'whole', rows: [...lines.keys()] };
  const firstFrames = whole.rows.filter((row) => lines[row]?.id !== lines[row - 1]?.id);
  if (firstFrames.length < lines.length) return [whole, { name: 'single frames', rows: firstFrames }];
  const names = [...new Set(lines.map((line) => line.class))];
  const classes = names.map((name) => whole.rows.filter((row) => lines[row]?.class === name));
  const random = keyedRandom(0);
  const drawn = Object.entries(HEAPS).flatMap(([name, sizes]) => {
    const large = classes.filter(({ length }) => length >= Math.max(...sizes));
    return Array.from({ length: large.length < sizes.length ? 0 : NUM_DRAWS }, () => {
      const rows = draw(large, sizes.length, random).flatMap((all, at) => draw(all, sizes[at] as number, random));
      return { name, rows };
    });
  });
  return [whole, ...drawn];
}

function draw<T>(values: readonly T[], count: number, random: RandomStream): T[] {
  const left = [...values];
  return Array.from({ length: count }, () => left.splice(random.below(left.length), 1)[0] as T);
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
    const lines = readFileSync(file, 'utf8')
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line) as Line);
    const heaps = [];
    for (const heap of heapsOf(lines)) {
      const vectors = heap.rows.map((row) => unit((lines[row] as Line).embedding));
      const groups = vectors.map(() => -1);
      for (const [group, rows] of (await groupVectors(vectors)).entries()) for (const row of rows) groups[row] = group;
      heaps.push({ ...heap, groups });
    }
    sets.push({ file, heaps });
  }
  console.log(execFileSync(python, [PEER], { input: JSON.stringify(sets), encoding: 'utf8' }));
});
