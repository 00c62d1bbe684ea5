import type { TensorSources } from '@circlet/checkpoint';
import type { Group } from '@circlet/collective';
import { windowsOf } from '@circlet/collective/internal';
import { fullShape, rangeOf, type Shard, type ShardedHead } from './shard.ts';
import { exposeShard, type Holders, ownShards, readRows } from './sharded-rows.ts';

/** A copy of a sharded head that stays on its ranks, and that rank 0 reads as it writes a file. */
export interface Gathering {
  /** The whole tensors. Only rank 0 may read them, each once. */
  readonly tensors: TensorSources;
  /** Resolves when the ranks have freed their copies, because rank 0 has read them all or has given up. It never rejects. */
  readonly ended: Promise<void>;
  /** The reason why the rows did not arrive, if a rank was lost or the signal was aborted. */
  readonly failure: Error | null;
  /** The fraction of the rows that rank 0 has read. */
  readonly fraction: number;
  /** Gives up the rows that rank 0 has not read. */
  end(): Promise<void>;
}

export interface GatherOptions {
  /** Selects the tensors, by default all. */
  readonly names?: readonly string[];
  /** Ends the gathering, if it is aborted on rank 0. */
  readonly signal?: AbortSignal | undefined;
  /** Is called whenever rows have arrived. */
  readonly onProgress?: (() => void) | undefined;
}

/** A rank may offer its rows for the model while rank 0 still reads those of a checkpoint, so a group numbers its gatherings. */
const numGatherings = new WeakMap<Group, number>();

const NOTHING: Gathering = {
  tensors: new Map(),
  ended: Promise.resolve(),
  failure: null,
  fraction: 0,
  end: () => NOTHING.ended,
};

/**
 * Takes a copy of each rank's rows, after which training may go on. Every rank must call it.
 *
 * @throws CollectiveError
 */
export async function gatherRows(
  head: ShardedHead | undefined,
  group: Group | null,
  options: GatherOptions,
): Promise<Gathering> {
  if (head === undefined) return NOTHING;
  const number = (group && numGatherings.get(group)) ?? 0;
  if (group !== null) numGatherings.set(group, number + 1);
  const own = await (options.names === undefined ? head.copy() : head.hold(options.names));
  const holders = ownShards(head, group, own, `gathering ${number}`);
  const gathering = group === null || group.rank === 0 ? readAll(holders, own, options) : offerOwn(holders, group, own);
  await group?.barrier({ name: 'rows offered' }).catch(async (error: unknown) => {
    await gathering.end();
    throw error;
  });
  return gathering;
}

/** Rank 0 writes to the window with the bare label when it needs no more rows. */
function offerOwn(holders: Holders, group: Group, own: Shard): Gathering {
  const windows = windowsOf(group);
  let release = (): void => undefined;
  const ended = new Promise<void>((resolve) => {
    release = () => {
      windows.signal.removeEventListener('abort', release);
      for (const part of [...exposed, own]) part[Symbol.dispose]();
      resolve();
    };
  });
  const exposed = [exposeShard(holders, 'read'), windows.expose(holders.label, { write: release })];
  windows.signal.addEventListener('abort', release);
  return { ...NOTHING, ended, end: () => (release(), ended) };
}

function readAll(holders: Holders, own: Shard, { signal, onProgress }: GatherOptions): Gathering {
  const { size, group, label } = holders;
  const unread = new Set(own.buffers.keys());
  let failure: Error | null = null;
  const whole = rangeOf(size, { rank: 0, size: 1 });
  const numValues = unread.size * (whole.end - whole.begin);
  let numRead = 0;
  let startEnding = (): void => undefined;
  const ended = new Promise<void>((resolve) => (startEnding = resolve)).then(async () => {
    own[Symbol.dispose]();
    if (group === null) return;
    // If the group has failed, its ranks have freed their copies already.
    for (const rank of holders.ranks.slice(1))
      await windowsOf(group)
        .put(rank, label, 0, new Float32Array(0))
        .catch(() => undefined);
  });
  signal?.addEventListener('abort', startEnding);
  async function* valuesOf(name: string): AsyncGenerator<Float32Array> {
    try {
      for await (const { values } of readRows(holders, name, whole)) {
        signal?.throwIfAborted();
        numRead += values.length;
        onProgress?.();
        yield values;
      }
    } catch (error) {
      throw (failure = error as Error);
    }
    unread.delete(name);
    if (unread.size === 0) startEnding();
  }
  return {
    tensors: new Map([...unread].map((name) => [name, { shape: fullShape(size), values: valuesOf(name) }])),
    ended,
    get failure() {
      return failure;
    },
    get fraction() {
      return numRead / numValues;
    },
    end: () => (startEnding(), ended),
  };
}
