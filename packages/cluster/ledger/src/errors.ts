import { CircletError } from '@circlet/common';

/** The ledger was written by a later release, in a format that this one cannot read. */
export class LedgerVersionError extends CircletError {
  readonly code = 'CIRCLET_COORDINATOR_LEDGER_VERSION';

  constructor(path: string, supported: number, found: number) {
    super(`${path} has ledger format ${found}, this release reads format ${supported}; use the release that wrote it`);
  }
}
