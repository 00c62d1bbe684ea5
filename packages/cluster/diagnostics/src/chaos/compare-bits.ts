import { existsSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { sha256OfFile } from '@circlet/common/internal';

export interface BitComparison {
  /** The number of bits that were compared. */
  readonly bits: number;
  /** The files whose contents differ. */
  readonly differing: readonly string[];
  /** The files that only one of the runs has. */
  readonly unmatched: readonly string[];
}

/** Compares the final weights and optimizer state of two run folders, by the SHA-256 of their files. */
export async function compareBits(one: string, other: string): Promise<BitComparison> {
  let bits = 0;
  const differing: string[] = [];
  const unmatched: string[] = [];
  for (const name of new Set([...resultFiles(one), ...resultFiles(other)])) {
    const paths = [join(one, name), join(other, name)];
    if (!paths.every((path) => existsSync(path))) {
      unmatched.push(name);
      continue;
    }
    bits += 8 * Math.min(...paths.map((path) => statSync(path).size));
    const [first, second] = await Promise.all(paths.map(sha256OfFile));
    if (first !== second) differing.push(name);
  }
  return { bits, differing, unmatched };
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
