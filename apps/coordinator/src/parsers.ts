// Exports the parsers of untrusted input for the fuzzer in tools/campaign. The program's entry point is main.ts.
export { decodeMessage, type DoctorMessage, encodeMessage } from '@circlet/diagnostics';
export { formatFindings, networkFindings } from '@circlet/diagnostics';
export { auditLedger, encodeRecord, LedgerVersionError, NO_CHAIN, readLedger } from '@circlet/ledger';
export type { LedgerRecord } from '@circlet/ledger';
export type { DurableState } from './failover/durable-state.ts';
export { writeKeys } from './failover/keys-file.ts';
export { readPredecessor } from './failover/predecessor.ts';
export { stateFile } from './failover/state-file.ts';
export { readGradients } from './figures/gradients-file.ts';
export { actionRoutes } from './dashboard/actions.ts';
export { livePageRoutes } from './dashboard/page-routes.ts';
export { readRun } from './report/read-run.ts';
export { pageStyle, writeReport } from './report/write-report.ts';
export { KEYS_FILE } from './run-folder/file-names.ts';
export { resumePoint } from './settings/resume-point.ts';
