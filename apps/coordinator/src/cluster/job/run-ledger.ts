// The ledger is the append-only log of which samples were trained in which step. An audit reads it to find samples that
// were lost or repeated. Its steps are grouped by generation, which is one process group with fixed workers.
import { realpathSync } from 'node:fs';
import { basename } from 'node:path';
import { type FoundLedger, keepLedger, ledgerFile, type LedgerKeeper, ledgerOf, planOf, replay } from '@circlet/ledger';
import type { ControlBodies, ControlMessage } from '@circlet/protocol';
import type { Recipe } from '@circlet/recipe';
import {
  agreedPlan,
  hasCommitted,
  isInGeneration,
  isTraining,
  type MembershipState,
  type Outcome,
} from '../membership/state.ts';

export interface LedgerEvents {
  message(message: ControlMessage): void;
  /** Records the start of a generation, if this change of the workers' membership has started one. */
  changed(before: MembershipState, after: MembershipState): void;
  /** Adds the steps that a surviving worker has trained but that were never reported. */
  account(report: ControlBodies['available']): void;
  tick(): void;
  /** Starts to write the steps that are still buffered in memory. */
  record(): void;
  end(outcome: Outcome): void;
}

export interface RunLedger extends LedgerEvents, AsyncDisposable {
  /** Waits until the records are on disk. The buffered steps stay in memory, because the workers can resend them. */
  flush(): Promise<void>;
}

export interface RunLedgerOptions {
  readonly recipe: Recipe;
  /** The run folder. */
  readonly folder: string;
  /** The folder and ledger of the run that is resumed, or null. */
  readonly resumed: { readonly run: string; readonly ledger: FoundLedger | null } | null;
  /** After a failover, the previous coordinator's last membership state. */
  readonly takenOver?: MembershipState | null;
  readonly nowMs: () => number;
  readonly warn: (text: string) => void;
  /** Receives how many samples the ledger has counted, and how many applied steps were just rolled back. */
  readonly onPosition?: (position: number, abandonedSteps: number) => void;
}

/**
 * Opens the run's ledger, which starts from the first of these that exists:
 * 1. After a failover, the ledger that the killed coordinator wrote for this run. It includes any resumed records.
 * 2. With --resume, the ledger of the resumed run.
 * 3. An empty file.
 */
export function runLedger(options: RunLedgerOptions): RunLedger {
  const { recipe, folder, resumed, takenOver = null, nowMs, warn, onPosition = () => undefined } = options;
  const resumedLedger = resumed?.ledger ?? null;
  // After a resume in place, the resumed run's file is also the one that the killed coordinator has added to.
  const earlierLedger = takenOver?.hasTrained === true && isResumedInPlace(options) ? null : resumedLedger;
  const failoverLedger = takenOver === null ? null : readFailoverLedger(folder, earlierLedger);
  const previous = failoverLedger ?? resumedLedger;
  const isSameRun = failoverLedger !== null;
  if (isSameRun) warnIfDamaged(failoverLedger, warn);
  else warnOfMissingSteps(options);

  // A crash may have cut off the last record, so only the whole records are kept.
  const intactBytes = previous?.bytes.subarray(0, previous.stored.wholeBytes) ?? Buffer.alloc(0);
  const fileExists = isResumedInPlace(options) || isSameRun;
  const store = ledgerFile(folder, intactBytes, warn, fileExists);
  const keeper = keepLedger({ store, previous: previous?.stored ?? null, isSameRun, nowMs, told: onPosition });
  // The workers are in the middle of a generation, and a ledger without it would ignore all their steps.
  if (takenOver !== null && isTraining(takenOver)) beginGeneration(keeper, recipe, basename(folder), takenOver);
  return {
    ...ledgerEventHandlers(keeper, recipe, basename(folder)),
    flush: () => store.sync(),
    [Symbol.asyncDispose]: () => store[Symbol.asyncDispose](),
  };
}

function warnIfDamaged(ledger: FoundLedger, warn: RunLedgerOptions['warn']): void {
  const { damage } = ledger.stored;
  if (damage != null) {
    warn(
      `the ledger of this run is damaged at record ${damage.record} (${damage.problem}). ` +
        'It continues from the records before that one.',
    );
  }
}

/** Warns of trained steps that have no record: those before a failover, and those of the resumed run. */
function warnOfMissingSteps({ resumed, takenOver, warn }: RunLedgerOptions): void {
  if (takenOver?.hasTrained === true) {
    warn('the ledger has no record of this run, so it is rebuilt from what the workers still know');
  }
  if (resumed === null) return;
  if (resumed.ledger === null) warn(`${resumed.run} has no ledger, so its steps cannot be audited`);
  const damage = resumed.ledger?.stored.damage;
  if (damage != null) {
    warn(
      `the ledger of ${resumed.run} is damaged at record ${damage.record} (${damage.problem}), ` +
        'so its later steps cannot be audited',
    );
  }
}

function isResumedInPlace({ resumed, folder }: RunLedgerOptions): boolean {
  return resumed !== null && resumed.ledger !== null && realpathSync(resumed.run) === realpathSync(folder);
}

/** Returns the event handlers that forward to `keeper`, which writes the ledger's records. */
export function ledgerEventHandlers(keeper: LedgerKeeper, recipe: Recipe, runName: string): LedgerEvents {
  return {
    message(message) {
      if (message.kind === 'progress') keeper.trained(message.body);
      // Only rank 0's report is used. That rank also reports the steps, so its messages arrive in the right order.
      else if (message.kind === 'batchRefused' && message.body.rank === 0) keeper.refused(message.body);
      else if (message.kind === 'imagesReplaced') keeper.replaced(message.body.images);
    },
    changed(before, after) {
      if (hasCommitted(before, after)) beginGeneration(keeper, recipe, runName, after);
    },
    account: (report) => keeper.account(report),
    tick: () => keeper.tick(),
    record: () => keeper.record(),
    end: ({ kind }) => keeper.end(kind === 'cancelled' ? 'stopped' : kind),
  };
}

function beginGeneration(keeper: LedgerKeeper, recipe: Recipe, runName: string, state: MembershipState): void {
  const agreed = agreedPlan(state);
  if (agreed === null) return;
  keeper.begin({
    folder: runName,
    workers: state.members.filter(isInGeneration).length,
    generation: state.generation,
    step: agreed.firstStep,
    batches: agreed.firstBatch,
    plan: planOf(recipe, agreed),
  });
}

/** Returns the ledger that a killed coordinator wrote for this run, or null if no generation had started. */
function readFailoverLedger(folder: string, resumedLedger: FoundLedger | null): FoundLedger | null {
  const inFolder = ledgerOf(folder);
  // Each resume increments the run number. Without a higher one, the folder has at most the resumed run's records.
  const lastRunNumber = (found: FoundLedger | null): number =>
    replay(found?.stored.records ?? []).generations.at(-1)?.run ?? 0;
  return lastRunNumber(inFolder) > lastRunNumber(resumedLedger) ? inFolder : null;
}
