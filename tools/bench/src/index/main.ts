import { mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { monitorEventLoopDelay } from 'node:perf_hooks';
import { fileURLToPath } from 'node:url';
import { keyedRandom } from '@circlet/data';
import { type ImageIndex, openIndex } from '@circlet/index';
import pg from 'pg';
import { readFlags, runBench } from '../command-line.ts';
import { startLineProcess } from '../line-process.ts';
import { besidePeer } from '../report.ts';

const USAGE = `Measures the size and the search time of an index, beside faiss's flat index. Times are CPU times of one thread.

  npx nx run bench:index --dimension=128 --peer-python=python3

  --vectors=N         Number of made-up vectors, five of each label (default 1000000)
  --dimension=N       (default 128)
  --pairs=N           Turns of each side (default 5)
  --queries=N         Queries in each turn (default 4)
  --peer-python=PATH  Python that can import faiss
  --calibrate         Also time the calibration of identify, and the event loop's delay meanwhile
  --bursts=N          With --postgres, then add this many labels of 400 near-copies each, and measure again
  --postgres=URL      Also fill this new index, and measure how many of the exact neighbours it finds`;

const PEER = fileURLToPath(new URL('../../peers/faiss_flat.py', import.meta.url));
const [ITEMS_PER_LABEL, LABELS_PER_BATCH] = [5, 200];
const FRAMES_PER_BURST = 400;

function parse(args: readonly string[]) {
  const texts = ['vectors', 'dimension', 'pairs', 'queries', 'bursts', 'peer-python', 'postgres'];
  const flags = readFlags(args, { texts, switches: ['calibrate'], usage: USAGE });
  if (flags === null) return null;
  const options = {
    numLabels: Math.ceil(flags.count('vectors', 1_000_000) / ITEMS_PER_LABEL),
    dimension: flags.count('dimension', 128),
    numPairs: flags.count('pairs', 5),
    numQueries: flags.count('queries', 4),
    numBursts: flags.text('bursts') === undefined ? 0 : flags.count('bursts', 1),
    python: flags.text('peer-python'),
    postgres: flags.text('postgres'),
    calibrates: flags.isSet('calibrate'),
  };
  flags.mustBeRight();
  return options;
}

await runBench(
  parse,
  USAGE,
  async ({ numLabels, dimension, numPairs, numQueries, numBursts, python, postgres, calibrates }) => {
    const random = keyedRandom(0);
    const noise = Float32Array.from({ length: 2 ** 20 }, () => random.between(-1, 1));
    /** A label and a shot are each a window of the noise. Two shots of a label have a cosine of about 0.67. */
    function vectorOf(label: number, shot: number, spread = 0.7): Float32Array {
      const [vector, offset] = [
        noise.slice(label % 2 ** 19, (label % 2 ** 19) + dimension),
        2 ** 19 + keyedRandom(label, shot).below(2 ** 18),
      ];
      for (let at = 0; at < dimension; at++)
        vector[at] = (vector[at] as number) + spread * (noise[offset + at] as number);
      return vector;
    }
    async function fill(index: ImageIndex): Promise<void> {
      for (let first = 0; first < numLabels; first += LABELS_PER_BATCH) {
        const length = ITEMS_PER_LABEL * Math.min(LABELS_PER_BATCH, numLabels - first);
        const labels = Array.from({ length }, (_, at) => first + Math.floor(at / ITEMS_PER_LABEL));
        await index.addAll(
          labels.map((label, at) => ({ vector: vectorOf(label, at % ITEMS_PER_LABEL), label: `product-${label}` })),
        );
      }
    }
    async function addBursts(index: ImageIndex): Promise<void> {
      for (let label = numLabels; label < numLabels + numBursts; label++) {
        const frame = (_: unknown, shot: number) => ({ vector: vectorOf(label, shot, 0.1), label: `video-${label}` });
        await index.addAll(Array.from({ length: FRAMES_PER_BURST }, frame));
      }
    }
    const queriesOf = (turn: number): Float32Array[] =>
      Array.from({ length: numQueries }, (_, at) => vectorOf(keyedRandom(turn, at).below(numLabels), ITEMS_PER_LABEL));

    const folder = mkdtempSync(join(tmpdir(), 'circlet-bench-'));
    try {
      const model = { sha256: 'made-up', dimension, embed: () => Promise.resolve([]) };
      await using index = await openIndex(folder, { model });
      console.log(`adding: ${(await cpuSeconds(() => fill(index))).toFixed(1)} s`);
      console.log(`loading: ${(await cpuSeconds(() => index.search(vectorOf(0, 0)))).toFixed(1)} s`);
      const file = join(folder, 'index.sqlite');
      await using peer =
        python === undefined ? null : startLineProcess('faiss', python, [PEER, file, String(dimension)]);
      const [seconds, peerSeconds]: [number[], number[]] = [[], []];
      for (let turn = 0; turn < numPairs; turn++) {
        const queries = queriesOf(turn);
        let ids: number[][] = [];
        seconds.push((await cpuSeconds(async () => (ids = await nearestIds(index, queries)))) / numQueries);
        if (peer === null) continue;
        peer.send(JSON.stringify(queries.map((query) => [...query])));
        const answer = await peer.next();
        peerSeconds.push(answer['seconds'] as number);
        if (recall(ids, answer['ids'] as number[][], 10) < 1) throw new Error('faiss found other neighbours.');
      }
      const timing = besidePeer(seconds, peerSeconds);
      const versus =
        timing.peerSeconds === null
          ? ''
          : `; faiss ${(1000 * timing.peerSeconds).toFixed(1)} ms; speedup ${timing.ratio?.toFixed(2)}`;
      console.log(`a search: ${(1000 * timing.seconds).toFixed(1)} ms${versus}`);
      if (calibrates) {
        const delay = monitorEventLoopDelay({ resolution: 1 });
        delay.enable();
        const took = await cpuSeconds(() => index.calibrate());
        delay.disable();
        console.log(
          `calibrating: ${took.toFixed(1)} s; longest delay of the event loop ${(delay.max / 1e6).toFixed(0)} ms`,
        );
      }
      const times = (bytes: number): string => (bytes / (4 * dimension * numLabels * ITEMS_PER_LABEL)).toFixed(2);
      console.log(
        `times the vectors' size: file ${times(statSync(file).size)}; peak of the whole process ${times(1024 * process.resourceUsage().maxRSS)}`,
      );
      if (postgres === undefined) return;

      await using approximate = await openIndex(postgres, { model });
      if ((await approximate.count()) > 0)
        throw new Error(`${approximate.location} is not empty. Name another ?index=`);
      await withGraphBuiltAfter(postgres, () => fill(approximate));
      const queries = Array.from({ length: numPairs }, (_, turn) => queriesOf(turn)).flat();
      const report = async (name: string, asked: readonly Float32Array[]): Promise<void> => {
        const [exact, found] = [await nearestIds(index, asked), await nearestIds(approximate, asked)];
        console.log(
          `${name}: ${[1, 5, 10].map((k) => `recall@${k} ${recall(exact, found, k).toFixed(3)}`).join(', ')}`,
        );
      };
      await report('PostgreSQL', queries);
      if (numBursts === 0) return;
      await Promise.all([index, approximate].map(addBursts));
      await report('after the bursts', queries);
      await report(
        'of the bursts',
        Array.from({ length: numBursts }, (_, at) => vectorOf(numLabels + at, FRAMES_PER_BURST)),
      );
    } finally {
      rmSync(folder, { recursive: true });
    }
  },
);

/** Building the graph at once and in memory, as a restore does, takes a fraction of the time of growing it. */
async function withGraphBuiltAfter(url: string, fill: () => Promise<void>): Promise<void> {
  const graph = `circlet_${new URL(url).searchParams.get('index') ?? 'default'}_items_graph`;
  const client = new pg.Client(url);
  await client.connect();
  try {
    const { rows } = await client.query<{ sql: string }>('SELECT pg_get_indexdef($1::regclass) AS sql', [graph]);
    await client.query(`DROP INDEX ${graph}`);
    await fill();
    await client.query(`SET maintenance_work_mem = '1GB'; SET max_parallel_maintenance_workers = 0; ${rows[0]?.sql}`);
  } finally {
    await client.end();
  }
}

async function cpuSeconds(work: () => Promise<unknown>): Promise<number> {
  const start = process.cpuUsage();
  await work();
  const { user, system } = process.cpuUsage(start);
  return (user + system) / 1e6;
}

async function nearestIds(index: ImageIndex, queries: readonly Float32Array[]): Promise<number[][]> {
  const ids: number[][] = [];
  for (const query of queries) ids.push((await index.search(query, { k: 10 })).map(({ id }) => id));
  return ids;
}

/** Returns the fraction of the first `k` exact neighbours that are among the first `k` found ones. */
function recall(exact: readonly number[][], found: readonly number[][], k: number): number {
  const isFound = exact.flatMap((ids, query) => ids.slice(0, k).map((id) => found[query]?.slice(0, k).includes(id)));
  return isFound.filter(Boolean).length / isFound.length;
}
