import type { ChildProcess } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { spawnNode } from '@circlet/common/internal';
import { CollectiveArgumentError, GroupAbortedError } from './errors.ts';
import type { Group } from './group.ts';
import { connectGroup } from './zeromq/connect.ts';
import { bindLanes } from './zeromq/lane-sockets.ts';

/** This environment variable tells a forked process its rank. */
const RANK_VARIABLE = 'CIRCLET_FORKED_RANK';

interface Rendezvous {
  readonly job: string;
  readonly endpoints: readonly (readonly string[])[];
}

let hasForked = false;

/**
 * Runs this program as several processes on this machine, and returns each one's process group. It is `torchrun` and
 * `init_process_group` in one call. The calling process becomes rank 0. The others start from the top of the same script,
 * with the same arguments, and join in this call.
 *
 * If another rank exits with an error, rank 0's exit code is 1. For ranks on several machines, use {@link connectGroup}.
 *
 * @param worldSize - The number of processes, including this one.
 * @throws CollectiveArgumentError, or GroupAbortedError if a process exits before it has joined
 * @example
 * const group = await forkGroup(1);
 * await group.allReduce(Float32Array.of(1, 2, 3), { name: 'gradients', operation: 'mean' });
 */
export async function forkGroup(worldSize: number): Promise<Group> {
  if (!Number.isInteger(worldSize) || worldSize < 1) {
    throw new CollectiveArgumentError(
      `forkGroup: expected a number of processes, such as 2, got ${JSON.stringify(worldSize)}`,
    );
  }
  // In a second call, each forked process would take itself for rank 0 and fork again.
  if (hasForked) throw new CollectiveArgumentError('forkGroup: a program can call it only once; keep the first group');
  hasForked = worldSize > 1;
  const rank = Number(process.env[RANK_VARIABLE] ?? 0);
  delete process.env[RANK_VARIABLE]; // The programs that a rank starts are no ranks.
  const lanes = await bindLanes();
  try {
    const rendezvous = rank === 0 ? await startRanks(worldSize, lanes.endpoints) : await joinRankZero(lanes.endpoints);
    return await connectGroup(lanes, { ...rendezvous, generation: 1, rank });
  } catch (error) {
    lanes[Symbol.dispose]();
    throw error;
  }
}

async function startRanks(worldSize: number, ownEndpoints: readonly string[]): Promise<Rendezvous> {
  // eslint-disable-next-line no-restricted-properties -- The other ranks run the same command line.
  const [, script, ...args] = process.argv;
  const isEvaluated = process.execArgv.some((flag) => /^(?:-e|-p|--eval|--print)\b/.test(flag));
  if (worldSize > 1 && (script === undefined || isEvaluated)) {
    throw new CollectiveArgumentError('forkGroup: the other ranks need a script to run; save the program in a file');
  }
  const children = Array.from({ length: worldSize - 1 }, (_, index) =>
    spawnNode([...process.execArgv, script as string, ...args], {
      stdio: ['inherit', 'inherit', 'inherit', 'ipc'],
      env: { ...process.env, [RANK_VARIABLE]: String(index + 1) },
    }),
  );
  try {
    const others = await Promise.all(children.map((child, index) => endpointsOf(child, index + 1)));
    const rendezvous: Rendezvous = { job: randomUUID(), endpoints: [ownEndpoints, ...others] };
    for (const child of children) child.send(rendezvous);
    return rendezvous;
  } catch (error) {
    for (const child of children) child.kill();
    throw error;
  }
}

function endpointsOf(child: ChildProcess, rank: number): Promise<string[]> {
  return new Promise((resolve, reject) => {
    // A rank runs the user's script, which may send other messages, such as the 'ready' that process managers await.
    child.on('message', (message: { circletEndpoints?: string[] } | null) => {
      if (message?.circletEndpoints !== undefined) resolve(message.circletEndpoints);
    });
    child.once('error', reject);
    child.once('exit', (code, signal) => {
      if (code !== 0) process.exitCode ||= 1;
      reject(
        new GroupAbortedError(
          rank,
          `its process ended with ${signal ?? `exit code ${code}`} before it called forkGroup`,
        ),
      );
    });
  });
}

function joinRankZero(ownEndpoints: readonly string[]): Promise<Rendezvous> {
  return new Promise((resolve, reject) => {
    const fail = (): void => reject(new GroupAbortedError(0, 'its process ended before all ranks had joined'));
    if (!process.connected) return fail();
    // A listener keeps the channel, and with it the process, alive.
    process.once('disconnect', fail).once('message', (rendezvous) => {
      process.off('disconnect', fail);
      resolve(rendezvous as Rendezvous);
    });
    process.send?.({ circletEndpoints: ownEndpoints });
  });
}
