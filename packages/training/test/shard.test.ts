import { MAX_WINDOW_VALUES } from '@circlet/collective/internal';
import { expect, it } from 'vitest';
import { chunksOf, rangeOf } from '../src/state/shard.ts';

const WEBFACE42M = { numClasses: 2_059_906, rowsPerClass: 1, dimension: 512 };
/** Each value of the weights has one of the momentum. */
const BYTES_PER_VALUE = 8;

/** Counts what the busiest worker sends and receives, and from how many peers it fetches, as `moveRows` divides the head. */
function busiest(numBefore: number, holderOf: (shard: number) => number, numAfter: number) {
  const [sent, received, numPeers] = [new Map<number, number>(), [0], [0]];
  for (let rank = 0; rank < numAfter; rank++) {
    const range = rangeOf(WEBFACE42M, { rank, size: numAfter });
    const chunks = [...chunksOf(WEBFACE42M, numBefore, range)];
    // The chunks cover the new shard exactly, and each begins where its holder has that value.
    const end = chunks.reduce((at, { owner, inShard, inRange, length }) => {
      const isRight = rangeOf(WEBFACE42M, { rank: owner, size: numBefore }).begin + inShard === at;
      return isRight && range.begin + inRange === at && length <= MAX_WINDOW_VALUES ? at + length : NaN;
    }, range.begin);
    expect(end).toBe(range.end);
    const remote = chunks.filter(({ owner }) => holderOf(owner) !== rank);
    for (const { owner, length } of remote) sent.set(owner, (sent.get(owner) ?? 0) + length);
    received.push(remote.reduce((sum, { length }) => sum + length, 0));
    numPeers.push(new Set(remote.map(({ owner }) => owner)).size);
  }
  const megabytes = (values: Iterable<number>) => Math.round((BYTES_PER_VALUE * Math.max(...values)) / 1e6);
  return [megabytes(sent.values()), megabytes(received), Math.max(...numPeers)];
}

// The head has 8,437 MB, so a share of 8, 64 and 512 workers has these many.
it.each([
  [8, 1_055],
  [64, 132],
  [512, 16],
])('lets none of %d workers send more than its %d MB, or receive more than its new share', (size, share) => {
  const same = (shard: number) => shard;
  const withoutFirst = (shard: number) => (shard === 0 ? size - 1 : shard - 1);
  // One worker joins, rank 0 leaves, a host of eight joins, and the cluster doubles.
  for (const [holderOf, next] of [
    [same, size + 1],
    [withoutFirst, size - 1],
    [same, size + 8],
    [same, 2 * size],
  ] as const) {
    const [sent, received, numPeers] = busiest(size, holderOf, next);
    expect(sent).toBeGreaterThan(share / 2);
    expect(sent).toBeLessThanOrEqual(share);
    expect(received).toBeLessThanOrEqual(Math.ceil(8_438 / next));
    expect(numPeers).toBeLessThanOrEqual(2);
  }
});
