import { numElements } from './dtypes.ts';
import type { DeviceTensor, HostArray, ProgramDefinition, TensorSpec } from './engine.ts';
import { ProgramDefinitionError } from './errors.ts';

/**
 * Returns an input of a program, after checking it against the declared shape and type.
 *
 * @param value - A typed array must have the right length, and a device tensor the right shape and type.
 * @param tensorClass - The class of the device tensors that belong to the engine which runs the graph.
 * @throws ProgramDefinitionError naming the input, the expected value and the actual one
 */
export function checkedInput<D extends DeviceTensor>(
  definition: ProgramDefinition,
  name: string,
  value: HostArray | DeviceTensor | undefined,
  tensorClass: new (...args: never[]) => D,
): HostArray | D {
  const spec = definition.inputs[name] as TensorSpec;
  const expected = `${spec.dtype} [${spec.shape.join(', ')}]`;
  const fail = (problem: string): never => {
    throw new ProgramDefinitionError(definition.name, `input '${name}': expected ${problem}`);
  };
  if (value === undefined) {
    return fail(`${expected}, got nothing`);
  }
  if (ArrayBuffer.isView(value)) {
    const count = numElements(spec.shape);
    return value.length === count ? value : fail(`${count} values for ${expected}, got ${value.length}`);
  }
  if (!(value instanceof tensorClass)) {
    return fail('a typed array or a device tensor of this engine, got something else');
  }
  const actual = value.spec;
  return actual.dtype === spec.dtype && actual.shape.join() === spec.shape.join()
    ? value
    : fail(`${expected}, got ${actual.dtype} [${actual.shape.join(', ')}]`);
}
