import { expect } from 'vitest';
import { type CollectiveOptions, type Group, subtreesOf } from '../../src/index.ts';
import { cutAt } from '../support/groups.ts';
import type { Schedule } from './schedule.ts';

type Values = Float32Array | Uint16Array | Uint8Array;

/** What one rank has once an op has resolved. */
interface Outcome {
  readonly actual: ArrayLike<number>;
  readonly expected: ArrayLike<number>;
  /** The relative error that the op may have. All ranks must then have the same result. */
  readonly tolerance?: number;
}

/** Runs an op on one rank. It passes every array that the caller owns through `own`. */
export type Op = (group: Group, options: CollectiveOptions, own: <T extends Values>(array: T) => T) => Promise<Outcome>;

interface Draw {
  readonly schedule: Schedule;
  readonly size: number;
  readonly length: number;
  /** A rank's value at an index. It is at most 15, so that sums over 17 ranks are exact even in bfloat16. */
  readonly value: (rank: number, index: number) => number;
}

const range = (length: number, from = 0): number[] => Array.from({ length }, (_, index) => from + index);
const sum = (terms: readonly number[]): number => terms.reduce((total, term) => total + term, 0);
const bfloat16Of = (value: number): number => new Uint16Array(Float32Array.of(value).buffer)[1]!;

/** Returns the values in the middle of a larger buffer, as a tensor's are. */
function viewOf<T extends Values>(Type: new (values: number[]) => T, values: readonly number[]): T {
  return new Type([99, 99, ...values, 99]).subarray(2, -1) as T;
}

const valuesOf = ({ length, value }: Draw, rank: number) => range(length).map((index) => value(rank, index));
const termsOf = ({ length, value }: Draw, numRanks: number) =>
  range(length).map((index) => range(numRanks).map((rank) => value(rank, index)));
const cutsOf = ({ schedule, length }: Draw) => range(schedule.below(6)).map(() => schedule.below(length));

/** Cuts the length into one block for each rank. Some are empty. */
function blocksOf({ schedule, size, length }: Draw) {
  const ends = [...range(size - 1).map(() => schedule.below(length + 1)), length].sort((a, b) => a - b);
  const indices = ends.map((end, rank) => range(end - (ends[rank - 1] ?? 0), ends[rank - 1] ?? 0));
  return { indices, counts: indices.map((block) => block.length) };
}

function allReduce(draw: Draw): Op {
  const operation = draw.schedule.pick(['sum', 'mean', 'mean', 'max']);
  const [wire, cuts] = [draw.schedule.pick(['fp32', 'bf16']), cutsOf(draw)];
  const combine = {
    sum,
    mean: (terms: number[]) => sum(terms) / draw.size,
    max: (terms: number[]) => Math.max(...terms),
  };
  const expected = termsOf(draw, draw.size).map(combine[operation]);
  const tolerance = operation === 'mean' ? 2 ** (wire === 'bf16' ? -8 : -22) : 0;
  return async (group, options, own) => {
    const actual = own(viewOf(Float32Array, valuesOf(draw, group.rank)));
    await group.allReduce(cutAt(actual, cuts), { ...options, operation, wire });
    return { actual, expected, tolerance };
  };
}

function allReducePairs(words: Draw): Op {
  const draw = { ...words, length: 2 * words.length };
  const expected = termsOf(draw, draw.size).map(sum).map(bfloat16Of);
  return async (group, options, own) => {
    const actual = own(Uint16Array.from(valuesOf(draw, group.rank), bfloat16Of));
    await group.allReduce(new Float32Array(actual.buffer), { ...options, bf16Pairs: true });
    return { actual, expected };
  };
}

function allReduceAcrossHosts(draw: Draw): Op {
  const [wire, cuts] = [draw.schedule.pick(['fp32', 'bf16']), cutsOf(draw)];
  return async (group, options, own) => {
    const { hosts } = group.plan;
    const actual = own(viewOf(Float32Array, valuesOf(draw, group.rank)));
    const summing = group.allReduce(cutAt(actual, cuts), { ...options, wire, acrossHosts: true });
    if (hosts.length === 1 || hosts.length === group.size) {
      await expect(summing).rejects.toThrow('acrossHosts needs');
      return { actual: [], expected: [] };
    }
    await summing;
    const position = hosts.find((ranks) => ranks.includes(group.rank))!.indexOf(group.rank);
    const partners = hosts.every(({ length }) => position < length)
      ? hosts.map((ranks) => ranks[position]!)
      : [group.rank];
    return {
      actual,
      expected: range(draw.length).map((index) => sum(partners.map((rank) => draw.value(rank, index)))),
    };
  };
}

