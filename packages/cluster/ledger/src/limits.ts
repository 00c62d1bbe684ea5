/** The maximum size of a run's ledger: about ten million records. Exceeding it raises `CIRCLET_COORDINATOR_USAGE`. */
export const MAX_LEDGER_BYTES: number = 2_000 * 2 ** 20;

/**
 * The maximum length of one ledger record. The audit reports a longer one as damage, and uses the records before it.
 */
export const MAX_RECORD_BYTES = 1_048_576;
