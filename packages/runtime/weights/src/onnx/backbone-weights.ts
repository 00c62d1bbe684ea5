// This file moves the weights of an ONNX backbone between Circlet, ONNX files and PyTorch's `state_dict`. A tensor has
// a `name` in the graph, where it is called an initializer, and a `key` in the `state_dict`.
//
// `network.parameters` and `network.buffers` list all tensors, with Circlet's shapes. `network.weights` has the ONNX
// shapes of those that the backbone computes with. It lacks the probe, a linear layer that Circlet may append, and the
// layers after the chosen output, such as a classifier, which are kept only for exports.
import { PROBE_PREFIX } from '@circlet/backbone';
import type { NamedTensor, TensorMap } from '@circlet/checkpoint';
import {
  decodeTensor,
  type GraphProto,
  hasValues,
  isConstantTensor,
  recordedKeys,
  type StateDictKey,
  stateDictKeys,
} from '@circlet/onnx/format';
import { listOf, WeightsMismatchError } from '../errors.ts';
import { toTorch } from '../layout.ts';
import type { WeightsFile } from '../read-weights.ts';
import { readOnnxModel } from './read-model.ts';
import type { OnnxBackbone } from './stored-backbone.ts';

const PROBE_WEIGHT = `${PROBE_PREFIX}weight`;

/** `toTorch` transposes a matrix, and leaves a vector as it is. */
const transposed = (tensor: NamedTensor): NamedTensor => toTorch(tensor, /* flattened channels */ 0);

/** Returns the network's tensors with the shapes and layouts that they have in ONNX. */
export function toInitializers(network: OnnxBackbone, tensors: TensorMap): Map<string, NamedTensor> {
  return new Map(
    [...network.parameters, ...network.buffers].map(({ name }) => {
      const tensor = tensors.get(name) as NamedTensor;
      if (name === PROBE_WEIGHT) return [name, transposed(tensor)];
      const shape = network.weights.get(name)?.shape ?? tensor.shape;
      return [name, { shape, values: network.toOnnx(name, tensor.values) }];
    }),
  );
}

/** Returns the keys of the graph's tensors, and those of Circlet's added layers, which get a prefix if theirs is taken. */
function keysOf(network: OnnxBackbone): Map<string, StateDictKey> {
  const inGraph = new Set(network.proto.graph.initializer.map(({ name }) => name));
  const added = network.parameters.filter(({ name }) => !inGraph.has(name));
  const keys = stateDictKeys(network.proto.graph);
  const taken = new Set([...keys.values()].map(({ key }) => key));
  for (const { name } of added)
    keys.set(name, { key: taken.has(name) ? `circlet.${name}` : name, isTransposed: false });
  return keys;
}

/** Says why the trained weights cannot be loaded into the original PyTorch model, or returns null if they can. */
export function stateDictProblem(network: OnnxBackbone): string | null {
  const [keys, isConstant] = [keysOf(network), isConstantTensor(network.proto.graph)];
  const unnamed = [...network.weights].flatMap(([name, { isFrozen }]) =>
    keys.has(name) || isFrozen === true || isConstant(name) ? [] : [name],
  );
  if (unnamed.length > 0) {
    return `the exporter has renamed or merged ${unnamed.length} tensors (${listOf(unnamed, 3)})`;
  }
  return hasFoldedNorms(network.proto.graph) ? 'the exporter has folded the batch norms into other layers' : null;
}

/**
 * Tells whether the exporter folded batch norms away. PyTorch records the original model's keys in the graph, so a
 * `running_mean` without an initializer belongs to a norm that was either folded or never called. It was folded if
 * some Conv or Gemm has taken over another op's output name, in place of its own such as `conv2d_3` or `linear`.
 */
