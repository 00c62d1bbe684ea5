import type { ControlBodies } from '@circlet/protocol';
import { type Decision, isInGeneration, type MembershipState, type MemberState, send, withMember } from './state.ts';

/**
 * Acts as the barrier before a checkpoint. Each rank of the generation (the current process group) sends `settled`
 * after it has reported all batches so far. When the last has, the ledger (the log of trained samples) is flushed and
 * all ranks may save. Connections keep their order, so no report is still in flight.
 */
export function onSettled(
  state: MembershipState,
  member: MemberState,
  { batches, generation }: ControlBodies['settled'],
): Decision {
  if (generation !== state.generation || !isInGeneration(member)) return { state, effects: [] };
  const updated = withMember(state, { ...member, hasSettled: true });
  const ranks = updated.members.filter(isInGeneration);
  if (ranks.some(({ hasSettled }) => !hasSettled)) return { state: updated, effects: [] };
  const members = updated.members.map((other) => ({ ...other, hasSettled: false }));
  const recorded = { batches, generation };
  const answers = ranks.map(({ id }) => send(id, 'recorded', recorded));
  return { state: { ...state, members, recorded }, effects: [{ kind: 'record' }, ...answers] };
}
