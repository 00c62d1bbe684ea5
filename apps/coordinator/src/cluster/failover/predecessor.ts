import type { DurableState } from './durable-state.ts';
import { type KeptKeys, readKeys } from './keys-file.ts';
import { readState } from './state-file.ts';

/** The saved state and keys of a dead coordinator, from which a new one takes over its run. */
export interface Predecessor {
  /** The coordinator's number, which starts at 1 and rises with each failover. */
  readonly incarnation: number;
  readonly state: DurableState;
  /** The keys that secure the run's connections, or null with `--security=plain`. */
  readonly kept: KeptKeys | null;
}

/** Reads a run folder. `circlet` is Circlet's version. @throws UsageError, StateVersionError, StateDamagedError */
export function readPredecessor(folder: string, circlet: string): Predecessor {
  const { incarnation, state } = readState(folder, circlet);
  const isPlain = state.job.access.mode === 'plain';
  return { incarnation, state, kept: isPlain ? null : readKeys(folder) };
}
