import { cpus } from 'node:os';
import type { RunFolder } from '@circlet/checkpoint';
import type { Group } from '@circlet/collective';
import { writeWhole } from '@circlet/common';
import type { ControlBodies } from '@circlet/protocol';
import {
  broadcastJson,
  compareReplicas,
  copyState,
  type ReplicaComparison,
  type TensorRange,
  type Trainer,
} from '@circlet/training';
import { ReplicasUndecidedError, ReplicaUnsoundError } from '../errors.ts';
import type { RankState } from './rank-state.ts';

/**
 * Keeps the replicas equal. The check runs when the hashes that the ranks exchange in each step differ, before every
 * checkpoint, and before the state is copied to a new worker.
 */
export interface ReplicaCheck {
  /**
   * Compares the complete replicas, and overwrites a minority's with the majority's. Every rank must call it at the
   * same step. It returns once all are equal, or when another rank is quarantined.
   *
   * @param newcomers - The ranks that have no replica yet and are not compared. Default: none.
   * @throws ReplicaUnsoundError on a rank that has diverged for the second time
   * @throws ReplicasUndecidedError on all ranks but the newcomers if no majority agrees
   */
  settle(newcomers?: readonly number[]): Promise<void>;
}

export interface ReplicaCheckDependencies {
  readonly trainer: Trainer;
  readonly group: Group;
  /** The step at which this rank was last healed. It outlives the process group, as faulty memory does. */
  readonly rankState: Pick<RankState, 'healedAt'>;
  /** The model of this worker's GPU, or '' if it trains on the CPU. */
  readonly gpuName: string;
  /** This signal is aborted when the process group is dissolved. */
  readonly ended: AbortSignal;
  /** Reports a divergence. Only rank 0 calls it, because all ranks see the same. */
  readonly onDifference: (difference: ControlBodies['replicasDiffered']) => void;
  /** Writes the evidence into the run's folder. It returns the path for the log, or `nowhere: REASON` on failure. */
  readonly keepEvidence: (evidence: ReplicaEvidence) => Promise<string>;
}

/** The record of a divergence, from which a user can find its cause. */
export interface ReplicaEvidence {
  readonly format: 1;
  readonly step: number;
  readonly generation: number;
  /** `heal` if a minority is overwritten, `set aside` if it is quarantined, or `undecided` without a majority. */
  readonly verdict: string;
  /** The ranks that are healed or quarantined. */
  readonly ranks: readonly number[];
  /** Each rank's GPU or CPU model. */
  readonly devices: readonly string[];
  /** A replica's values are divided into this many consecutive slices, which are hashed separately. */
  readonly numSlices: number;
  /** The slices that differ, with their tensors and each rank's hash. A newcomer's hash is empty. */
  readonly slices: readonly {
    readonly slice: number;
    readonly tensors: readonly TensorRange[];
    readonly hashes: readonly string[];
  }[];
}

/** What each rank tells the others after a divergence. */
interface RankReport {
  readonly device: string;
  readonly wasHealedLately: boolean;
}

/** A rank that diverges twice within this many steps is quarantined, because that is no longer a random bit flip. */
const WINDOW_STEPS = 1_000;

export function replicaCheck(dependencies: ReplicaCheckDependencies): ReplicaCheck {
  const { trainer, group, rankState, gpuName, ended, onDifference, keepEvidence } = dependencies;

  async function gatherReports(): Promise<RankReport[]> {
    const local: RankReport = {
      device: gpuName || (cpus()[0]?.model ?? process.arch),
      wasHealedLately: trainer.step - rankState.healedAt <= WINDOW_STEPS,
    };
    const reports: RankReport[] = [];
    for (let rank = 0; rank < group.size; rank++)
      reports.push(await broadcastJson(group, rank, local, 'replica report', ended));
    return reports;
  }

  function evidenceOf(
    verdict: ReplicaVerdict,
    { step, hashes }: ReplicaComparison,
    devices: readonly string[],
  ): ReplicaEvidence {
    // `hashes` is indexed by [rank][slice], and a newcomer's row is empty.
    const { numSlices, tensorsOf } = trainer.replica;
    const differing = Array.from({ length: numSlices }, (_, slice) => slice).filter(
      (slice) => new Set(hashes.flatMap((rankHashes) => rankHashes[slice] ?? [])).size > 1,
    );
    return {
      format: 1,
      step,
      generation: group.generation,
      verdict: verdict.kind,
      ranks: 'ranks' in verdict ? verdict.ranks : [],
      devices,
      numSlices,
      slices: differing.map((slice) => ({
        slice,
        tensors: tensorsOf(slice),
        hashes: hashes.map((rankHashes) => rankHashes[slice] ?? ''),
      })),
    };
  }

  return {
    async settle(newcomers = []) {
      if (group.size - newcomers.length <= 1) return;
      const compare = (): Promise<ReplicaComparison> =>
        compareReplicas(trainer, group, ended, (rank) => !newcomers.includes(rank));
      const comparison = await compare();
      if (judgeComparison(comparison).kind === 'equal') return;

      const reports = await gatherReports();
      const devices = reports.map(({ device }) => device);
      const verdict = judgeComparison(comparison, reports);
      const evidence = evidenceOf(verdict, comparison, devices);
      if (group.rank === 0) onDifference(divergenceMessage(evidence, await keepEvidence(evidence)));
      const giveUp = ({ hashes }: ReplicaComparison): void => {
        // A newcomer has nothing to report. It stops when the others leave.
        if (newcomers.includes(group.rank)) return;
        throw new ReplicasUndecidedError(trainer.step, hashes.map(shortHash), devicesToBlame(hashes, devices));
      };
      if (verdict.kind === 'set aside' && verdict.ranks.includes(group.rank)) {
        const blamed = devicesToBlame(comparison.hashes, devices);
        throw new ReplicaUnsoundError(group.rank, trainer.step, WINDOW_STEPS, blamed);
      }
      if (verdict.kind === 'undecided') return giveUp(comparison);
      if (verdict.kind !== 'heal') return;
      await copyState(trainer, group, verdict.source, verdict.ranks);
      if (verdict.ranks.includes(group.rank)) rankState.healedAt = trainer.step;
      const healed = await compare();
      if (judgeComparison(healed).kind !== 'equal') giveUp(healed);
    },
  };
}

