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

/**
 * Passes a run's events to the ledger, the append-only record of which samples were trained in which step. An audit
 * reads it to find samples that were lost or repeated. A generation is one process group, and the membership state says
 * which workers form it.
 */
export interface LedgerEvents {
  message(message: ControlMessage): void;
  changed(before: MembershipState, after: MembershipState): void;
  /** Adds the steps that a surviving worker has trained but that were never reported. */
  account(report: ControlBodies['available']): void;
  tick(): void;
  /** Flushes all reported steps to disk. */
  record(): void;
  end(outcome: Outcome): void;
}

export interface RunLedger extends LedgerEvents, Disposable {
  /** Syncs the written records. Unlike `record`, it leaves out the newest, buffered steps, which workers can resend. */
  flush(): void;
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

/** Opens the run's ledger. It continues the ledger of a resumed run or of a previous coordinator. */
export function runLedger(options: RunLedgerOptions): RunLedger {
  const { recipe, folder, resumed, takenOver = null, nowMs, warn, onPosition = () => undefined } = options;
  const resumedLedger = resumed?.ledger ?? null;
  // After a failover, the killed coordinator's ledger takes precedence. It begins with the resumed run's records.
  const predecessorLedger = takenOver === null ? null : readPredecessorLedger(folder, resumedLedger);
  if (predecessorLedger?.stored.damage != null) {
    const { record, problem } = predecessorLedger.stored.damage;
    warn(
      `the ledger of this run is damaged at record ${record} (${problem}). ` +
        'It continues from the records before that one.',
    );
  }
  if (predecessorLedger === null && takenOver?.hasTrained === true) {
    warn('the ledger has no record of this run, so it is rebuilt from what the workers still know');
  }
  const previous = predecessorLedger ?? resumedLedger;
  if (resumed !== null && predecessorLedger === null) {
    const damage = previous?.stored.damage;
    if (previous === null) {
      warn(`${resumed.run} has no ledger, so its steps cannot be audited`);
    } else if (damage != null) {
      warn(
        `the ledger of ${resumed.run} is damaged at record ${damage.record} (${damage.problem}), ` +
          'so its later steps cannot be audited',
      );
    }
  }
  const intactBytes = previous?.bytes.subarray(0, previous.stored.wholeBytes) ?? Buffer.alloc(0);
  const isSameRun = predecessorLedger !== null;
  // A ledger that is already in this folder is appended to, because rewriting it could lose all of it in a crash.
  const isContinuedInPlace =
    resumed !== null && resumedLedger !== null && realpathSync(resumed.run) === realpathSync(folder);
  const store = ledgerFile(folder, intactBytes, warn, isSameRun || isContinuedInPlace);
  const keeper = keepLedger({ store, previous: previous?.stored ?? null, isSameRun, nowMs, told: onPosition });
  // The workers are in the middle of a generation, and a ledger without it would ignore all their steps.
  if (takenOver !== null && isTraining(takenOver)) beginGeneration(keeper, recipe, basename(folder), takenOver);
  return {
    ...tellLedger(keeper, recipe, basename(folder)),
    flush: () => store.sync(),
    [Symbol.dispose]: () => store[Symbol.dispose](),
  };
}

/** Adapts a ledger to the membership's events. @param folder - The name of the run folder. */
export function tellLedger(keeper: LedgerKeeper, recipe: Recipe, folder: string): LedgerEvents {
  return {
    message(message) {
      if (message.kind === 'progress') keeper.trained(message.body);
      // Only rank 0's report is used. That rank also reports the steps, so its messages arrive in the right order.
      else if (message.kind === 'batchRefused' && message.body.rank === 0) keeper.refused(message.body);
      else if (message.kind === 'imagesReplaced') keeper.replaced(message.body.images);
    },
    changed(old, after) {
      if (hasCommitted(old, after)) beginGeneration(keeper, recipe, folder, after);
    },
    account: (report) => keeper.account(report),
    tick: () => keeper.tick(),
    record: () => keeper.record(),
    end: ({ kind }) => keeper.end(kind === 'complete' || kind === 'stopped' ? kind : 'failed'),
  };
}

function beginGeneration(keeper: LedgerKeeper, recipe: Recipe, folder: string, state: MembershipState): void {
  const agreed = agreedPlan(state);
  if (agreed === null) return;
  keeper.begin({
    folder,
    workers: state.members.filter(isInGeneration).length,
    generation: state.generation,
    step: agreed.firstStep,
    batches: agreed.firstBatch,
    plan: planOf(recipe, agreed),
  });
}

/** Returns the ledger that a killed coordinator wrote for this run, or null if no generation had started. */
function readPredecessorLedger(folder: string, resumedLedger: FoundLedger | null): FoundLedger | null {
  const predecessorLedger = ledgerOf(folder);
  // A ledger numbers its runs, and each resume starts the next one.
  const lastRunNumber = (found: FoundLedger | null): number =>
    replay(found?.stored.records ?? []).generations.at(-1)?.run ?? 0;
  return lastRunNumber(predecessorLedger) > lastRunNumber(resumedLedger) ? predecessorLedger : null;
}
