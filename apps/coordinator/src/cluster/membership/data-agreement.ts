import type { ControlBodies } from '@circlet/protocol';
import type { MembershipState, MemberState } from './state.ts';

// Hosts may read their own copies of the data. The workers compare each new copy with one that the run trains on, and
// report the result when they are ready (packages/training/src/loader/content-hash.ts).

type CheckedData = NonNullable<ControlBodies['prepare']['data']>;

/** Workers that must not train with the others, and why. */
export interface Disagreement {
  readonly members: readonly MemberState[];
  readonly message: string;
}

const REMEDY = 'Give all hosts the same files';

/** Returns the workers of a copy of the data that differs from the run's, or null. */
export function dataDisagreement({ data }: MembershipState, group: readonly MemberState[]): Disagreement | null {
  const readersOf = ({ ready }: MemberState): MemberState[] =>
    group.filter((member) => member.ready?.data?.copy === ready?.data?.copy);
  const reference = group.find(({ ready }) => ready?.data?.isReference === true);
  if (reference === undefined) return null;
  // All workers whose copy was known have been lost, so only the hash is left to compare with. An empty one is unknown.
  const [known, own] = [data?.hash ?? '', reference.ready?.data?.hash ?? ''];
  if (known !== '' && own !== '' && known !== own) {
    const message = `the images on ${reference.join.host} differ from those that this run has trained on. ${REMEDY}`;
    return { members: readersOf(reference), message };
  }
  const odd = group.find(({ ready }) => ready?.data?.differs === true);
  if (odd === undefined) return null;
  const [expected, found] = [reference, odd].map(({ ready }) => ready?.data?.differingImage || 'no further image');
  const difference =
    expected === found ? `the image ${found} differs` : `where the first has ${expected}, the second has ${found}`;
  const ranks = [reference, odd].map(({ rank, join }) => `rank ${rank} on ${join.host}`).join(' and ');
  return { members: readersOf(odd), message: `${ranks} see different data: ${difference}. ${REMEDY}` };
}

/** Adds the copies of a group that agrees to those that need no further check. */
export function withCheckedCopies({ data }: MembershipState, group: readonly MemberState[]): CheckedData | undefined {
  const reports = group.flatMap(({ ready }) => ready?.data ?? []);
  if (reports[0] === undefined) return data;
  const copies = new Set([...(data?.copies ?? []), ...reports.map(({ copy }) => copy)]);
  return { hash: reports[0].hash || (data?.hash ?? ''), copies: [...copies] };
}
