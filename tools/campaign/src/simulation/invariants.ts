import type { Group } from '@circlet/collective';
import {
  hasCommitted,
  isInGeneration,
  type MembershipEvent,
  type MembershipState,
  readLedger,
  replay,
  auditLedger,
} from '@circlet/coordinator/simulation';
import type { ControlBodies } from '@circlet/protocol';
import type { Recipe } from '@circlet/recipe';
import { isFrom, type Replica } from './history.ts';
import { GLOBAL_BATCH, type SimulatedWorker } from './worker.ts';

/** Checks the safety properties of elastic training, which must hold under any faults. */
export interface Invariants {
  /** Records the start of a run, with the weights that it resumes from. */
  begins(base: Replica): void;
  prepared(record: ControlBodies['prepare']): void;
  decided(event: MembershipEvent, before: MembershipState, after: MembershipState, numEffects: number): void;
  applied(worker: SimulatedWorker, replica: Replica, before: Replica): void;
  trains(worker: SimulatedWorker): void;
  /** Checks the ledger when the coordinator declares the job complete. */
  completed(ledger: string): void;
}

export interface InvariantsDependencies {
  readonly recipe: Recipe;
  readonly isFinite: (batch: number) => boolean;
  readonly state: () => MembershipState;
  readonly workers: () => readonly SimulatedWorker[];
  readonly run: () => number;
  readonly fail: (invariant: string, text: string) => void;
}

/** These messages carry their generation's number, and must be ignored in another. */
const FENCED = new Set(['available', 'ready', 'suspect', 'settled']);

