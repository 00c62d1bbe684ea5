import type { LocalPhases } from './all-reduce/two-level.ts';
import { bruckAllGather, bruckReduceScatter } from './bruck.ts';
import type { BufferPool } from './buffer-pool.ts';
import type { Codec, GatherCodec } from './codec.ts';
import { type RingContext, subRing } from './frames.ts';
import { ringAllGather } from './ring.ts';
import { type Segment, segmentsOf } from './segments.ts';
import { TensorList } from './tensor-list.ts';
import { type Hosts, ringsOf } from './topology.ts';

// These ops work in two levels, within each host and across the hosts, so that data enters a host only once.
//
// Block r is the slice of the buffer that rank r contributes to an all-gather, or gets from a reduce-scatter.
// The blocks form a table with a row for each host, and as many columns as the smallest host has ranks.
// A host's blocks fill its row round-robin, so one cell of the table may hold several blocks:
//
//                 column 0         column 1
//     host A      blocks 0 and 2   block 1
//     host B      block 3          block 4
//
// On each host, local rank c owns column c, and exchanges it with the other hosts by Bruck's algorithm. Here ranks 0
// and 3 own column 0, and ranks 1 and 4 own column 1. Rank 2 owns none, and is called a surplus rank.
// `local` lists the ranks of this host, and `across` the owners of this rank's column.

export interface TwoLevelSetting<C extends GatherCodec> {
  readonly hosts: Hosts;
  /** The all-gather and reduce-scatter within a host, over shared memory or sockets. */
  readonly phases: LocalPhases;
  readonly codec: C;
  /** This has the memory for copies of columns. */
  readonly pool: BufferPool;
}

interface Table {
  readonly columns: readonly Column[];
  readonly ownColumn: Column | undefined;
  /** The columns end to end, as one buffer. */
  readonly allColumns: TensorList;
  /** The range of `allColumns` that each local rank owns. That of a surplus rank is empty. */
  readonly ownedRanges: readonly Segment[];
}

interface Column {
  /** The column's blocks in the caller's buffer. */
  readonly views: readonly Float32Array[];
  /** The memory that the ops work on: one concatenated copy of the views if `isCopy`, or else the views. */
  readonly tensors: readonly Float32Array[];
  readonly isCopy: boolean;
  /** Each host's range of the column, which is one cell of the table. */
  readonly cells: readonly Segment[];
}

/** Fills in the other ranks' blocks. It only copies bytes, so callers may cast other typed arrays to Float32Array. */
export async function twoLevelAllGather(
  context: RingContext,
  buffer: Float32Array,
  blocks: readonly Segment[],
  setting: TwoLevelSetting<GatherCodec>,
): Promise<void> {
  const { hosts, phases, codec } = setting;
  const { local, across } = ringsOf(hosts, context.self);
  const blockOf = (rank: number): Float32Array => buffer.subarray(blocks[rank]?.begin, blocks[rank]?.end);
  // A surplus rank exchanges no column, so it first shares its block within its host.
  if (local.length > numColumnsOf(hosts)) await gatherWithinHost(context, local, local.map(blockOf), codec);
  const { columns, ownColumn, allColumns, ownedRanges } = tableOf(context.self, blockOf, setting);
  // Each column is gathered across the hosts, and then all columns are gathered within each host.
  if (ownColumn !== undefined)
    await bruckAllGather(context, across, new TensorList(ownColumn.tensors), ownColumn.cells, codec);
  if (local.length > 1) await phases.allGather(hostRing(context, local), allColumns, ownedRanges);
  for (const column of columns) if (column.isCopy) copyBackToViews(column);
  releaseCopies(context, columns, setting.pool);
}

