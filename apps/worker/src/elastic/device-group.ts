// Connects the GPUs of each node through NCCL. All ranks take the same path: NCCL's if it has worked on each, and else the host's.
import type { Group } from '@circlet/collective';
import { windowsOf } from '@circlet/collective/internal';
import { messageOf } from '@circlet/common';
import { unlessAborted } from '@circlet/common/internal/waiting';
import { type DeviceGroup, type Engine, locateTensorflow, Nccl, NCCL_ID_BYTES } from '@circlet/tensorflow';
import { broadcastJson } from '@circlet/training';
import { checkDeviceGroup } from '@circlet/training/internal';
import type { FlightRecord } from '../telemetry/flight-record.ts';

/** Connecting eight GPUs and testing them takes some seconds. */
const TIMEOUT_MS = 60_000;
const NO_ANSWER = `no answer in ${TIMEOUT_MS / 1000} s`;

let nccl: Nccl | undefined;
/** A worker remembers why it could not use NCCL, because finding that out again may take a minute. */
let knownProblem: string | null = null;
let failedAttempt: string | undefined;

export interface DeviceGroupOptions {
  readonly engine: Engine;
  readonly group: Group;
  readonly flight: FlightRecord;
  /** Whether this rank trains on a GPU with XLA. */
  readonly isAble: boolean;
  /** Names the step and the workers. NCCL is given up if it fails twice while they stay the same. */
  readonly attempt: string;
  /** The generation's end aborts this signal, and with it the device group. */
  readonly signal: AbortSignal;
  /** Only rank 0 calls this, with the path that the generation takes. */
  readonly log: (level: 'note' | 'warn', text: string) => void;
}

/** All ranks throw this together, with the reason why they cannot use NCCL. */
class Unusable extends Error {}

/** Returns null if the generation must exchange through the host. All ranks must call this. */
export async function formDeviceGroup(options: DeviceGroupOptions): Promise<DeviceGroup | null> {
  const { group, log } = options;
  const { hosts } = group.plan;
  // A rank that is alone on its node has nobody to exchange with directly.
  if (hosts.length === group.size) return null;
  try {
    const devices = await joinAndCheck(options);
    options.flight.useNccl();
    const across = hosts.length > 1 ? `, within each of their ${hosts.length} nodes` : '';
    if (group.rank === 0) log('note', `The ${group.size} GPUs exchange directly, through NCCL${across}.`);
    return devices;
  } catch (error) {
    if (!(error instanceof Unusable)) throw error;
    if (group.rank === 0)
      log('warn', `The workers exchange through the host, and not through NCCL, because ${error.message}.`);
    return null;
  }
}

async function joinAndCheck(options: DeviceGroupOptions): Promise<DeviceGroup> {
  const { engine, group, isAble, attempt, signal } = options;
  const error = nccl?.takeError() ?? null;
  if (error !== null && attempt === failedAttempt) knownProblem ??= `failed twice in one step (${error})`;
  if (error !== null) failedAttempt = attempt;
  await agreeOnProblem(options, isAble ? knownProblem : 'has no GPU, or trains without XLA');
  const { hosts } = group.plan;
  const node = hosts.findIndex((ranks) => ranks.includes(group.rank));
  const local = hosts[node] as readonly number[];
  const place = { rank: local.indexOf(group.rank), size: local.length };
  const layout = { numShares: hosts.length === 1 ? null : Math.min(...hosts.map(({ length }) => length)) };

  const library = (nccl ??= new Nccl(locateTensorflow().directory));
  const loading = library.prepare().then(() => (place.rank === 0 ? library.newId() : new Uint8Array()));
  const ownId = await onAllRanks(options, 'could not load it', unlessAborted(loading, signal));
  const counts = Array.from({ length: group.size }, (_, rank) =>
    hosts.some(([first]) => first === rank) ? NCCL_ID_BYTES : 0,
  );
  const ids = await group.allGather(ownId, counts, { name: "NCCL's IDs", signal });
  const id = ids.slice(node * NCCL_ID_BYTES, (node + 1) * NCCL_ID_BYTES);

  const deadline = new AbortController();
  using timer = setTimeout(() => deadline.abort(new Error(NO_ANSWER)), TIMEOUT_MS);
  const ended = AbortSignal.any([signal, windowsOf(group).signal, deadline.signal]);
  await using joined = new AsyncDisposableStack();
  const joining = library.join(id, place, layout, ended).then((devices) => joined.use(devices));
  const devices = await onAllRanks(options, 'could not join its group', joining);
  // A rank whose program fails skips the ops between the nodes, in which others would wait. So it first runs without them.
  if (hosts.length > 1)
    await onAllRanks(options, 'failed its test', checkDeviceGroup(engine, group, layout, /* isRehearsal */ true));
  const checking = checkDeviceGroup(engine, group, layout).then((wrong) => {
    clearTimeout(timer);
    ended.throwIfAborted();
    const failure = devices.failure() ?? (wrong === null ? null : `a wrong ${wrong}`);
    if (failure !== null) throw new Error(failure);
  });
  await onAllRanks(options, 'failed its test', checking);
  joined.move();
  return devices;
}

/** Returns a task's result if it has succeeded on all ranks. @throws Unusable */
async function onAllRanks<T>(options: DeviceGroupOptions, failure: string, task: Promise<T>): Promise<T> {
  const problem = await task.then(
    () => null,
    (error: unknown) => `${failure} (${messageOf(error)})`,
  );
  await agreeOnProblem(options, problem);
  return await task;
}

/** @throws Unusable with the problem of the lowest rank that has one. A rank that has only waited comes last. */
async function agreeOnProblem({ group, signal }: DeviceGroupOptions, own: string | null): Promise<void> {
  const counts = Array.from({ length: group.size }, () => 1);
  const blame = own === null ? 0 : own.includes(NO_ANSWER) ? 1 : 2;
  const blames = await group.allGather(Int32Array.of(blame), counts, { name: 'NCCL', signal });
  const rank = blames.indexOf(Math.max(1, ...blames));
  if (rank === group.rank) knownProblem = own;
  if (rank >= 0)
    throw new Unusable(`worker ${rank} ${await broadcastJson(group, rank, own, "NCCL's problem", signal)}`);
}
