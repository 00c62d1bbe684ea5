export { type Audit, auditLedger } from './audit.ts';
export { LedgerVersionError } from './errors.ts';
export { describePositions } from './finding.ts';
export { encodeRecord, NO_CHAIN, readLedger } from './format.ts';
export { keepLedger, type LedgerKeeper } from './keep-ledger.ts';
export { type FoundLedger, LEDGER_FILE, ledgerFile, ledgerOf } from './ledger-file.ts';
export { planOf } from './plan.ts';
export { type LedgerRecord, notFiniteOf, type PositionPlan, type RecordOf } from './record.ts';
export { type GenerationHistory, replay } from './replay.ts';
