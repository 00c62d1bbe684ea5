// Connects a generation's GPUs through NCCL. All ranks take the same path: NCCL's if it has worked on each, and else the host's.
import type { Group } from '@circlet/collective';
import { windowsOf } from '@circlet/collective/internal';
import { messageOf } from '@circlet/common';
import { unlessAborted } from '@circlet/common/internal/waiting';
import { type DeviceGroup, type Engine, locateTensorflow, Nccl } from '@circlet/tensorflow';
import { broadcastJson } from '@circlet/training';
import { checkDeviceGroup } from '@circlet/training/internal';

/** Connecting eight GPUs and testing them takes some seconds. */
const TIMEOUT_MS = 60_000;

let nccl: Nccl | undefined;

export interface DeviceGroupOptions {
  readonly engine: Engine;
  readonly group: Group;
  /** Whether this rank trains on a GPU with XLA. */
  readonly isAble: boolean;
  /** The generation's end aborts this signal, and with it the device group. */
  readonly signal: AbortSignal;
  /** Only rank 0 calls this, with the path that the generation takes. */
  readonly log: (level: 'note' | 'warn', text: string) => void;
}

/** Returns null if the generation must exchange through the host. All ranks must call this. */
export async function formDeviceGroup(options: DeviceGroupOptions): Promise<DeviceGroup | null> {
  const { group, isAble, signal, log } = options;
  const useHost = (reason: string): null => {
    if (group.rank === 0)
      log('warn', `The workers exchange through the host, and not through NCCL, because ${reason}.`);
    return null;
  };
  if (group.plan.hosts.length > 1) return useHost('they are on several nodes');
  const unable = await firstProblem(group, isAble ? null : 'has no GPU, or trains without XLA', signal);
  if (unable !== null) return useHost(unable);

  const library = (nccl ??= new Nccl(locateTensorflow().directory));
  const loading = library.prepare().then(async () => (group.rank === 0 ? (await library.newId()).toBase64() : null));
  const id = await unlessAborted(loading.catch(asError), signal);
  const unloaded = await firstProblem(group, id instanceof Error ? `could not load it (${id.message})` : null, signal);
  if (unloaded !== null) return useHost(unloaded);

  const groupId = Uint8Array.fromBase64(await broadcastJson(group, 0, id as string | null, "NCCL's ID", signal));
  const deadline = new AbortController();
  const timer = setTimeout(() => deadline.abort(new Error(`no answer in ${TIMEOUT_MS / 1000} s`)), TIMEOUT_MS);
  const ended = AbortSignal.any([signal, windowsOf(group).signal, deadline.signal]);
  await using attempt = new AsyncDisposableStack();
  const devices = await joinAndCheck(library, groupId, options, ended).catch(asError);
  clearTimeout(timer);
  if (!(devices instanceof Error)) attempt.use(devices);
  const failed = await firstProblem(
    group,
    devices instanceof Error ? `failed its test (${devices.message})` : null,
    signal,
  );
  if (failed !== null) return useHost(failed);
  if (group.rank === 0) log('note', `The ${group.size} GPUs exchange directly, through NCCL.`);
  attempt.move();
  return devices as DeviceGroup;
}

async function joinAndCheck(
  library: Nccl,
  id: Uint8Array,
  { engine, group }: DeviceGroupOptions,
  signal: AbortSignal,
): Promise<DeviceGroup> {
  await using joined = new AsyncDisposableStack();
  const devices = joined.use(await library.join(id, group.rank, group.size, signal));
  const wrong = await checkDeviceGroup(engine, group);
  signal.throwIfAborted();
  const failure = devices.failure() ?? (wrong === null ? null : `a wrong ${wrong}`);
  if (failure !== null) throw new Error(failure);
  joined.move();
  return devices;
}

/** Returns the problem of the lowest rank that has one, or null. */
async function firstProblem(group: Group, own: string | null, signal: AbortSignal): Promise<string | null> {
  const counts = Array.from({ length: group.size }, () => 1);
  const flags = await group.allGather(Int32Array.of(Number(own !== null)), counts, { name: 'NCCL', signal });
  const rank = flags.indexOf(1);
  return rank < 0 ? null : `worker ${rank} ${await broadcastJson(group, rank, own, "NCCL's problem", signal)}`;
}

function asError(thrown: unknown): Error {
  return new Error(messageOf(thrown));
}