function hasFoldedNorms(graph: GraphProto): boolean {
  const present = new Set(graph.initializer.map(({ name }) => name));
  const lacksNorm = recordedKeys(graph).some((key) => key.endsWith('running_mean') && !present.has(key));
  const hasRenamedOutput = ({ opType, output }: GraphProto['node'][number]): boolean =>
    /^(Conv|Gemm)/.test(opType ?? '') && !/^(conv|linear|addmm)/.test(output?.[0] ?? '');
  return lacksNorm && graph.node.some(hasRenamedOutput);
}

/**
 * Returns the tensors under PyTorch's keys and in its layouts. `missing` lists the original model's tensors that the
 * graph never had, and `untrained` those after the chosen output, which keep their pretrained values. `added` lists the
 * keys that the original model lacks.
 */
export function toStateDict(
  network: OnnxBackbone,
  tensors: TensorMap,
): { readonly tensors: TensorMap } & Readonly<Record<'missing' | 'untrained' | 'added', readonly string[]>> {
  const trained = toInitializers(network, tensors);
  const initializers = new Map(network.proto.graph.initializer.map((tensor) => [tensor.name, tensor]));
  const keys = keysOf(network);
  const stateDict = new Map(
    Array.from(keys, ([name, { key, isTransposed }]) => {
      const tensor = trained.get(name) ?? decodeTensor(initializers.get(name) ?? {});
      return [key, isTransposed ? transposed(tensor) : tensor];
    }),
  );
  const isAfterOutput = (name: string): boolean =>
    initializers.has(name) && trained.has(name) && !network.weights.has(name);
  return {
    tensors: stateDict,
    missing: recordedKeys(network.proto.graph).filter((key) => !stateDict.has(key)),
    untrained: [...keys].flatMap(([name, { key }]) => (isAfterOutput(name) ? [key] : [])),
    added: [...keys].flatMap(([name, { key }]) => (initializers.has(name) ? [] : [key])),
  };
}

/**
 * Takes the network's tensors from its ONNX file, or from a `state_dict` of the same model. The layers that Circlet
 * has added may be absent. @throws WeightsMismatchError, WeightsFormatError
 */
export async function fromInitializers(file: WeightsFile, network: OnnxBackbone): Promise<Map<string, NamedTensor>> {
  const onnxModel = file.format === 'ONNX' ? await readOnnxModel(file.path) : null;
  const keys = keysOf(network);
  const find = (name: string): NamedTensor | undefined => {
    if (onnxModel === null) {
      const tensor = file.tensors.get(keys.get(name)?.key ?? name);
      return tensor !== undefined && keys.get(name)?.isTransposed === true ? transposed(tensor) : tensor;
    }
    // The file's probe was fitted to the graph's output, so it is not loaded if the graph is cut at an inner tensor.
    if (name.startsWith(PROBE_PREFIX) && network.output !== onnxModel.graph.outputs[0]) return undefined;
    const tensor = onnxModel.graph.initializers.get(name);
    return tensor && { shape: tensor.shape, values: new Float32Array(tensor.values) };
  };
  // The stored graph has the values of its constants, so the file must supply only the other initializers.
  const required = new Set(network.proto.graph.initializer.flatMap((tensor) => (hasValues(tensor) ? [] : tensor.name)));
  const loaded = new Map<string, NamedTensor>();
  const missing: string[] = [];
  const shapes: string[] = [];
  for (const { name, shape } of [...network.parameters, ...network.buffers]) {
    const found = find(name);
    const expected = network.weights.get(name)?.shape ?? shape;
    if (found === undefined) {
      if (required.has(name)) missing.push(name);
    } else if (found.shape.join() !== expected.join()) {
      shapes.push(`${name} should be [${expected.join(', ')}], it is [${found.shape.join(', ')}]`);
    } else if (name === PROBE_WEIGHT) loaded.set(name, transposed(found));
    else loaded.set(name, { shape, values: network.fromOnnx(name, found.values) });
  }
  if (missing.length + shapes.length === 0) return loaded;
  const differences = { missing, unexpected: [], shapes };
  throw new WeightsMismatchError(file.path, "the recipe's ONNX graph", /* whose names */ 'its', differences);
}
