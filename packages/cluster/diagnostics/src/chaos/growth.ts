import { median } from '@circlet/common';
import type { Vitals } from './vitals.ts';

const MIB = 1_048_576;

/**
 * The resources that are checked for leaks, each with the growth that is tolerated. Freed memory is not always returned
 * at once. Also, a TensorFlow graph that was compiled for an earlier world size keeps views of shared memory that is
 * already unmapped. These count as 32 MiB outside the heap for each worker, so that slack covers 16.
 */
const QUANTITIES = [
  { name: 'resident memory', key: 'residentBytes', unit: 'MiB', slack: 24 * MIB },
  { name: 'V8 heap', key: 'heapBytes', unit: 'MiB', slack: 3 * MIB },
  { name: 'memory outside the heap', key: 'externalBytes', unit: 'MiB', slack: 512 * MIB },
  { name: 'file descriptors', key: 'descriptors', unit: '', slack: 2 },
  { name: 'sockets', key: 'sockets', unit: '', slack: 2 },
  { name: 'threads', key: 'threads', unit: '', slack: 2 },
  { name: 'open Node handles', key: 'resources', unit: '', slack: 4 },
] as const;

/** These counts include the pipes to running workers, which are subtracted. A pipe that outlives its worker stays. */
const INCLUDING_PIPES: readonly (keyof Vitals)[] = ['descriptors', 'sockets', 'resources'];

/** The change of one resource of the coordinator or a worker during a fault-injection test, across its restarts. */
export interface Growth {
  /** The process: the coordinator or one of the workers. */
  readonly who: string;
  readonly name: string;
  readonly unit: '' | 'MiB';
  /** The level in the samples' second quarter, which skips the warm-up. `late` is that of the last quarter. */
  readonly early: number;
  readonly late: number;
  readonly isGrown: boolean;
}

/**
 * With fewer samples, the first and the last are reported but never count as a leak, because a single sample may catch
 * a file that is open only briefly.
 */
const MIN_SAMPLES = 8;

/** Detects leaks by comparing each process's early samples of its resource use with its late ones. */
export function growthOf(all: readonly Vitals[]): Growth[] {
  const names = [...new Set(all.map(({ who }) => who))].toSorted();
  return names.flatMap((who) => {
    const samples = all.filter((vitals) => vitals.who === who);
    return QUANTITIES.map(({ name, key, unit, slack }): Growth => {
      const values = samples.map(
        (vitals) => vitals[key] - (INCLUDING_PIPES.includes(key) ? (vitals.workerPipes ?? 0) : 0),
      );
      const quarter = values.length / 4;
      const isEnough = values.length >= MIN_SAMPLES;
      // Work in progress only ever adds handles, whereas a leak raises their minimum.
      const levelOf = (part: number[]): number => (key === 'resources' ? Math.min(...part) : median(part, 'upper'));
      const early = isEnough
        ? levelOf(values.slice(Math.floor(quarter), Math.ceil(2 * quarter)))
        : (values[0] as number);
      const late = isEnough ? levelOf(values.slice(Math.floor(3 * quarter))) : (values.at(-1) as number);
      const scale = unit === 'MiB' ? MIB : 1;
      return { who, name, unit, early: early / scale, late: late / scale, isGrown: isEnough && late - early > slack };
    });
  });
}
