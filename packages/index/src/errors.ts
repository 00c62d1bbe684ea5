import { CircletError } from '@circlet/common';

/**
 * An index cannot do what was asked. `INPUT` and `MODEL` are the caller's to correct, `BUSY` and `UNAVAILABLE` may pass,
 * and `STORAGE` is a full or unwritable disk.
 */
export class IndexError extends CircletError {
  readonly code: `CIRCLET_INDEX_${IndexFault}`;

  constructor(fault: IndexFault, message: string, options?: ErrorOptions) {
    super(message, options);
    this.code = `CIRCLET_INDEX_${fault}`;
  }
}

type IndexFault = 'INPUT' | 'MODEL' | 'BUSY' | 'UNAVAILABLE' | 'STORAGE' | 'FORMAT' | 'IMAGES';
