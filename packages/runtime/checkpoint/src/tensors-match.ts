import { CheckpointArchitectureError } from './errors.ts';

export interface ExpectedTensor {
  readonly name: string;
  readonly shape: readonly number[];
}

/**
 * Asserts that a file has exactly the expected tensors and shapes, like a strict `load_state_dict`.
 * @throws CheckpointArchitectureError that lists wrong shapes first, then missing names, then unexpected names
 */
export function mustMatchTensors(
  path: string,
  expected: Iterable<ExpectedTensor>,
  actual: Iterable<ExpectedTensor>,
): void {
  const shapeOf = new Map([...actual].map(({ name, shape }) => [name, shape] as const));
  const shapes: string[] = [];
  const missing: string[] = [];
  const known = new Set<string>();
  for (const { name, shape } of expected) {
    known.add(name);
    const found = shapeOf.get(name);
    if (found === undefined) {
      missing.push(`${name} [${shape.join(', ')}] is missing`);
    } else if (found.join() !== shape.join()) {
      shapes.push(`${name} should be [${shape.join(', ')}], it is [${found.join(', ')}]`);
    }
  }
  const unexpected = [...shapeOf.keys()].filter((name) => !known.has(name));
  const differences = [...shapes, ...missing, ...unexpected.map((name) => `${name} is not in this model`)];
  if (differences.length > 0) throw new CheckpointArchitectureError(path, differences);
}
