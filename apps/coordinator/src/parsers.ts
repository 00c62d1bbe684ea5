// Exports the parsers of untrusted input for the fuzzer in tools/campaign. The program's entry point is main.ts.
export { decodeMessage, type DoctorMessage, encodeMessage } from '@circlet/diagnostics';
export { formatFindings, networkFindings } from '@circlet/diagnostics';
export { auditLedger, encodeRecord, LedgerVersionError, NO_CHAIN, readLedger } from '@circlet/ledger';
export type { LedgerRecord } from '@circlet/ledger';
export type { DurableState } from './cluster/failover/durable-state.ts';
export { writeKeys } from './cluster/failover/keys-file.ts';
export { readPredecessor } from './cluster/failover/predecessor.ts';
export { encodeState } from './cluster/failover/state-format.ts';
export { readGradients } from './operations/figures/gradients-file.ts';
export { actionRoutes } from './cluster/dashboard/actions.ts';
export { livePageRoutes } from './cluster/dashboard/page-routes.ts';
export { readRun } from './cluster/report/read-run.ts';
export { pageStyle, writeReport } from './cluster/report/write-report.ts';
export { KEYS_FILE } from './cluster/run-folder/file-names.ts';
export { resumePoint } from './cluster/settings/resume-point.ts';
