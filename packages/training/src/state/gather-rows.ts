// Each rank keeps a copy of its rows of a sharded head, and rank 0 reads the copies as it writes a file.
import type { TensorSources } from '@circlet/checkpoint';
import type { Group } from '@circlet/collective';
import { windowsOf } from '@circlet/collective/internal';
import { fullShape, rangeOf, type Shard, type ShardedHead } from './shard.ts';
import { exposeShard, type Holders, ownShards, readRows } from './sharded-rows.ts';

export interface GatherOptions {
  /** Selects the tensors, by default all. */
  readonly names?: readonly string[];
  /** Is called whenever rows have arrived. */
  readonly onProgress?: (() => void) | undefined;
  /** If the group fails, the ranks keep their copies, and the caller continues, abandons or ends the gathering. */
  readonly outlivesGroup?: boolean | undefined;
}

/** Names a copy by the group in which it was taken. */
type Origin = readonly [generation: number, rank: number, size: number];

/** One rank's part in a gathering, which owns that rank's copy. */
export class Gathering {
  /** The whole tensors. Only rank 0 has them, and may read each once. */
  readonly tensors: TensorSources;
  /** Resolves when this rank has freed its copy, and rank 0 has told the others to. It never rejects. */
  readonly ended: Promise<void>;
  /** The reason why the rows did not arrive. */
  failure: Error | null = null;
  readonly #origin: Origin;
  readonly #onProgress: GatherOptions['onProgress'];
  readonly #ending = new AbortController();
  #holders: Holders;
  #windows: Disposable[] = [];
  #isAbandoned = false;
  #numValuesRead = 0;
  /** These wake the reads that wait for the next group. */
  readonly #waiting: (() => void)[] = [];

