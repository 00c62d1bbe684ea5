// Exports the state machine of elastic training and the log of trained samples for the simulator in tools/campaign,
// which runs them without processes, sockets or files.
export { driveMembership } from './cluster/job/membership-driver.ts';
export { ledgerEventHandlers } from './cluster/job/run-ledger.ts';
export { auditLedger, keepLedger, readLedger, replay } from '@circlet/ledger';
export { outageWindowMs } from './cluster/membership/disconnected.ts';
export type { MembershipSettings } from './cluster/membership/settings.ts';
export {
  hasCommitted,
  initialState,
  isInGeneration,
  type MembershipEvent,
  type MembershipState,
  type Outcome,
  type WorkerMessage,
} from './cluster/membership/state.ts';
export { isFromMemberOrJoin } from './cluster/membership/members.ts';
export { isQuarantined } from './cluster/membership/forming.ts';
export { countMissing, nextNumWanted } from './cluster/telemetry/run-state.ts';