/** Returns the sum of this rank's block over all ranks, and leaves `buffer` unchanged. */
export async function twoLevelReduceScatter(
  context: RingContext,
  buffer: Float32Array,
  blocks: readonly Segment[],
  setting: TwoLevelSetting<Codec>,
): Promise<Float32Array> {
  const { hosts, phases, codec } = setting;
  const { local, across } = ringsOf(hosts, context.self);
  const blockOf = (rank: number): Float32Array => buffer.subarray(blocks[rank]?.begin, blocks[rank]?.end);
  const { columns, ownColumn, allColumns, ownedRanges } = tableOf(context.self, blockOf, setting);
  const numColumns = numColumnsOf(hosts);
  const localRank = local.indexOf(context.self);

  // 1. Each owner gets its column, summed over the ranks of its host.
  if (local.length > 1) await phases.reduceScatter(hostRing(context, local), allColumns, ownedRanges);

  // 2. Each owner gets its host's cell of that column, summed over all hosts. A surplus rank has no sums.
  let ownSums: Float32Array = new Float32Array(0);
  if (ownColumn !== undefined) {
    const column = new TensorList(ownColumn.tensors);
    await bruckReduceScatter(context, across, column, ownColumn.cells, codec);
    ownSums = column.at(ownColumn.cells[across.indexOf(context.self)] as Segment).slice();
  }
  releaseCopies(context, columns, setting.pool);
  if (local.length === numColumns) return ownSums;

  // 3. The owners share their sums with the surplus ranks.
  const sumsByLocalRank = local.map((_, owner) =>
    owner === localRank ? ownSums : new Float32Array(lengthOf(ranksInColumn(local, owner, numColumns).map(blockOf))),
  );
  await gatherWithinHost(context, local, sumsByLocalRank, codec);

  // 4. Each rank cuts its block out of its cell. In the example, rank 2 takes what follows block 0 in rank 0's sums.
  const cellOwner = localRank % numColumns;
  const ranksInCell = ranksInColumn(local, cellOwner, numColumns);
  const ranksBefore = ranksInCell.slice(0, ranksInCell.indexOf(context.self));
  const begin = lengthOf(ranksBefore.map(blockOf));
  return (sumsByLocalRank[cellOwner] as Float32Array).slice(begin, begin + blockOf(context.self).length);
}

/**
 * Arranges the blocks in columns. A column that travels over sockets is copied into one tensor, because each tensor is
 * a message of its own. Other columns stay views, as a shared-memory reduce-scatter writes only this rank's column.
 */
function tableOf(
  self: number,
  blockOf: (rank: number) => Float32Array,
  { hosts, phases, pool }: TwoLevelSetting<GatherCodec>,
): Table {
  const { local } = ringsOf(hosts, self);
  const numColumns = numColumnsOf(hosts);
  const columns = local.slice(0, numColumns).map((owner, column): Column => {
    const blocksByHost = hosts.map((ranks) => ranksInColumn(ranks, column, numColumns).map(blockOf));
    const views = blocksByHost.flat();
    const goesToOtherHosts = owner === self;
    const usesSockets = !phases.isInMemory || goesToOtherHosts;
    const tensors = usesSockets ? [concatenated(views, pool)] : views;
    return { views, tensors, isCopy: usesSockets, cells: segmentsOf(blocksByHost.map(lengthOf)) };
  });
  return {
    columns,
    ownColumn: columns[local.indexOf(self)],
    allColumns: new TensorList(columns.flatMap(({ tensors }) => tensors)),
    ownedRanges: segmentsOf(local.map((_, localRank) => lengthOf(columns[localRank]?.views ?? []))),
  };
}

/** All-gathers within a host, where local rank i contributes `tensors[i]`. Only hosts with surplus ranks need this. */
function gatherWithinHost(
  context: RingContext,
  local: readonly number[],
  tensors: readonly Float32Array[],
  codec: GatherCodec,
): Promise<void> {
  const segments = segmentsOf(tensors.map(({ length }) => length));
  return ringAllGather(hostRing(context, local), new TensorList(tensors), segments, codec, /* firstStep */ 0);
}

function hostRing(context: RingContext, local: readonly number[]): RingContext {
  return subRing(context, local, /* stepsBefore */ 0);
}

function numColumnsOf(hosts: Hosts): number {
  return Math.min(...hosts.map((ranks) => ranks.length));
}

function ranksInColumn(ranks: readonly number[], column: number, numColumns: number): number[] {
  return ranks.filter((_, localRank) => localRank % numColumns === column);
}

function lengthOf(tensors: readonly Float32Array[]): number {
  return tensors.reduce((sum, { length }) => sum + length, 0);
}

/** Copies one or more typed arrays into one of their type. */
function concatenated(views: readonly Float32Array[], pool: BufferPool): Float32Array {
  const [first, length] = [views[0] as Float32Array, lengthOf(views)];
  const { buffer } = pool.acquire(first.BYTES_PER_ELEMENT * length);
  const all = new (first.constructor as Float32ArrayConstructor)(buffer, 0, length);
  let offset = 0;
  for (const view of views) {
    all.set(view, offset);
    offset += view.length;
  }
  return all;
}

/** Gives back the columns' copies, unless a frame that has not left yet may still read them. */
function releaseCopies({ copiesPayloads }: RingContext, columns: readonly Column[], pool: BufferPool): void {
  if (copiesPayloads) for (const { isCopy, tensors } of columns) if (isCopy) pool.release(tensors);
}

function copyBackToViews({ views, tensors: [copy] }: Column): void {
  let offset = 0;
  for (const view of views) {
    view.set((copy as Float32Array).subarray(offset, offset + view.length));
    offset += view.length;
  }
}
