import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

export interface BitComparison {
  /** The number of bits that were compared. */
  readonly bits: number;
  /** The files whose contents differ. */
  readonly differing: readonly string[];
  /** The files that only one of the runs has. */
  readonly unmatched: readonly string[];
}

/** Compares the final weights and optimizer state of two run folders, byte by byte. */
export function compareBits(one: string, other: string): BitComparison {
  const names = [...new Set([...resultFiles(one), ...resultFiles(other)])];
  const pairs = names.map((name) => ({ name, contents: [one, other].map((run) => readIfExists(join(run, name))) }));
  return {
    bits: 8 * pairs.reduce((sum, { contents }) => sum + Math.min(...contents.map((bytes) => bytes?.length ?? 0)), 0),
    differing: pairs
      .filter(({ contents: [first, second] }) => first != null && second != null && !first.equals(second))
      .map(({ name }) => name),
    unmatched: pairs.filter(({ contents }) => contents.includes(null)).map(({ name }) => name),
  };
}

/** Lists a run's model file and the tensor files of its last checkpoint. */
function resultFiles(run: string): string[] {
  const checkpoints = join(run, 'checkpoints');
  const steps = existsSync(checkpoints) ? readdirSync(checkpoints).filter((name) => /^step-\d+$/.test(name)) : [];
  const last = steps.toSorted().at(-1);
  return [
    'model.safetensors',
    ...(last === undefined
      ? []
      : ['model', 'optimizer'].map((what) => join('checkpoints', last, `${what}.safetensors`))),
  ];
}

function readIfExists(path: string): Buffer | null {
  return existsSync(path) ? readFileSync(path) : null;
}
