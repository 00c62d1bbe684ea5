import { type Codec, type GatherCodec, merge } from './codec.ts';
import type { RingContext } from './frames.ts';
import { linksOf } from './links.ts';
import { type Segment, wrap } from './segments.ts';
import type { TensorList } from './tensor-list.ts';

// These ops send as many bytes as the ring's, in ⌈log₂ N⌉ steps instead of N − 1, for any number N of members (Bruck et
// al. 1997; Träff 2024). The tensors `parts` count as one buffer, of which member i owns `segments[i]`.
// In an all-gather of 4, member 3 first receives segment 2 from member 2, and then segments 0 and 1 from member 1.
// If N is a power of two, the members exchange in pairs (recursive doubling), so that each step is one range.

/** One step of a member's schedule. */
interface Exchange {
  /** `ahead` and `behind` are the ranks at this step's distance after and before this member. */
  readonly ahead: number;
  readonly behind: number;
  /** The consecutive segments that include this member's own. The all-gather sends them to `ahead`. */
  readonly near: readonly Segment[];
  /** The consecutive segments that include that of `behind`, from which the all-gather receives them. */
  readonly far: readonly Segment[];
}

/** Returns the distances 1, 2, 4, … at which `size` members exchange data. */
export function distancesOf(size: number): number[] {
  return Array.from({ length: Math.ceil(Math.log2(size)) }, (_, step) => 2 ** step);
}

/**
 * Gives all members every segment. Before the step at distance d, a member has the d segments that end with its own,
 * and it sends them d places ahead. They travel as copies, which encryption makes anyway, so the caller may overwrite
 * the buffer at once.
 */
export async function bruckAllGather(
  context: RingContext,
  members: readonly number[],
  parts: TensorList,
  segments: readonly Segment[],
  codec: GatherCodec,
): Promise<void> {
  const links = linksOf(context, parts);
  const borrowed: Uint8Array[] = [];
  const encode = (chunk: Segment): Uint8Array => {
    if (!context.copiesPayloads) return codec.roundAndEncodeCopy(parts.at(chunk));
    const payload = codec.roundAndEncode(parts.at(chunk));
    borrowed.push(payload);
    return payload;
  };
  context.setPhase('all-gather');
  for (const [step, { ahead, behind, near, far }] of exchangesOf(members, context.self, segments).entries()) {
    for (const range of near) links.to(ahead).send(step, range, encode);
    const store = (chunk: Segment, payload: Uint8Array): Promise<void> =>
      merge(codec, 'decodeInto', parts.at(chunk), payload);
    for (const range of far) await links.to(behind).receive(step, range, codec.bytesPerElement, store);
  }
  await links.drained();
  codec.release(borrowed);
}

/**
 * Leaves each member with the sum of its segment, by running the all-gather backwards. The other segments are sent
 * without a copy, so the caller must not write to them until their sums arrive in the all-gather.
 */
export async function bruckReduceScatter(
  context: RingContext,
  members: readonly number[],
  parts: TensorList,
  segments: readonly Segment[],
  codec: Codec,
): Promise<void> {
  const links = linksOf(context, parts);
  context.setPhase('reduce-scatter');
  for (const [step, { ahead, behind, near, far }] of exchangesOf(members, context.self, segments).reverse().entries()) {
    for (const range of far) links.to(behind).send(step, range, (chunk) => codec.encodeInPlace(parts.at(chunk)));
    const add = (chunk: Segment, payload: Uint8Array): Promise<void> =>
      merge(codec, 'addInto', parts.at(chunk), payload);
    for (const range of near) await links.to(ahead).receive(step, range, codec.bytesPerElement, add);
  }
  await links.drained();
}

function exchangesOf(members: readonly number[], self: number, segments: readonly Segment[]): Exchange[] {
  const size = members.length;
  const position = members.indexOf(self);
  const span = (first: number, last: number): Segment => ({
    begin: (segments[first] as Segment).begin,
    end: (segments[last] as Segment).end,
  });
  // Segments that wrap around the buffer's end are two ranges.
  const endingWith = (last: number, count: number): Segment[] => {
    const first = wrap(last - count + 1, size);
    return first <= last ? [span(first, last)] : [span(first, size - 1), span(0, last)];
  };
  return distancesOf(size).map((distance) => {
    if (Number.isInteger(Math.log2(size))) {
      const partner = members[position ^ distance] as number;
      const [near, far] = [position, position ^ distance].map((each) => endingWith(each | (distance - 1), distance));
      return { ahead: partner, behind: partner, near: near as Segment[], far: far as Segment[] };
    }
    // Fewer than `distance` segments are missing in the last step.
    const count = Math.min(distance, size - distance);
    const behind = wrap(position - distance, size);
    return {
      ahead: members[wrap(position + distance, size)] as number,
      behind: members[behind] as number,
      near: endingWith(position, count),
      far: endingWith(behind, count),
    };
  });
}
