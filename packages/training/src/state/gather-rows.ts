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
  /** If the group fails, the ranks keep their copies until `continueGathering` or `abandonGathering` is called. */
  readonly outlivesGroup?: boolean | undefined;
}

/** One rank's part in a gathering. */
interface Part extends Gathering {
  /** Goes on over another group. */
  moveTo(route: Pick<Holders, 'group' | 'label'> & Partial<Holders>): void;
  /** Makes the gathering end with its present group. */
  abandon(): void;
}

/** Names a copy by the group in which it was taken. */
type Origin = [generation: number, rank: number, size: number];

/** A rank may offer its rows for the model while rank 0 still reads those of a checkpoint, so a group numbers its gatherings. */
const numGatherings = new WeakMap<Group, number>();
/** The unfinished gathering of each head that outlives its group. */
const lasting = new WeakMap<ShardedHead, { readonly part: Part; readonly origin: Origin }>();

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
  const isReader = group === null || group.rank === 0;
  const part = isReader ? readAll(holders, own, options) : offerOwn(holders, own);
  if (options.outlivesGroup === true && group !== null) {
    lasting.set(head, { part, origin: [group.generation, group.rank, group.size] });
    void part.ended.then(() => lasting.get(head)?.part === part && lasting.delete(head));
  } else {
    part.abandon();
  }
  await group?.barrier({ name: 'rows offered' }).catch(async (error: unknown) => {
    // Rank 0 may have passed the barrier, so the other ranks keep their copies.
    if (isReader) await part.end();
    throw error;
  });
  return part;
}

/**
 * Lets a gathering whose group has failed go on in this one, if all its copies are here, and ends it otherwise. Every rank
 * must call it.
 *
 * @param writer - Only this rank may go on reading.
 * @returns This rank's gathering, which may have ended.
 * @throws CollectiveError
 */
export async function continueGathering(head: ShardedHead, group: Group, writer: number): Promise<Gathering> {
  const { part, origin = [-1, -1, 0] } = lasting.get(head) ?? {};
  const [route, isReader] = [{ group, label: 'continued gathering' }, origin[1] === 0];
  if (!isReader) part?.moveTo(route);
  const all = await group.allGather(Int32Array.from(origin), new Array<number>(group.size).fill(3), { name: 'copies' });
  const origins = Array.from({ length: group.size }, (_, rank) => [...all.subarray(3 * rank, 3 * rank + 3)]);
  const [generation, , size] = origins[writer] as Origin;
  const ranks = Array.from({ length: size }, (_, shard) =>
    origins.findIndex((other) => other[0] === generation && other[1] === shard),
  );
  const goesOn = ranks[0] === writer && !ranks.includes(-1) && ranks.includes(group.rank);
  if (goesOn && isReader) part?.moveTo({ ...route, ranks });
  else if (isReader) part?.abandon();
  else if (!goesOn) await part?.end();
  return part ?? NOTHING;
}

/** Returns the place of the copy that this rank keeps for an unfinished gathering, if it has one. */
export function unsavedShardOf(head: ShardedHead | undefined): ShardedHead['place'] | undefined {
  const origin = head && lasting.get(head)?.origin;
  return origin && { rank: origin[1], size: origin[2] };
}

/** Says that no later group will continue the head's gathering. */
export function abandonGathering(head: ShardedHead | undefined): void {
  if (head !== undefined) lasting.get(head)?.part.abandon();
}

/** The reader writes to the window with the bare label when it needs no more rows. */
function offerOwn(first: Holders, own: Shard): Part {
  let [holders, exposed] = [first, [] as Disposable[]];
  const released = new AbortController();
  const release = (): void => released.abort();
  const ended = new Promise<void>((resolve) =>
    released.signal.addEventListener('abort', () => {
      for (const part of [...exposed, own]) part[Symbol.dispose]();
      resolve();
    }),
  );
  const moveTo: Part['moveTo'] = (route) => {
    holders = { ...first, ...route };
    exposed = [exposeShard(holders, 'read'), windowsOf(route.group as Group).expose(route.label, { write: release })];
  };
  moveTo(first);
  const abandon = (): void => {
    const { signal } = windowsOf(holders.group as Group);
    if (signal.aborted) release();
    else signal.addEventListener('abort', release, { signal: released.signal });
  };
  return { ...NOTHING, ended, end: () => (release(), ended), moveTo, abandon };
}

function readAll(first: Holders, own: Shard, { signal, onProgress }: GatherOptions): Part {
  let holders = first;
  const unread = new Set(own.buffers.keys());
  let failure: Error | null = null;
  const { end } = rangeOf(first.size, { rank: 0, size: 1 });
  const numValues = unread.size * end;
  let numRead = 0;
  let [isAbandoned, isEnding] = [false, false];
  const waiting: (() => void)[] = [];
  const wake = (): void => waiting.splice(0).forEach((resolve) => resolve());
  const abandon = (): void => ((isAbandoned = true), wake());
  let startEnding = (): void => undefined;
  const ended = new Promise<void>((resolve) => (startEnding = resolve)).then(async () => {
    isEnding = true;
    abandon();
    own[Symbol.dispose]();
    await releaseOthers(holders);
  });
  signal?.addEventListener('abort', startEnding);
  /** Tells whether another group has replaced one that has failed, and waits for that if one may follow. */
  async function isReplaced({ group }: Holders): Promise<boolean> {
    if (group === null || !windowsOf(group).signal.aborted) return false;
    if (group === holders.group && !isAbandoned) await new Promise<void>((resolve) => waiting.push(resolve));
    return group !== holders.group && !isEnding;
  }
  async function* valuesOf(name: string): AsyncGenerator<Float32Array> {
    for (let begin = 0; begin < end;) {
      const asked = holders;
      try {
        for await (const { values } of readRows(asked, name, { begin, end })) {
          signal?.throwIfAborted();
          [begin, numRead] = [begin + values.length, numRead + values.length];
          onProgress?.();
          yield values;
        }
      } catch (error) {
        if (!(await isReplaced(asked))) throw (failure = error as Error);
      }
    }
    unread.delete(name);
    if (unread.size === 0) startEnding();
  }
  return {
    tensors: new Map([...unread].map((name) => [name, { shape: fullShape(first.size), values: valuesOf(name) }])),
    ended,
    get failure() {
      return failure;
    },
    get fraction() {
      return numRead / numValues;
    },
    end: () => (startEnding(), ended),
    moveTo(route) {
      holders = { ...first, ...route };
      if (isEnding) void releaseOthers(holders);
      wake();
    },
    abandon,
  };
}

/** Lets the other ranks free their copies. If the group has failed, they do so in the next one, or when they abandon the gathering. */
async function releaseOthers({ group, ranks, label }: Holders): Promise<void> {
  if (group === null) return;
  for (const rank of ranks.slice(1))
    await windowsOf(group)
      .put(rank, label, 0, new Float32Array(0))
      .catch(() => undefined);
}
