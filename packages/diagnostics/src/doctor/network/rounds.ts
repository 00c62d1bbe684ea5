/**
 * Schedules every pair of N hosts once, like a round-robin tournament. The pairs of a round share no host, so their
 * transfers do not compete. There are N − 1 rounds, or N if N is odd.
 */
export function roundsOf(numHosts: number): (readonly [number, number])[][] {
  const numSlots = numHosts + (numHosts % 2);
  return Array.from({ length: Math.max(0, numSlots - 1) }, (_, round) => {
    const last = numSlots - 1;
    const pairs = Array.from({ length: numSlots / 2 }, (_unused, index): readonly [number, number] =>
      index === 0 ? [round, last] : [(round + index) % last, (round - index + last) % last],
    );
    // With an odd number of hosts one slot is empty, and its partner sits out the round.
    return pairs.filter(([a, b]) => a < numHosts && b < numHosts && a !== b);
  }).filter((pairs) => pairs.length > 0);
}
