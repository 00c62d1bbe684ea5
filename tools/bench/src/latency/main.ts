import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { loadModel } from 'circlet';
import { readFlags, runBench } from '../command-line.ts';
import { startLineProcess } from '../line-process.ts';
import { besidePeer, row } from '../report.ts';
import { runCirclet } from '../run-circlet.ts';

const USAGE = `Embeds one photo after the other with loadModel, in turn with OpenCV and ONNX Runtime. The times are for one photo, from
its JPEG's bytes to its embedding. The ratios are the peer's time over Circlet's: above 1, Circlet is faster.

  npx nx run bench:latency --model=mobilefacenet.onnx --detector=yunet.onnx --images=lfw

  --model=FILE        ONNX file of a fixed size that takes RGB from -1 to 1
  --detector=FILE     YuNet's file, which makes it a face model; every photo must then show a face
  --images=FOLDER     Folder of JPEG files, from which the photos are taken at equal intervals
  --photos=N          Photos in each turn (default 30)
  --turns=N           Timed turns of each side (default 3)
  --threads=N,…       Threads of each side (default 1,2)
  --peer-python=PATH  A Python with onnxruntime and opencv-python-headless (default python3)
  --help              Print this text`;

const PEER = fileURLToPath(new URL('../../peers/onnx_latency.py', import.meta.url));
/** The two sides resize and align a little differently. */
const MIN_COSINE = 0.9;

interface Turn {
  readonly wall: number;
  readonly cpu: number;
  /** The embedding of the first photo. */
  readonly first: ArrayLike<number>;
}

function parseOptions(args: readonly string[]) {
  const texts = ['model', 'detector', 'images', 'photos', 'turns', 'threads', 'peer-python'];
  const flags = readFlags(args, { texts, switches: [], usage: USAGE });
  if (flags === null) return null;
  const [model = '', images = ''] = [flags.text('model'), flags.text('images')];
  if (model === '' || images === '') flags.problems.push('--model and --images are required');
  const counts = {
    photos: flags.count('photos', 30),
    turns: flags.count('turns', 3),
    threads: flags.counts('threads', [1, 2]),
  };
  flags.mustBeRight();
  return {
    model,
    images,
    ...counts,
    detector: flags.text('detector'),
    python: flags.text('peer-python') ?? 'python3',
  };
}

/** Returns the CPU seconds of a process and its descendants, apart from the peer. */
function treeSeconds(pid: number | string): number {
  const read = (file: string): string => readFileSync(`/proc/${pid}/${file}`, 'utf8');
  if (read('cmdline').includes(PEER)) return 0;
  const [user, system] = read('stat').split(') ').at(-1)?.split(' ').slice(11, 13) ?? [];
  const children = read(`task/${pid}/children`).split(' ').filter(Boolean);
  return children.reduce((sum, child) => sum + treeSeconds(child), (Number(user) + Number(system)) / 100);
}

async function timed<Result>(work: () => Promise<Result>): Promise<{ wall: number; cpu: number; result: Result }> {
  const [cpu, startMs] = [treeSeconds(process.pid), performance.now()];
  const result = await work();
  return { wall: (performance.now() - startMs) / 1000, cpu: treeSeconds(process.pid) - cpu, result };
}

await runBench(
  parseOptions,
  USAGE,
  async ({ model: file, detector, images, photos, turns, threads: counts, python }) => {
    const all = readdirSync(images, { recursive: true, encoding: 'utf8' })
      .filter((name) => /\.jpe?g$/i.test(name))
      .sort();
    if (all.length < photos) throw new Error(`${images} has ${all.length} JPEG files, fewer than --photos=${photos}`);
    const paths = Array.from({ length: photos }, (_, at) =>
      join(images, all[Math.floor((at * all.length) / photos)] as string),
    );
    const files = paths.map((path) => readFileSync(path));
    const folder = mkdtempSync(join(tmpdir(), 'circlet-latency-'));
    try {
      const faces = detector === undefined ? [] : [`--detector=${detector}`];
      runCirclet(
        ['import', `--weights=${file}`, '--mean=0.5', '--std=0.5', ...faces, `--out=${folder}`],
        join(folder, 'import.log'),
      );
      const headings = ['wall ms', 'peer', 'ratio', 'CPU ms', 'peer', 'ratio', 'load s', 'load CPU'];
      console.log(`${basename(file)}\n${'threads'.padEnd(16)}${headings.map((text) => text.padStart(10)).join('')}`);
      for (const threads of counts) {
        const loading = await timed(() => loadModel(folder, { threads }));
        await using model = loading.result;
        await using peer = startLineProcess('the peer', python, [
          PEER,
          file,
          String(threads),
          detector ?? '-',
          ...paths,
        ]);
        await peer.next();
        const [ours, theirs]: [Turn[], Turn[]] = [[], []];
        // The first turn compiles the graphs, and is not counted.
        for (let turn = 0; turn <= turns; turn++) {
          const { result, ...times } = await timed(async () => {
            const rows: Float32Array[] = [];
            for (const bytes of files) rows.push(await model.embed(bytes));
            return rows;
          });
          ours.push({ ...times, first: result[0] ?? [] });
          peer.send('turn');
          theirs.push((await peer.next()) as unknown as Turn);
          // ONNX Runtime's threads spin for a while after their last op.
          await setTimeout(200);
        }
        const [mine = [], other = []] = [ours, theirs].map(([turn]) => Array.from(turn?.first ?? []));
        const cosine = mine.reduce((sum, value, at) => sum + value * (other[at] ?? NaN), 0) / Math.hypot(...other);
        if (!(cosine >= MIN_COSINE)) throw new Error(`The two sides' first embeddings have a cosine of only ${cosine}`);
        const cells = (['wall', 'cpu'] as const).flatMap((clock) => {
          const msOf = (side: readonly Turn[]): number[] => side.slice(1).map((turn) => (1000 * turn[clock]) / photos);
          const { seconds, peerSeconds, ratio } = besidePeer(msOf(ours), msOf(theirs));
          return [seconds, peerSeconds, ratio];
        });
        console.log(row(threads, [...cells, loading.wall, loading.cpu]));
      }
    } finally {
      rmSync(folder, { recursive: true });
    }
  },
);
