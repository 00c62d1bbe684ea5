import { ALGORITHMS } from '../all-reduce/algorithm.ts';
import { predictSeconds } from './cost-model.ts';
import { choiceFor, type CollectivePlan } from './plan.ts';

const KIB = 1024;

/** The buffer sizes that the table shows. */
const SHOWN_BYTES = [1, 16, 256, 1024, 4 * 1024, 16 * 1024, 64 * 1024, 256 * 1024].map((kib) => kib * KIB);

/**
 * Describes a plan, which picks the all-reduce algorithm by buffer size, in one line for a log. `calibration` holds the
 * measured network speed, and `streams` counts the parallel connections from a rank to the next.
 */
export function describePlan({ calibration, hosts, streams, rules }: CollectivePlan): string {
  const numRanks = hosts.reduce((sum, ranks) => sum + ranks.length, 0);
  const where = `${numRanks} ranks on ${hosts.length} ${hosts.length === 1 ? 'host' : 'hosts'}`;
  const choices = rules.map(
    ({ fromBytes, algorithm, chunkBytes }) =>
      `${fromBytes === 0 ? '' : `from ${sizeText(fromBytes)} `}${algorithm} in chunks of ${sizeText(chunkBytes)}`,
  );
  const connections = streams === 1 ? '1 stream' : `${streams} streams`;
  const chosen = `all-reduce by ${choices.join(', ')}; ${connections}`;
  if (calibration === null) return `${where}: ${chosen}`;
  const { latencySeconds, secondsPerByte, secondsPerSummedByte } = calibration;
  return (
    `${where}, ${Math.round(latencySeconds * 1e6)} µs and ${gigabits(secondsPerByte)} Gb/s from rank to rank, ` +
    `reduction at ${(1e-9 / secondsPerSummedByte).toFixed(1)} GB/s: ${chosen}`
  );
}

/** Tabulates each algorithm's predicted milliseconds and the choice, by size. It is empty without a calibration. */
export function planTable(plan: CollectivePlan): string[] {
  const { calibration, hosts } = plan;
  if (calibration === null) return [];
  const head = ['bytes', ...ALGORITHMS, 'taken'];
  const rows = SHOWN_BYTES.map((bytes) => {
    const { algorithm: taken, chunkBytes } = choiceFor(plan, bytes);
    const times = ALGORITHMS.map((algorithm) =>
      (1000 * predictSeconds(algorithm, bytes, chunkBytes, calibration, hosts)).toFixed(3),
    );
    return [sizeText(bytes), ...times, taken];
  });
  return [head, ...rows].map((cells) => cells.map((cell) => cell.padStart(17)).join(''));
}

function gigabits(secondsPerByte: number): string {
  return (8e-9 / secondsPerByte).toFixed(2);
}

function sizeText(bytes: number): string {
  if (bytes < KIB) return `${bytes} B`;
  return bytes < KIB * KIB ? `${bytes / KIB} KiB` : `${bytes / KIB / KIB} MiB`;
}
