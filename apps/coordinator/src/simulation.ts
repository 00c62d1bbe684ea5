// Exports the state machine of elastic training and the log of trained samples for the simulator in tools/campaign,
// which runs them without processes, sockets or files.
import type { MembershipSettings } from './cluster/membership/settings.ts';
import { initialState as stateOf, type MembershipState } from './cluster/membership/state.ts';

export { driveMembership, type MembershipDriver } from './cluster/job/membership-driver.ts';
export { ledgerEventHandlers } from './cluster/job/run-ledger.ts';
export { auditLedger, keepLedger, readLedger, replay } from '@circlet/ledger';
export { outageWindowMs } from './cluster/membership/disconnected.ts';
export type { MembershipSettings } from './cluster/membership/settings.ts';
export {
  hasCommitted,
  isInGeneration,
  type MembershipEvent,
  type MembershipState,
  type Outcome,
  type WorkerMessage,
} from './cluster/membership/state.ts';
export { isFromMemberOrJoin } from './cluster/membership/members.ts';
export { isQuarantined } from './cluster/membership/forming.ts';
export { countMissing, nextNumWanted } from './cluster/telemetry/run-state.ts';

// Released programs use these names.
export { ledgerEventHandlers as tellLedger } from './cluster/job/run-ledger.ts';
export { isQuarantined as isAside } from './cluster/membership/forming.ts';
export { isFromMemberOrJoin as isHeard } from './cluster/membership/members.ts';
/** The `outageWindowMs` of a small cluster. */
export const ALL_CUT_MS = 300;

/** Released programs call `hasShardedHead` `hasFixedSize`. */
type ReleasedSettings = Omit<MembershipSettings, 'hasShardedHead'> & { readonly hasFixedSize: boolean };

export function initialState(settings: MembershipSettings | ReleasedSettings): MembershipState {
  return stateOf('hasFixedSize' in settings ? { ...settings, hasShardedHead: settings.hasFixedSize } : settings);
}

export function withShardedHead(settings: MembershipSettings, numWorkers: number): MembershipSettings {
  return { ...settings, hasShardedHead: true, numWorkers };
}

export function withFixedSize(settings: ReleasedSettings, numWorkers: number): ReleasedSettings {
  const fixed = { ...settings, hasShardedHead: true, minWorkers: numWorkers, maxWorkers: numWorkers };
  return { ...withShardedHead(fixed, numWorkers), hasFixedSize: true };
}