export function watchInvariants(dependencies: InvariantsDependencies): Invariants {
  const { recipe, isFinite, state, workers, run, fail } = dependencies;
  let base: Replica | null = null;
  /**
   * Whether the workers were told to restore a checkpoint since the last commit. Those that did keep its state in later
   * generations.
   */
  let hasGoneBack = false;
  const committed = new Set<number>();
  /** The step at which a generation has ended as planned, until the next one trains or a worker is lost. */
  let drainedAtStep: number | null = null;
  let hasLostWorker = false;
  /** The weights with which the members train. At the end, they may load the best ones instead. */
  let final: Replica | null = null;

  const memberOf = (worker: SimulatedWorker) => state().members.find(({ id }) => id === worker.connection);
  const workersOf = (after: MembershipState): SimulatedWorker[] => {
    const ids = new Set(after.members.filter(isInGeneration).map(({ id }) => id));
    return workers().filter(({ connection }) => ids.has(connection));
  };

  const onCommit = (after: MembershipState): void => {
    committed.add(after.generation);
    const members = workersOf(after);
    const [first] = members;
    if (first === undefined) return;
    const { held } = first.trainer;
    if (drainedAtStep !== null && held.step !== drainedAtStep) {
      fail('no step lost', `the workers have changed at step ${drainedAtStep}, and begin with ${describe(held)}`);
    }
    drainedAtStep = null;
    hasLostWorker = false;
    for (const { trainer, process } of members) {
      if (trainer.held !== held) {
        fail(
          'equal replicas',
          `generation ${after.generation} begins with ${describe(held)} and, in process ${process.pid}, ${describe(trainer.held)}`,
        );
      }
    }
    if (!hasGoneBack && base !== null && !isFrom(held, base)) {
      fail(
        'one history',
        `generation ${after.generation} begins with ${describe(held)}, which does not come from ${describe(base)}`,
      );
    }
    for (let one: Replica | null = held; one !== null; one = one.before) {
      if (one === base) break;
      if (!one.isWitnessed) {
        fail('one history', `generation ${after.generation} begins with ${describe(one)}, which no member had applied`);
        break;
      }
    }
    base = held;
    final = held;
    hasGoneBack = false;
  };

  /** No generation may go back to a checkpoint while a quarantined worker has the weights. */
  const keepsLastCopy = ({ prepared, members, settings, generation }: MembershipState): void => {
    const holder = members.find(({ waitingReport }) => waitingReport?.hasState === true);
    if (prepared?.source === -1 && holder !== undefined && !settings.hasShardedHead) {
      fail('last copy', `generation ${generation} begins without the weights that process ${holder.join.pid} has`);
    }
  };

  const countsUp = (before: MembershipState, after: MembershipState): void => {
    if (after.generation < before.generation || after.generation > before.generation + 1) {
      fail('counters', `generation ${before.generation} was followed by ${after.generation}`);
    }
    // The step may decrease only when a generation starts, after the loss of the workers that had the newer weights.
    if (after.step < before.step && !hasCommitted(before, after)) {
      fail('counters', `step ${before.step} was followed by ${after.step}`);
    }
  };

  const isFenced = (
    event: MembershipEvent,
    before: MembershipState,
    after: MembershipState,
    numEffects: number,
  ): void => {
    if (event.kind !== 'message' || !FENCED.has(event.message.kind)) return;
    const { generation } = event.message.body as { generation: number };
    const member = before.members.find(({ id }) => id === event.id);
    const isFirstWord = event.message.kind === 'available' && generation === 0 && (member?.rank ?? -1) < 0;
    if (member === undefined || isFirstWord || generation === before.generation) return;
    // Updating a worker's last heartbeat does not count as an effect.
    const heard = before.members.map((one) => (one === member ? { ...one, lastHeartbeatMs: event.nowMs } : one));
    if (numEffects > 0 || JSON.stringify({ ...before, members: heard }) !== JSON.stringify(after)) {
      fail(
        'fence',
        `${event.message.kind} of generation ${generation} had an effect in generation ${before.generation}`,
      );
    }
  };

  return {
    begins(from) {
      base = from;
      committed.clear();
      drainedAtStep = null;
    },
    prepared: ({ source }) => (hasGoneBack ||= source < 0),
    decided(event, before, after, numEffects) {
      if (before === after) return;
      countsUp(before, after);
      isFenced(event, before, after, numEffects);
      if (after.members !== before.members) {
        const ranks = after.members.filter(isInGeneration).map(({ rank }) => rank);
        if (new Set(ranks).size !== ranks.length) fail('one place for each', `ranks ${ranks.join()}`);
      }
      if (after.lastFailure !== before.lastFailure || after.failedGroups !== undefined) {
        drainedAtStep = null;
        hasLostWorker = true;
      }
      if (before.phase === 'draining' && after.phase === 'preparing' && after.cause === before.cause && !hasLostWorker)
        drainedAtStep = after.step;
      if (after.prepared !== before.prepared) keepsLastCopy(after);
      if (hasCommitted(before, after)) onCommit(after);
    },
    applied(worker, replica, before) {
      const isPlanned = isNext(before.batch, replica.batch, isFinite);
      if (!isPlanned) fail('exactly once', `batch ${replica.batch} was applied after batch ${before.batch}`);
      const member = memberOf(worker);
      if (member === undefined || replica.isWitnessed) return;
      if (replica.run !== run() || replica.generation !== state().generation || !isInGeneration(member)) {
        fail(
          'one generation',
          `process ${worker.process.pid} applied ${describe(replica)} while the coordinator is in generation ${state().generation}`,
        );
      }
      replica.isWitnessed = true;
      final = replica;
    },
    trains(worker) {
      const { trainer, process } = worker;
      const { generation, rank, size } = trainer.group as Group;
      if (trainer.head !== undefined && !trainer.hasRowsOf({ rank, size }))
        fail('whole head', `process ${process.pid} lacks shard ${rank} of ${size} of ${describe(trainer.held)}`);
      if (memberOf(worker) !== undefined && !committed.has(generation)) {
        fail(
          'one generation',
          `process ${worker.process.pid} trains in generation ${generation}, which was not committed`,
        );
      }
    },
    completed(text) {
      if (final === null) return;
      if (final.step !== recipe.maxSteps)
        fail('exactly once', `the run is complete after ${final.step} of ${recipe.maxSteps} steps`);
      const stored = readLedger('ledger.jsonl', Buffer.from(text));
      const audit = auditLedger(recipe, stored);
      const [finding] = audit.findings;
      if (finding !== undefined) return fail('ledger', `${finding.kind}: ${finding.text}`);
      const trained = new Map<number, string>();
      for (const { kind, run: ledgerRun, generation, positions } of replay(stored.records).surviving) {
        if (kind !== 'trained') continue;
        for (let at = positions[0]; at < positions[1]; at += GLOBAL_BATCH)
          trained.set(at / GLOBAL_BATCH, `${ledgerRun} ${generation}`);
      }
      for (let one: Replica | null = final; one?.before != null; one = one.before) {
        const told = trained.get(one.batch);
        if (told !== `${one.run} ${one.generation}`) {
          return fail(
            'ledger',
            `batch ${one.batch} was trained by generation ${one.generation} of run ${one.run}, the ledger says ${told ?? 'nothing'}`,
          );
        }
      }
    },
  };
}

/** Returns whether a batch follows the previous one, skipping only batches that are not finite. */
function isNext(before: number, batch: number, isFinite: (batch: number) => boolean): boolean {
  if (batch <= before || !isFinite(batch)) return false;
  for (let between = before + 1; between < batch; between++) if (isFinite(between)) return false;
  return true;
}

function describe({ step, batch, run, generation }: Replica): string {
  return `the replica after step ${step} (batch ${batch} in generation ${generation} of run ${run})`;
}
