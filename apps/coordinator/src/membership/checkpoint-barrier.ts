import type { ControlBodies } from '@circlet/protocol';
import { type Decision, isInGeneration, type MembershipState, type MemberState, send, withMember } from './state.ts';

/**
 * Handles the message `settled`, by which a rank says that it has reported all its trained batches. It is the barrier
 * before a checkpoint: once every rank of the current process group (generation) has sent it, the effect `record`
 * flushes the log of trained samples, and the answer `recorded` lets all ranks save. Connections keep their order, so
 * no report is still in flight.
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