/** Returns a function that writes a file such as `replicas-step-000120.json`. A failed write must not hide the divergence itself. */
export function replicaEvidence(runFolder: RunFolder): (evidence: ReplicaEvidence) => Promise<string> {
  return (evidence) => {
    const name = `replicas-step-${String(evidence.step).padStart(6, '0')}.json`;
    return runFolder
      .saveFile(name, (path) => writeWhole(path, `${JSON.stringify(evidence, null, 2)}\n`))
      .catch((error: Error) => `nowhere: ${error.message}`);
  };
}

function judgeComparison({ hashes }: ReplicaComparison, reports: readonly RankReport[] = []): ReplicaVerdict {
  return judgeReplicas(
    hashes.flatMap((rankHashes, rank) =>
      rankHashes.length === 0
        ? []
        : [{ rank, fingerprint: rankHashes.join(), wasHealedLately: reports[rank]?.wasHealedLately ?? false }],
    ),
  );
}

/**
 * Returns the workers' device models if they explain a divergence, and otherwise none. They explain it if all ranks with the same model
 * agree: the optimizer's elementwise arithmetic (square roots, divisions, fused multiply-adds) may round differently on another model.
 */
function devicesToBlame(hashes: ReplicaComparison['hashes'], devices: readonly string[]): string[] {
  const replicaByDevice = new Map<string, string>();
  for (const [rank, device] of devices.entries()) {
    const replica = hashes[rank]?.join() ?? '';
    if (replica === '') continue;
    const earlierReplica = replicaByDevice.get(device);
    if (earlierReplica !== undefined && earlierReplica !== replica) return [];
    replicaByDevice.set(device, replica);
  }
  return [...replicaByDevice.keys()];
}

/** Returns the XOR of a rank's hashes, which is short enough for a message. */
function shortHash(hashes: readonly string[]): string {
  if (hashes.length === 0) return 'none yet';
  const combined = hashes.reduce((sum, hash) => sum ^ BigInt(`0x${hash}`), 0n);
  return combined.toString(16).padStart(16, '0');
}

/** A message names at most this many tensors. The evidence file lists them all. */
const MAX_TENSORS_IN_MESSAGE = 8;

function divergenceMessage(
  { step, verdict, ranks, numSlices, slices }: ReplicaEvidence,
  evidencePath: string,
): ControlBodies['replicasDiffered'] {
  const tensors = [...new Set(slices.flatMap((slice) => slice.tensors.map(({ name }) => name)))];
  return {
    step,
    outcome: { heal: 'healed', 'set aside': 'set aside' }[verdict] ?? 'undecided',
    ranks: [...ranks],
    slices: slices.map(({ slice }) => slice),
    numSlices,
    tensors: tensors.slice(0, MAX_TENSORS_IN_MESSAGE),
    evidence: evidencePath,
  };
}

/** One rank's replica, which is its copy of the weights and optimizer state. Every rank has the same list of these. */
export interface ComparedReplica {
  readonly rank: number;
  /** Equal replicas have equal fingerprints. */
  readonly fingerprint: string;
  /** Whether the replica was repaired so recently that another divergence removes the rank from the run. */
  readonly wasHealedLately: boolean;
}

export type ReplicaVerdict =
  | { readonly kind: 'equal' }
  /** `ranks` receive the state of `source`, which belongs to the majority. */
  | { readonly kind: 'heal'; readonly ranks: readonly number[]; readonly source: number }
  /** `ranks` have diverged again, so they are quarantined. */
  | { readonly kind: 'set aside'; readonly ranks: readonly number[] }
  /** No majority agrees. */
  | { readonly kind: 'undecided' };

/**
 * Decides which ranks have a wrong replica. The function is pure, so all ranks reach the same verdict.
 *
 * A replica counts as correct only if more than half of the ranks have it. Two workers that differ have no majority.
 */
export function judgeReplicas(replicas: readonly ComparedReplica[]): ReplicaVerdict {
  const counts = new Map<string, number>();
  for (const { fingerprint } of replicas) counts.set(fingerprint, (counts.get(fingerprint) ?? 0) + 1);
  if (counts.size <= 1) return { kind: 'equal' };
  const source = replicas.find(({ fingerprint }) => 2 * (counts.get(fingerprint) ?? 0) > replicas.length);
  if (source === undefined) return { kind: 'undecided' };
  const minority = replicas.filter(({ fingerprint }) => fingerprint !== source.fingerprint);
  const repeated = minority.filter(({ wasHealedLately }) => wasHealedLately);
  return repeated.length > 0
    ? { kind: 'set aside', ranks: repeated.map(({ rank }) => rank) }
    : { kind: 'heal', ranks: minority.map(({ rank }) => rank), source: source.rank };
}
