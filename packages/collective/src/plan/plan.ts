import { ALGORITHMS, type Algorithm } from '../all-reduce/algorithm.ts';
import { CollectiveArgumentError } from '../errors.ts';
import { hasTwoLevels, type Hosts } from '../topology.ts';
import { type Calibration, predictSeconds } from './cost-model.ts';

/** The user's settings. Those that are null or absent are chosen automatically. */
export interface PlanOverrides {
  /** The default, `auto`, lets the cost model choose. */
  readonly algorithm?: Algorithm | 'auto';
  /** The maximum payload of one message between ranks (a frame). Larger tensors are sent in chunks of this size. */
  readonly chunkBytes?: number | null;
  /** The number of parallel connections from a rank to its successor. */
  readonly streams?: number | null;
}

export interface Choice {
  readonly algorithm: Algorithm;
  readonly chunkBytes: number;
}

/** The all-reduce algorithm and chunk size for each buffer size. All ranks derive it from the same measurements. */
export interface CollectivePlan {
  /** The measured speed of the network. It is null if there was nothing to choose, so nothing was measured. */
  readonly calibration: Calibration | null;
  readonly hosts: Hosts;
  readonly streams: number;
  /** The rules are sorted by `fromBytes`, and the first one starts at 0. */
  readonly rules: readonly (Choice & { readonly fromBytes: number })[];
}

/** Frames below 2 MiB are slower, because of their fixed cost (docs/contribute/design-notes.md#shared-memory-and-frames). */
export const DEFAULT_CHUNK_BYTES = 2_097_152;

/** The chunk sizes to consider. The default comes first, so it wins unless another is clearly faster. */
const CHUNK_SIZES: readonly number[] = [DEFAULT_CHUNK_BYTES, 4_194_304, 1_048_576, 524_288, 262_144];

/** A rule may start at 0, or at a power of two from 256 bytes to 256 MiB on the wire. */
const RULE_STARTS: readonly number[] = [0, ...Array.from({ length: 21 }, (_, power) => 256 * 2 ** power)];

/** An alternative must be 5% faster to be chosen, because neither the model nor the measurements are more precise. */
export const CLEARLY_FASTER = 0.95;

/** @throws CollectiveArgumentError that lists every invalid override */
export function assertOverrides({ algorithm = 'auto', chunkBytes, streams }: PlanOverrides): void {
  const problems: string[] = [];
  if (algorithm !== 'auto' && !ALGORITHMS.includes(algorithm)) {
    problems.push(`expected algorithm to be auto or one of ${ALGORITHMS.join(', ')}, got ${String(algorithm)}`);
  }
  for (const [name, value] of Object.entries({ chunkBytes, streams })) {
    if (value != null && !(Number.isInteger(value) && value >= 1)) {
      problems.push(`expected ${name} to be an integer of at least 1, got ${value}`);
    }
  }
  if (problems.length > 0) throw new CollectiveArgumentError(problems.join('; '));
}

/** Returns a plan with one algorithm for all sizes, for a group that measures nothing. */
export function fixedPlan(hosts: Hosts, { algorithm, chunkBytes, streams }: PlanOverrides): CollectivePlan {
  const choice = { algorithm: fixedAlgorithm(algorithm) ?? 'ring', chunkBytes: chunkBytes ?? DEFAULT_CHUNK_BYTES };
  return { calibration: null, hosts, streams: streams ?? 1, rules: [{ fromBytes: 0, ...choice }] };
}

/** Returns the plan that takes the cost model's fastest choice for each size. */
export function choosePlan(calibration: Calibration, hosts: Hosts, overrides: PlanOverrides): CollectivePlan {
  const fixed = fixedAlgorithm(overrides.algorithm);
  const algorithms = fixed === null ? candidates(hosts) : [fixed];
  const chunkSizes = overrides.chunkBytes == null ? CHUNK_SIZES : [overrides.chunkBytes];
  const rules: (Choice & { fromBytes: number })[] = [];
  for (const fromBytes of RULE_STARTS) {
    // Each rule is chosen for the middle of its range of sizes, which ends at twice its start.
    const bytes = Math.max(256, fromBytes) * 1.5;
    const { algorithm, chunkBytes } = fastest(algorithms, chunkSizes, bytes, calibration, hosts);
    const last = rules.at(-1);
    if (last?.algorithm !== algorithm || last.chunkBytes !== chunkBytes)
      rules.push({ fromBytes, algorithm, chunkBytes });
  }
  return { calibration, hosts, streams: calibration.streams, rules };
}

/** Returns the plan's choice for a buffer of `bytes` on the wire. */
export function choiceFor(plan: CollectivePlan, bytes: number): Choice {
  return plan.rules.findLast(({ fromBytes }) => bytes >= fromBytes) as Choice;
}

/** One host always uses the ring, so that its runs repeat bit for bit. That is worth more than faster small buffers. */
function candidates(hosts: Hosts): readonly Algorithm[] {
  if (hosts.length === 1) return ['ring'];
  return ALGORITHMS.filter((algorithm) => algorithm !== 'two-level' || hasTwoLevels(hosts));
}

function fastest(
  algorithms: readonly Algorithm[],
  chunkSizes: readonly number[],
  bytes: number,
  calibration: Calibration,
  hosts: Hosts,
): Choice {
  let best: (Choice & { seconds: number }) | undefined;
  for (const algorithm of algorithms) {
    for (const chunkBytes of chunkSizes) {
      const seconds = predictSeconds(algorithm, bytes, chunkBytes, calibration, hosts);
      if (best === undefined || seconds < CLEARLY_FASTER * best.seconds) best = { algorithm, chunkBytes, seconds };
    }
  }
  return best as Choice;
}

function fixedAlgorithm(algorithm: Algorithm | 'auto' | undefined): Algorithm | null {
  return algorithm === undefined || algorithm === 'auto' ? null : algorithm;
}
