import { expect, it } from 'vitest';
import { dataDisagreement, withCheckedCopies } from '../src/cluster/membership/data-agreement.ts';
import type { MembershipState, MemberState } from '../src/cluster/membership/state.ts';

it.each([
  ['a', 'b', true],
  ['a', '', false],
  ['', 'b', false],
])("compares the run's hash '%s' with a new copy's '%s' only if both are known", (known, hash, isRefused) => {
  const state = { data: { hash: known, copies: ['old'] } } as unknown as MembershipState;
  const group = [{ join: { host: 'c' }, ready: { data: { copy: 'new', hash, isReference: true } } }] as MemberState[];
  expect(dataDisagreement(state, group) !== null).toBe(isRefused);
  expect(withCheckedCopies(state, group)?.hash).not.toBe('');
});
