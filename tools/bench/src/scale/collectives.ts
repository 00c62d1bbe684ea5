import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type LineProcess, startLineProcess } from '../line-process.ts';
import { LINK_NAME, type LinkedHosts, startLinkedHosts } from '../links/linked-hosts.ts';
import { startRanks } from '../rank-processes.ts';
import { type BesidePeer, besidePeer } from '../report.ts';
import type { HeadShape } from './head-ops.ts';

/** The collective ops of one step. */
export interface CollectivesTask extends HeadShape {
  readonly numBuckets: number;
  /** The number of float32 values in a bucket. */
  readonly bucketLength: number;
}

/** The buffers are small, because all ranks share one machine. */
const TASK: CollectivesTask = { images: 16, dimension: 128, numBuckets: 4, bucketLength: 262_144 };
const PER_NODE = 8;

type Part = 'head' | 'gradients';
type Answers = readonly Record<string, unknown>[];

/** Times a step's collective ops on nodes of eight ranks, in turn with Gloo. The first turn only warms up. */
export async function timeCollectives(
  numNodes: number,
  pairs: number,
  peerPython: string | null,
): Promise<Record<Part, BesidePeer>> {
  await using nodes = await startLinkedHosts(numNodes);
  const byRank: LinkedHosts = {
    ...nodes,
    addresses: nodes.addresses.flatMap((address) => new Array<string>(PER_NODE).fill(address)),
    on: (rank, command, args) => nodes.on(Math.floor(rank / PER_NODE), command, args),
  };
  await using ours = await startRanks(new URL('./rank.js', import.meta.url), numNodes * PER_NODE, TASK, byRank);
  const folder = mkdtempSync(join(tmpdir(), 'circlet-bench-'));
  const gloo = peerPython === null ? [] : startGloo(peerPython, nodes, join(folder, 'store'));
  try {
    await Promise.all(gloo.map((node) => node.next()));
    const [ourTurns, peerTurns]: [Answers[], Answers[]] = [[], []];
    for (let pair = 0; pair <= pairs; pair++) {
      ourTurns.push(await ours.ask('step'));
      gloo.forEach((node) => node.send('step'));
      if (gloo.length > 0) peerTurns.push(await Promise.all(gloo.map((node) => node.next())));
    }
    const slowest = (turns: readonly Answers[], part: Part): number[] =>
      turns.slice(1).map((answers) => Math.max(...answers.map((answer) => Number(answer[part]))));
    const cellOf = (part: Part): BesidePeer => besidePeer(slowest(ourTurns, part), slowest(peerTurns, part));
    return { head: cellOf('head'), gradients: cellOf('gradients') };
  } finally {
    await Promise.all(gloo.map((node) => node[Symbol.asyncDispose]()));
    rmSync(folder, { recursive: true, force: true });
  }
}

function startGloo(python: string, nodes: LinkedHosts, store: string): LineProcess[] {
  const script = fileURLToPath(new URL('../../peers/gloo_step.py', import.meta.url));
  const { images, dimension, numBuckets: buckets, bucketLength } = TASK;
  const common = { ranks: PER_NODE, size: PER_NODE * nodes.addresses.length, images, dimension, buckets, store };
  return nodes.addresses.map((_, node) => {
    const flags = { ...common, 'first-rank': node * PER_NODE, 'bucket-length': bucketLength };
    const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
    const [command, ...rest] = nodes.on(node, python, [script, ...args]);
    return startLineProcess(`Gloo's node ${node}`, command, rest, { GLOO_SOCKET_IFNAME: LINK_NAME });
  });
}
