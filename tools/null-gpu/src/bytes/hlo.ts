// Reads the text form of a module that XLA has optimized. Each instruction of its entry computation is one kernel.
import { NullGpuError } from '../errors.ts';
import { type KernelBytes, type KernelKind, sum } from './kernel-bytes.ts';

interface Instruction {
  readonly name: string;
  readonly opcode: string;
  /** The size of each array of the result. */
  readonly resultBytes: readonly number[];
  readonly operands: readonly string[];
  readonly attributes: string;
}

const words = (text: string): ReadonlySet<string> => new Set(text.split(' '));

const WITHOUT_KERNEL = words('parameter constant tuple get-tuple-element bitcast');
const WITHOUT_ARITHMETIC = words('convert copy transpose reshape slice dynamic-slice pad concatenate broadcast');
const REDUCTIONS = words('reduce reduce-window select-and-scatter');
const CONTROL_FLOW = words('while conditional call');

/** @throws NullGpuError for a module with loops or branches, whose kernels run an unknown number of times */
export function kernelsOfModule(text: string): KernelBytes[] {
  const computations = new Map<string, Instruction[]>();
  for (const [, entry, name = '', body = ''] of text.matchAll(/^(ENTRY )?%(\S+) .*\{\n([^]*?)^\}/gm)) {
    computations.set(entry === undefined ? name : 'ENTRY', body.split('\n').flatMap(parseInstruction));
  }
  const opcodesOf = ({ opcode, attributes }: Instruction): string[] => {
    const called = computations.get(/calls=%([\w.-]+)/.exec(attributes)?.[1] ?? '');
    return called?.flatMap(opcodesOf) ?? [opcode];
  };
  const entry = computations.get('ENTRY') ?? [];
  const bytesByName = new Map(entry.map(({ name, resultBytes }) => [name, sum(resultBytes)]));
  const kernels = entry.filter(({ opcode }) => !WITHOUT_KERNEL.has(opcode));
  return kernels.map((instruction) => {
    const { name, opcode, operands, resultBytes, attributes } = instruction;
    if (CONTROL_FLOW.has(opcode)) throw new NullGpuError(`The bytes of XLA's '${opcode}' ${name} cannot be counted.`);
    const isLibraryProduct = /custom_call_target="__cu(dnn\$conv|blas)/.test(attributes);
    // The last result of cuDNN and cuBLAS is their workspace.
    const written = isLibraryProduct && resultBytes.length > 1 ? resultBytes.slice(0, -1) : resultBytes;
    const read = [...new Set(operands)].map((operand) => bytesByName.get(operand) ?? 0);
    return {
      name,
      kind: isLibraryProduct ? 'products' : kindOf(opcodesOf(instruction)),
      bytes: sum(read) + sum(written),
    };
  });
}

function kindOf(opcodes: readonly string[]): KernelKind {
  if (opcodes.includes('dot')) return 'products';
  if (opcodes.some((opcode) => REDUCTIONS.has(opcode))) return 'reductions';
  const onlyMoves = opcodes.every((opcode) => WITHOUT_KERNEL.has(opcode) || WITHOUT_ARITHMETIC.has(opcode));
  return onlyMoves ? 'casts and copies' : 'elementwise';
}

/** Parses a line such as `%sum = f32[8,4]{1,0} fusion(%a, %b), kind=kLoop, calls=%fused_add`. */
function parseInstruction(line: string): Instruction[] {
  const match = /^\s+(?:ROOT )?%(\S+) = (.+?) ([a-z-]+)\(([^)]*)\)(.*)$/.exec(line);
  if (match === null) return [];
  const [, name = '', type = '', opcode = '', operands = '', attributes = ''] = match;
  // An element type such as `bf16` ends in its number of bits, except for `pred`.
  const resultBytes = [...type.matchAll(/[a-z]+(\d*)\[([\d,]*)\]/g)].map(([, bits, sizes = '']) =>
    sizes.split(',').reduce((bytes, size) => bytes * Number(size || 1), Number(bits || 8) / 8),
  );
  return [{ name, opcode, resultBytes, operands: operands.match(/(?<=%)[\w.-]+/g) ?? [], attributes }];
}
