import type { LocalPhases } from './all-reduce/two-level.ts';
import { bruckAllGather, bruckReduceScatter } from './bruck.ts';
import type { Codec, GatherCodec } from './codec.ts';
import { type RingContext, subRing } from './frames.ts';
import { ringAllGather } from './ring.ts';
import { type Segment, segmentsOf } from './segments.ts';
import { TensorList } from './tensor-list.ts';
import { type Hosts, ringsOf } from './topology.ts';

// An all-gather and a reduce-scatter in two levels. Each rank owns one block of the buffer. A column holds the blocks of
// the ranks with one local rank, host by host, and only those ranks move it between the hosts. So each block enters a
// host once, after at most ⌈log₂ H⌉ hops between H hosts. If hosts differ in size, the smallest decides the number of
// columns, and the blocks of surplus ranks join them round-robin. With two hosts of three and two ranks:
//
//                 column 0        column 1
//     host A      ranks 0 and 2   rank 1        Rank 2 is a surplus rank.
//     host B      rank 3          rank 4        Ranks 0 and 3 exchange column 0, and ranks 1 and 4 column 1.
//
// `local` lists the ranks of this host, and `across` those that exchange this rank's column. A cell is one entry of
// the table: the blocks that one host has in one column.

export interface TwoLevelSetting<C extends GatherCodec> {
  readonly hosts: Hosts;
  /** The ops within a host. */
  readonly phases: LocalPhases;
  readonly codec: C;
}

interface Column {
  /** The column's blocks in the caller's buffer. */
  readonly views: readonly Float32Array[];
  /** The memory that the ops work on: one concatenated copy of the views if `isCopy`, or else the views. */
  readonly tensors: readonly Float32Array[];
  readonly isCopy: boolean;
  /** Each host's range of the column. */
  readonly cells: readonly Segment[];
}

/** Fills in the other ranks' blocks. An all-gather only copies, so `buffer` may be any typed array that `codec` fits. */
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
  const { columns, ownColumn, allColumns, columnRanges } = columnsOf(context.self, blockOf, setting);
  // Each column is gathered across the hosts, and then all columns are gathered within each host.
  if (ownColumn !== undefined)
    await bruckAllGather(context, across, new TensorList(ownColumn.tensors), ownColumn.cells, codec);
  if (local.length > 1) await phases.allGather(hostRing(context, local), allColumns, columnRanges);
  for (const column of columns) if (column.isCopy) copyBackToViews(column);
}

/** Returns the sum of this rank's block over all ranks, and writes only to copies of `buffer`. */
export async function twoLevelReduceScatter(
  context: RingContext,
  buffer: Float32Array,
  blocks: readonly Segment[],
  setting: TwoLevelSetting<Codec>,
): Promise<Float32Array> {
  const { hosts, phases, codec } = setting;
  const { local, across } = ringsOf(hosts, context.self);
  const blockOf = (rank: number): Float32Array => buffer.subarray(blocks[rank]?.begin, blocks[rank]?.end);
  const { ownColumn, allColumns, columnRanges } = columnsOf(context.self, blockOf, setting);
  // Each column is summed within each host, and then across the hosts. Every host ends with its own cell of it.
  if (local.length > 1) await phases.reduceScatter(hostRing(context, local), allColumns, columnRanges);
  const numColumns = numColumnsOf(hosts);
  const localRank = local.indexOf(context.self);
  // Local rank c owns column c, so it puts the sums of this host's cell into `hostCells[c]`.
  const hostCells = local.map(
    (_, column) => new Float32Array(lengthOf(ranksInColumn(local, column, numColumns).map(blockOf))),
  );
  if (ownColumn !== undefined) {
    const column = new TensorList(ownColumn.tensors);
    await bruckReduceScatter(context, across, column, ownColumn.cells, codec);
    const ownCell = ownColumn.cells[across.indexOf(context.self)] as Segment;
    hostCells[localRank]?.set(column.at(ownCell));
  }
  // Surplus ranks own no column, so they get their sums from the owners.
  if (local.length > numColumns) await gatherWithinHost(context, local, hostCells, codec);
  // A cell may also hold the blocks of surplus ranks, so this rank cuts out its own.
  const earlierRanksInCell = ranksInColumn(local.slice(0, localRank), localRank % numColumns, numColumns);
  const begin = lengthOf(earlierRanksInCell.map(blockOf));
  return (hostCells[localRank % numColumns] as Float32Array).slice(begin, begin + blockOf(context.self).length);
}

/**
 * Arranges the buffer in columns. Local rank c owns column c, which is `columnRanges[c]` of `allColumns`. A surplus
 * rank owns none. A column that travels over sockets is concatenated, because each tensor is a message of its own.
 */
function columnsOf(
  self: number,
  blockOf: (rank: number) => Float32Array,
  { hosts, phases }: TwoLevelSetting<GatherCodec>,
) {
  const { local } = ringsOf(hosts, self);
  const numColumns = numColumnsOf(hosts);
  const columns = local.slice(0, numColumns).map((owner, column): Column => {
    const byHost = hosts.map((ranks) => ranksInColumn(ranks, column, numColumns).map(blockOf));
    const views = byHost.flat();
    const usesSockets = !phases.isInMemory || owner === self;
    const tensors = usesSockets ? [concatenated(views)] : views;
    return { views, tensors, isCopy: usesSockets, cells: segmentsOf(byHost.map(lengthOf)) };
  });
  return {
    columns,
    ownColumn: columns[local.indexOf(self)],
    allColumns: new TensorList(columns.flatMap(({ tensors }) => tensors)),
    columnRanges: segmentsOf(local.map((_, column) => lengthOf(columns[column]?.views ?? []))),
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

/** Copies one or more typed arrays into a new one of their type. */
function concatenated(views: readonly Float32Array[]): Float32Array {
  const all = new ((views[0] as Float32Array).constructor as Float32ArrayConstructor)(lengthOf(views));
  let offset = 0;
  for (const view of views) {
    all.set(view, offset);
    offset += view.length;
  }
  return all;
}

function copyBackToViews({ views, tensors: [copy] }: Column): void {
  let offset = 0;
  for (const view of views) {
    view.set((copy as Float32Array).subarray(offset, offset + view.length));
    offset += view.length;
  }
}
