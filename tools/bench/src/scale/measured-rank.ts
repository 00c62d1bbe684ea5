// One rank of measure.ts: `node measured-rank.js ADDRESS`. It prints { endpoints }, reads its task, and prints the role of
// each of its threads. It then runs the part of a step that each line names.
import { opendirSync, readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { setFlagsFromString } from 'node:v8';
import { bindLanes, connectGroup } from '@circlet/collective';
import type { RankPlace } from '../rank-processes.ts';
import { BUCKETS, DIMENSION, NUM_IN_FLIGHT, PER_NODE } from './face-r100.ts';
import { hasOnly } from './head-ops.ts';
import type { MeasureTask, Part, Role } from './measure.ts';

/** A worker passes each bucket in pieces of this many words. */
const PIECE_LENGTH = 2 ** 22;

const roles: Record<string, Role> = {};
function nameNewThreads(roleOf: (index: number, count: number) => Role): void {
  // Linux lists threads in the order of their start, which `readdirSync` would sort away.
  const [folder, ids] = [opendirSync('/proc/self/task'), [] as string[]];
  for (let entry = folder.readSync(); entry !== null; entry = folder.readSync()) ids.push(entry.name);
  folder.closeSync();
  for (const [index, id] of ids.entries()) {
    const isZeromq = readFileSync(`/proc/self/task/${id}/comm`, 'utf8').startsWith('ZMQ');
    roles[id] ??= isZeromq ? 'ZeroMQ' : roleOf(index, ids.length);
  }
}
roles[process.pid] = 'main';
// Node starts V8's threads first, and then the pool in which frames are encrypted.
nameNewThreads((index, count) => (index < count - Number(process.env['UV_THREADPOOL_SIZE']) ? 'V8' : 'cipher'));

const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
const reply = (answer: object): void => void process.stdout.write(`${JSON.stringify(answer)}\n`);
const security = { mode: 'encrypted', onStranger: () => undefined } as const;
const lanes = await bindLanes({ host: process.argv[2] ?? '', security, maxStreams: 4, peerTimeoutMs: 600_000 });
reply({ endpoints: lanes.endpoints });
const task = JSON.parse(String((await lines.next()).value)) as RankPlace & MeasureTask;
await using group = await connectGroup(lanes, {
  job: 'bench-scale',
  generation: 1,
  rank: task.rank,
  endpoints: task.endpoints,
  // Many ranks on few cores would calibrate the scheduler instead of the network.
  algorithm: 'two-level',
  sharedMemoryThreads: task.threads,
  sharedMemoryFromBytes: 0,
  connectTimeoutMs: 600_000,
  deadlockWarningMs: 600_000,
});
nameNewThreads(() => 'sums');
reply({ pid: process.pid, roles });

const scale = task.perNode / PER_NODE;
const buckets = BUCKETS.map(({ megabytes }) => new Float32Array(Math.round((scale * megabytes * 1e6) / 4)));
const gathered = new Float32Array(group.size * task.images * DIMENSION);
const own = new Float32Array(task.images * DIMENSION).fill(group.rank);

async function reduceBuckets(share: number): Promise<void> {
  const ops: Promise<void>[] = [];
  for (const [index, bucket] of buckets.entries()) {
    const words = bucket.subarray(0, share * bucket.length);
    const pieces = [words.subarray(0, scale * PIECE_LENGTH), words.subarray(scale * PIECE_LENGTH)];
    await ops.at(-NUM_IN_FLIGHT);
    ops.push(group.allReduce(pieces, { name: `bucket${index}`, bf16Pairs: true }));
  }
  await Promise.all(ops);
}

async function runHead(images: number): Promise<void> {
  const { rank, size } = group;
  const [lane, length] = ['urgent', images * DIMENSION] as const;
  const counts = new Array<number>(size).fill(length);
  const out = gathered.subarray(0, size * length);
  const all = await group.allGather(own.subarray(0, length), counts, { name: 'embeddings', lane, out });
  await group.allReduce(new Float32Array(2 * size * images), { name: 'head/parts', lane, operation: 'max' });
  await group.allReduce(new Float32Array(3 * size * images), { name: 'head/parts', lane });
  const sums = await group.reduceScatter(all, counts, { name: 'head/embeddings', lane });
  if (sums.at(-1) !== size * rank) throw new Error(`rank ${rank}: wrong sums`);
}

const PARTS: Record<Part, () => unknown> = {
  warmUp: () => runHead(1).then(() => reduceBuckets(1 / 1000)),
  // A real run's compiler falls quiet after some thousand steps, which are too many to wait for.
  stopCompiling: () => setFlagsFromString('--max-optimized-bytecode-size=0'),
  // A small whole number in float32 is also a pair of bfloat16 values: that number, and 0.
  fill: () => buckets.forEach((bucket) => bucket.fill(1)),
  buckets: () => reduceBuckets(1),
  check() {
    if (!buckets.every((bucket) => hasOnly(bucket, group.size))) throw new Error(`rank ${group.rank}: wrong sums`);
  },
  copy: () => buckets.forEach((bucket) => bucket.copyWithin(0, bucket.length / 2).copyWithin(bucket.length / 2, 0)),
  head: () => runHead(task.images),
};
for (let line = await lines.next(); line.done !== true; line = await lines.next()) {
  const [part, repeats] = line.value.split(' ') as [Part, string];
  for (let count = 0; count < Number(repeats); count++) await PARTS[part]();
  reply({ peakBytes: process.resourceUsage().maxRSS * 1024 });
}
