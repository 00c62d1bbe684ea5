// Exports the state machine of elastic training (membership) and the log of trained samples (ledger) for the simulator
// in tools/campaign, which runs them without processes, sockets or files.
export { driveMembership, type MembershipDriver } from './job/membership-driver.ts';
export { tellLedger } from './job/run-ledger.ts';
export { auditLedger, keepLedger, readLedger, replay } from '@circlet/ledger';
export { allCutMs } from './membership/disconnected.ts';
export {
  hasCommitted,
  initialState,
  isHeard,
  isInGeneration,
  type MembershipEvent,
  type MembershipSettings,
  type MembershipState,
  type Outcome,
  type WorkerMessage,
} from './membership/state.ts';
export { isAside } from './membership/forming.ts';