function allReduceTree(draw: Draw): Op {
  const counts = range(draw.size).map(() => 1 + draw.schedule.below(3));
  const leaves = counts.map((count, rank) => ({ first: sum(counts.slice(0, rank)), count }));
  const [terms, cuts] = [termsOf(draw, sum(counts)), cutsOf(draw)];
  return async (group, options, own) => {
    const subtrees = subtreesOf(sum(counts), [leaves[group.rank]!]);
    const all = viewOf(
      Float32Array,
      subtrees.flatMap(({ begin, end }) => terms.map((ofLeaves) => sum(ofLeaves.slice(begin, end)))),
    );
    const sums = subtrees.map((_, at) => own(all.subarray(at * draw.length, (at + 1) * draw.length)));
    const tensors = sums.map((values) => cutAt(values, cuts));
    await group.allReduceTree(tensors, { ...options, leaves });
    return { actual: sums.at(-1)!, expected: terms.map(sum) };
  };
}

function allGather(draw: Draw): Op {
  const { indices, counts } = blocksOf(draw);
  const blocks = indices.map((block, rank) => block.map((index) => draw.value(rank, index)));
  const Type = draw.schedule.pick([Float32Array, Float32Array, Uint8Array]);
  return async (group, options, own) => {
    const [local, out] = [
      own(viewOf<Float32Array | Uint8Array>(Type, blocks[group.rank]!)),
      own(viewOf<Float32Array | Uint8Array>(Type, Array<number>(draw.length).fill(0))),
    ];
    return { actual: await group.allGather(local, counts, { ...options, out }), expected: blocks.flat() };
  };
}

function reduceScatter(draw: Draw): Op {
  const { indices, counts } = blocksOf(draw);
  const sums = termsOf(draw, draw.size).map(sum);
  return async (group, options, own) => {
    const input = valuesOf(draw, group.rank);
    const buffer = own(viewOf(Float32Array, input));
    const result = own(await group.reduceScatter(buffer, counts, options));
    // The input must be unchanged.
    return { actual: [...result, ...buffer], expected: [...indices[group.rank]!.map((at) => sums[at]!), ...input] };
  };
}

function broadcast(draw: Draw): Op {
  const root = draw.schedule.below(draw.size);
  return async (group, options, own) => {
    const actual = own(viewOf(Float32Array, valuesOf(draw, group.rank)));
    await group.broadcast(actual, root, options);
    return { actual, expected: valuesOf(draw, root) };
  };
}

function sendToRoot(draw: Draw): Op {
  const source = draw.schedule.below(draw.size);
  return async (group, options, own) => {
    const actual = own(viewOf(Float32Array, valuesOf(draw, group.rank)));
    await group.sendToRoot(actual, source, options);
    return { actual, expected: valuesOf(draw, group.rank === 0 ? source : group.rank) };
  };
}

function barrier({ size }: Draw): Op {
  let numEntered = 0;
  return async (group, options) => {
    numEntered++;
    await group.barrier(options);
    return { actual: [numEntered], expected: [size] };
  };
}

const BUCKETS = [
  allReduce,
  allReduce,
  allReduce,
  allReduce,
  allReduce,
  allReducePairs,
  allReduceAcrossHosts,
  allReduceAcrossHosts,
];
const OTHERS = [allReduceTree, allGather, allGather, reduceScatter, reduceScatter, broadcast, sendToRoot, barrier];

/** Draws an op with its arguments and values. Its result is known from its definition. */
export function anyOp(schedule: Schedule, size: number, isBucket: boolean): { readonly kind: string; readonly op: Op } {
  const kind = schedule.pick(isBucket ? BUCKETS : OTHERS);
  const [length, salt] = [schedule.below(schedule.pick([4, 20, 20, 60])), schedule.below(2 ** 20)];
  const value = (rank: number, index: number) => 1 + ((Math.imul(salt + 977 * rank + index, 0x9e3779b1) >>> 9) % 15);
  return { kind: kind.name, op: kind({ schedule, size, length, value }) };
}
