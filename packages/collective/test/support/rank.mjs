// One rank in a process of its own, from the package's build: all-reduces without end until the group fails.
// usage: node rank.mjs ALGORITHM 'sockets'|'shared memory' [HOST]
// Talks to its parent by IPC: → { endpoints }, ← { rank, endpoints }, → { running }, → { code, message }.
import { bindLanes, connectGroup } from '@circlet/collective';

const [algorithm, memory, host] = process.argv.slice(2);
const sharedMemory = memory === 'shared memory';
// As in a real run, several hosts encrypt, have several buckets in flight, and add them on a further thread.
const security = { mode: 'encrypted', onStranger() {} };
const lanes = await bindLanes({ sharedMemory, ...(host === undefined ? {} : { host, security }) });
const [numInFlight, sharedMemoryThreads] = host === undefined ? [1, 1] : [6, 2];
const { rank, endpoints } = await new Promise((resolve) => {
  process.once('message', resolve);
  process.send({ endpoints: [...lanes.endpoints] });
});
const group = await connectGroup(lanes, {
  job: 'lost-peers',
  generation: 1,
  rank,
  endpoints,
  algorithm,
  sharedMemoryThreads,
});
const ops = [];
try {
  for (let bucket = 0; ; bucket++) {
    ops.push(group.allReduce(new Float32Array(500_000), { name: `bucket${bucket}` }));
    ops.at(-1).catch(() => undefined);
    if (ops.length === numInFlight) await ops.shift();
    if (bucket === numInFlight + 1) process.send({ running: true });
  }
} catch (error) {
  // No bucket may hang.
  await Promise.allSettled(ops);
  process.send({ code: error.code, message: error.message });
}
await group[Symbol.asyncDispose]();
process.disconnect();