  private constructor(holders: Holders, onProgress: GatherOptions['onProgress']) {
    const { group, own, size } = holders;
    this.#origin = [group?.generation ?? 0, group?.rank ?? 0, group?.size ?? 1];
    this.#holders = holders;
    this.#onProgress = onProgress;
    const names = this.#isReader ? [...(own as Shard).buffers.keys()] : [];
    this.tensors = new Map(names.map((name) => [name, { shape: fullShape(size), values: this.#read(name) }]));
    this.ended = new Promise((resolve) => this.#ending.signal.addEventListener('abort', () => resolve(this.#free())));
    this.#offer();
  }

  /**
   * Takes a copy of each rank's rows, after which training may go on. Every rank must call it.
   *
   * @param label - Tells this gathering from any other that is under way in the group.
   * @throws CollectiveError
   */
  static async start(
    head: ShardedHead,
    group: Group | null,
    label: string,
    { names, onProgress, outlivesGroup }: GatherOptions,
  ): Promise<Gathering> {
    const own = await (names === undefined ? head.copy() : head.hold(names));
    const gathering = new Gathering(ownShards(head, group, own, label), onProgress);
    if (outlivesGroup !== true) gathering.abandon();
    await group?.barrier({ name: 'rows offered' }).catch(async (error: unknown) => {
      await gathering.end();
      throw error;
    });
    return gathering;
  }

  /**
   * Lets a gathering whose group has failed go on in this one, if rank 0 reads it and all its copies are here. Any other
   * gathering ends. Every rank must call it, with its own gathering or null.
   *
   * @throws CollectiveError
   */
  static async continueIn(group: Group, gathering: Gathering | null): Promise<void> {
    const own = gathering?.hasEnded === false ? gathering : null;
    // The windows must exist when rank 0 returns from the all-gather.
    if (own !== null && !own.#isReader) own.#moveTo({ group });
    const counts = new Array<number>(group.size).fill(3);
    const origin = Int32Array.from(own === null ? [-1, -1, 0] : own.#origin);
    const all = await group.allGather(origin, counts, { name: 'copies' });
    const origins = counts.map((_, rank) => all.subarray(3 * rank, 3 * rank + 3));
    const [generation, , size = 0] = origins[0] as Int32Array;
    const ranks = Array.from({ length: size }, (_, shard) =>
      origins.findIndex((other) => other[0] === generation && other[1] === shard),
    );
    if (own === null) return;
    const goesOn = ranks[0] === 0 && !ranks.includes(-1) && ranks.includes(group.rank);
    if (goesOn) own.#moveTo({ group, ranks });
    else if (own.#isReader) own.abandon();
    else await own.end();
  }

  get hasEnded(): boolean {
    return this.#ending.signal.aborted;
  }

  /** The fraction of the rows that rank 0 has read. It is 0 on the other ranks. */
  get fraction(): number {
    return this.#numValuesRead / (this.tensors.size * this.#wholeRange.end || 1);
  }

  /** Gives up the rows that rank 0 has not read. */
  end(): Promise<void> {
    this.#ending.abort(new Error('the gathering of the class weights has ended'));
    return this.ended;
  }

  /** Says that no later group will continue this gathering, so that it ends if its present one fails. */
  abandon(): void {
    this.#isAbandoned = true;
    this.#wake();
    if (this.#isReader) return;
    const { signal } = windowsOf(this.#holders.group as Group);
    if (signal.aborted) void this.end();
    else signal.addEventListener('abort', () => void this.end(), { signal: this.#ending.signal });
  }

  get #isReader(): boolean {
    return this.#origin[1] === 0;
  }

  get #wholeRange(): ReturnType<typeof rangeOf> {
    return rangeOf(this.#holders.size, { rank: 0, size: 1 });
  }

  /** Exposes a copy to rank 0, which writes to the window with the bare label when it needs no more rows. */
  #offer(): void {
    if (this.#isReader) return;
    const { group, label } = this.#holders;
    const release = windowsOf(group as Group).expose(label, { write: () => void this.end() });
    this.#windows = [exposeShard(this.#holders, 'read'), release];
  }

  #moveTo(route: Pick<Holders, 'group'> & Partial<Holders>): void {
    this.#holders = { ...this.#holders, ...route };
    // Rank 0 may have got its last rows while the ranks compared their copies.
    if (this.hasEnded) return void this.#releaseOthers();
    this.#offer();
    this.#wake();
  }

  #wake(): void {
    for (const resolve of this.#waiting.splice(0)) resolve();
  }

  async *#read(name: string): AsyncGenerator<Float32Array> {
    const { end } = this.#wholeRange;
    for (let begin = 0; begin < end;) {
      const asked = this.#holders;
      try {
        this.#ending.signal.throwIfAborted();
        for await (const { values } of readRows(asked, name, { begin, end })) {
          this.#ending.signal.throwIfAborted();
          begin += values.length;
          this.#numValuesRead += values.length;
          if (this.fraction === 1) void this.end();
          this.#onProgress?.();
          yield values;
        }
      } catch (error) {
        if (await this.#isReplaced(asked)) continue;
        this.failure = error as Error;
        throw error;
      }
    }
  }

  /** Tells whether another group has replaced one that has failed, and waits for that if one may follow. */
  async #isReplaced({ group }: Holders): Promise<boolean> {
    if (group === null || !windowsOf(group).signal.aborted) return false;
    if (group === this.#holders.group && !this.#isAbandoned && !this.hasEnded)
      await new Promise<void>((resolve) => this.#waiting.push(resolve));
    return group !== this.#holders.group && !this.hasEnded;
  }

  async #free(): Promise<void> {
    this.#wake();
    for (const part of [...this.#windows, this.#holders.own]) part?.[Symbol.dispose]();
    await this.#releaseOthers();
  }

  /** Lets the other ranks free their copies. If the group has failed, they do so in the next one. */
  async #releaseOthers(): Promise<void> {
    const { group, ranks, label } = this.#holders;
    if (group === null || !this.#isReader) return;
    for (const rank of ranks.slice(1))
      await windowsOf(group)
        .put(rank, label, 0, new Float32Array(0))
        .catch(() => undefined);
  }
}
