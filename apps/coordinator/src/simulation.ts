// Exports the state machine of elastic training (membership) and the log of trained samples (ledger) for the simulator
// in tools/campaign, which runs them without processes, sockets or files.
export { driveMembership, type MembershipDriver } from './job/membership-driver.ts';
export { ledgerEventHandlers } from './job/run-ledger.ts';
export { auditLedger, keepLedger, readLedger, replay } from '@circlet/ledger';
export { outageWindowMs } from './membership/disconnected.ts';
export {
  hasCommitted,
  initialState,
  isFromMemberOrJoin,
  isInGeneration,
  type MembershipEvent,
  type MembershipSettings,
  type MembershipState,
  type Outcome,
  type WorkerMessage,
} from './membership/state.ts';
export { isQuarantined } from './membership/forming.ts';

// Released programs use these names.
export { ledgerEventHandlers as tellLedger } from './job/run-ledger.ts';
export { isQuarantined as isAside } from './membership/forming.ts';
export { isFromMemberOrJoin as isHeard } from './membership/state.ts';
/** The `outageWindowMs` of a small cluster. */
export const ALL_CUT_MS = 300;
