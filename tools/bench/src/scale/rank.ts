// One rank of the timed collectives: `node rank.js ADDRESS`. It prints { endpoints }, reads its task and prints {}. It
// then answers each line with the seconds of the head's ops and of the buckets, as peers/gloo_step.py does.
import { createInterface } from 'node:readline';
import { bindLanes, connectGroup } from '@circlet/collective';
import type { RankPlace } from '../rank-processes.ts';
import type { CollectivesTask } from './collectives.ts';
import { exchangeEmbeddings, exchangeLabels, exchangeStatistics, hasOnly } from './head-ops.ts';

const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
const reply = (answer: object): void => void process.stdout.write(`${JSON.stringify(answer)}\n`);
const lanes = await bindLanes({ host: process.argv[2] ?? '', peerTimeoutMs: 600_000 });
reply({ endpoints: lanes.endpoints });
const { rank, endpoints, ...task } = JSON.parse(String((await lines.next()).value)) as RankPlace & CollectivesTask;
// Many ranks on few cores would calibrate the scheduler instead of the network.
const options = { job: 'bench-scale', generation: 1, algorithm: 'two-level', connectTimeoutMs: 600_000 } as const;
await using group = await connectGroup(lanes, { ...options, rank, endpoints });
reply({});

async function secondsOf(run: () => Promise<boolean>): Promise<number> {
  const barrier = () => group.allReduce(new Float32Array(1), { name: 'barrier' });
  await barrier();
  const beginMs = performance.now();
  if (!(await run())) throw new Error(`rank ${rank}: wrong sums`);
  const seconds = (performance.now() - beginMs) / 1000;
  await barrier();
  return seconds;
}

const buckets = Array.from({ length: task.numBuckets }, () => new Float32Array(task.bucketLength));
while ((await lines.next()).done !== true) {
  const head = await secondsOf(
    async () =>
      (await exchangeLabels(group, task)) && (await exchangeStatistics(group, task)) && exchangeEmbeddings(group, task),
  );
  const gradients = await secondsOf(async () => {
    await Promise.all(buckets.map((bucket, index) => group.allReduce(bucket.fill(1), { name: `bucket${index}` })));
    return buckets.every((bucket) => hasOnly(bucket, group.size));
  });
  reply({ head, gradients });
}
