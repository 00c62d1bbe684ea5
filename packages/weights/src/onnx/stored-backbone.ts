// A recipe holds the graph of an ONNX backbone without its weights, so the graph goes wherever the recipe goes: to
// workers, checkpoints, buckets and the model's hash. The weights are stored like those of any other network.
import { brotliCompressSync, brotliDecompressSync, constants } from 'node:zlib';
import { type Network, PROBE_PREFIX } from '@circlet/backbone';
import { type OnnxNetwork, onnxNetwork } from '@circlet/backbone/onnx';
import { MAX_GRAPH_CONSTANT_VALUES, nodesFor } from '@circlet/onnx';
import { numElements } from '@circlet/common';
import {
  decodeModel,
  FLOAT,
  graphOf,
  hasValues,
  isConstantTensor,
  type ModelProto,
  nodesOf,
  onnx,
  shapeOf,
  stateDictKeys,
} from '@circlet/onnx/format';
import { WeightsFormatError } from '../errors.ts';
import { weightCounter } from '../weight-limits.ts';
import type { OnnxModel } from './read-model.ts';

export type OnnxBackboneOptions = Parameters<typeof onnxNetwork>[1];

export interface OnnxBackbone extends OnnxNetwork {
  /** The stored graph. Each of its initializers without values is a parameter or buffer of this network. */
  readonly proto: ModelProto;
}

/** A stored graph may come from an untrusted model, so it unpacks to at most this size. */
const MAX_UNPACKED_BYTES = 2 ** 28;
const RECIPE_KEY = 'model.onnx.graph';

/**
 * Returns the part of a file's graph that computes the chosen output, as the text that a recipe stores.
 * @throws BackboneError if the output does not exist, or the graph cannot run
 */
export function packBackbone(
  { proto, graph, images, hasProjection }: Omit<OnnxModel, 'images'> & Partial<OnnxModel>,
  options: OnnxBackboneOptions,
): { readonly output: string; readonly graph: string } {
  const { output, weights } = onnxNetwork(graph, options);
  const needed = new Set<unknown>(nodesFor(graph.nodes, [output]));
  const node = proto.graph.node.filter((_, index) => needed.has(graph.nodes[index]));
  const usedNames = new Set(nodesOf({ node }).flatMap(({ input }) => input ?? []));
  const [keys, isConstant] = [stateDictKeys(proto.graph), isConstantTensor(proto.graph)];
  // Weights after the output, such as a classifier's, are kept so that an export passes a strict `load_state_dict`.
  // A graph with several inputs drops them, because a text encoder such as CLIP's would double the model's size.
  const isKeptForExport = (name: string): boolean =>
    keys.has(name) && graph.inputs.length === 1 && !(hasProjection && name.startsWith(PROBE_PREFIX));
  // The numbers that scale the pixels must not train, so they become Constant nodes.
  const scaling = new Set(images?.range?.constants.filter((name) => weights.has(name)));
  for (const t of proto.graph.initializer.filter(({ name }) => scaling.has(name ?? ''))) {
    const attribute = [{ name: 'value', t, type: onnx.AttributeProto.AttributeType.TENSOR }];
    node.unshift({ opType: 'Constant', input: [], output: [t.name ?? ''], attribute });
  }
  // A constant is stored with its values, a weight with only its shape, and any other initializer is dropped.
  const initializer = proto.graph.initializer.flatMap((tensor) => {
    const name = tensor.name ?? '';
    if (scaling.has(name)) return [];
    // A small constant stays in the graph, because no `state_dict` has it.
    const isSmallConstant =
      isConstant(name) && !keys.has(name) && numElements(shapeOf(tensor)) <= MAX_GRAPH_CONSTANT_VALUES;
    if (usedNames.has(name) && (!weights.has(name) || isSmallConstant)) return [tensor];
    return weights.has(name) || isKeptForExport(name) ? [{ name, dims: tensor.dims ?? [], dataType: FLOAT }] : [];
  });
  const input = proto.graph.input.filter(
    ({ name }) => usedNames.has(name ?? '') && !graph.initializers.has(name ?? ''),
  );
  const { irVersion = null, opsetImport = [] } = proto;
  const stored = {
    irVersion,
    opsetImport,
    graph: { ...proto.graph, node, initializer, input, output: [{ name: output }] },
  };
  const params = { [constants.BROTLI_PARAM_QUALITY]: 9, [constants.BROTLI_PARAM_LGWIN]: 24 };
  return { output, graph: brotliCompressSync(onnx.ModelProto.encode(stored).finish(), { params }).toString('base64') };
}

/** Builds the network of a stored graph. Its weights are 0 until they are loaded. @throws WeightsFormatError, BackboneError */
export function onnxBackbone(packed: string, options: OnnxBackboneOptions): OnnxBackbone {
  const { proto, graph, shapeOnly } = unpack(packed);
  const network = onnxNetwork(graph, options);
  // The weights after the chosen output are kept only for exports, as frozen parameters.
  const cutOff = shapeOnly
    .filter(({ name }) => !network.weights.has(name))
    .map(
      (tensor) =>
        ({ ...tensor, role: 'weight', initializer: { kind: 'constant', value: 0 }, trainable: false }) as const,
    );
  const isConstant = isConstantTensor(proto.graph);
  const parameters = network.parameters.map((spec) =>
    graph.initializers.has(spec.name) && isConstant(spec.name) ? { ...spec, trainable: false } : spec,
  );
  return {
    ...network,
    proto,
    parameters: [...parameters, ...cutOff],
    fromOnnx: (name, values) => (network.weights.has(name) ? network.fromOnnx(name, values) : values),
    toOnnx: (name, values) => (network.weights.has(name) ? network.toOnnx(name, values) : values),
  };
}

/** A network with a linear probe or whitening has the fields of its backbone too. */
export function isOnnxBackbone(network: Network): network is OnnxBackbone {
  return 'proto' in network;
}

function unpack(packed: string) {
  try {
    const bytes = brotliDecompressSync(Buffer.from(packed, 'base64'), { maxOutputLength: MAX_UNPACKED_BYTES });
    const proto = decodeModel(bytes);
    const shapeOnly = proto.graph.initializer
      .filter((tensor) => !hasValues(tensor))
      .map((tensor) => ({ name: tensor.name ?? '', shape: shapeOf(tensor) }));
    const countTowardsLimit = weightCounter(RECIPE_KEY, 'graph');
    for (const { shape } of shapeOnly) countTowardsLimit(shape);
    return { proto, shapeOnly, graph: graphOf(proto, new Set(shapeOnly.map(({ name }) => name))) };
  } catch (cause) {
    if (cause instanceof WeightsFormatError) throw cause;
    throw new WeightsFormatError(RECIPE_KEY, 'graph', 'it is damaged in the recipe', { cause });
  }
}
