// Relates the initializers of an ONNX graph to the `state_dict` of the PyTorch model that it was exported from.
import type { GraphProto } from './model-proto.ts';

/** An initializer gets this prefix if its name collides with one of Circlet's own. */
export const RENAMED = 'onnx.';

export interface StateDictKey {
  readonly key: string;
  /** A MatMul takes the transpose of the weight of `nn.Linear`. */
  readonly isTransposed: boolean;
}

/** Exporters give these names to the tensors that they compute, such as a convolution with its batch norm folded in. */
const GENERATED_NAME = /::|\/|^(val_|constant_)?\d+$/;
/** Circlet's own exports have these names for the numbers in a network's code. */
const CONSTANT_NAME = /^constant_\d+/;

/** Lists the original model's tensors, which only the exporter of `torch.export` (dynamo) records. */
function signatureOf({ metadataProps }: GraphProto): Map<string, { kind: string; isSaved: boolean }> {
  const text =
    metadataProps?.find(({ key }) => key === 'pkg.torch.export.ExportedProgram.graph_signature')?.value ?? '';
  // A line reads, for example: b_bn_running_mean: BUFFER target='bn.running_mean' persistent=True
  const specs = text.matchAll(/^\w+: (PARAMETER|BUFFER|CONSTANT_TENSOR) target='([^'\n]+)'( persistent=True)?/gm);
  return new Map(
    Array.from(specs, ([, kind = '', name = '', persistent]) => [
      name,
      { kind, isSaved: kind === 'PARAMETER' || persistent !== undefined },
    ]),
  );
}

function originalName(name: string): string {
  return name.startsWith(RENAMED) ? name.slice(RENAMED.length) : name;
}

/** Returns the tensors that the file declares as parameters of the original model. */
export function declaredParameters(graph: GraphProto): Set<string> {
  return new Set([...signatureOf(graph)].flatMap(([name, { kind }]) => (kind === 'PARAMETER' ? [name] : [])));
}

/** Returns a test for the initializers that the original model does not train, such as an attention mask. */
export function isConstantTensor(graph: GraphProto): (name: string) => boolean {
  const signature = signatureOf(graph);
  return (name) => CONSTANT_NAME.test(name) || (signature.get(originalName(name))?.kind ?? 'PARAMETER') !== 'PARAMETER';
}

/** Returns the key of each initializer whose name the exporter has kept, or that can be told from its layer's bias. */
export function stateDictKeys(graph: GraphProto): Map<string, StateDictKey> {
  const signature = signatureOf(graph);
  const isKey = (name: string): boolean =>
    signature.size > 0
      ? signature.get(name)?.isSaved === true
      : !GENERATED_NAME.test(name) && !CONSTANT_NAME.test(name);
  const rankByName = new Map(graph.initializer.map(({ name, dims }) => [name ?? '', dims?.length]));
  const keys = new Map<string, StateDictKey>();
  for (const name of rankByName.keys()) {
    if (isKey(originalName(name))) keys.set(name, { key: originalName(name), isTransposed: false });
  }
  // `nn.Linear` is exported as Add(MatMul(x, unnamed), 'fc.bias'), so the unnamed matrix must be 'fc.weight'.
  const biasAddedTo = new Map<string, string>();
  for (const { opType, input } of graph.node) {
    const bias = input?.find((name) => name.endsWith('.bias') && keys.has(name));
    if (opType === 'Add' && bias !== undefined)
      for (const name of input ?? []) biasAddedTo.set(name, originalName(bias));
  }
  for (const { opType, input, output } of graph.node) {
    const weight = input?.[1] ?? '';
    const key = biasAddedTo.get(output?.[0] ?? '')?.replace(/bias$/, 'weight');
    const isUnnamed = opType === 'MatMul' && rankByName.get(weight) === 2 && !keys.has(weight);
    if (isUnnamed && key !== undefined && !rankByName.has(key)) keys.set(weight, { key, isTransposed: true });
  }
  return keys;
}

/** Returns the keys of the original model's `state_dict` that a strict load needs, as far as the graph records them. */
export function recordedKeys(graph: GraphProto): string[] {
  // `load_state_dict` supplies a missing counter of a batch norm by itself.
  return [...signatureOf(graph)].flatMap(([name, { isSaved }]) =>
    isSaved && !name.endsWith('num_batches_tracked') ? [name] : [],
  );
}
