// A recipe holds the graph of an ONNX backbone without its weights, so the graph goes wherever the recipe goes: to
// workers, checkpoints, buckets and the model's hash. The weights are stored like those of any other network.
//
// ONNX calls a stored tensor an initializer. A model is held in two forms: `proto` is the file's protobuf messages,
// whose lists have singular names such as `node`, and `graph` is the decoded form, with its nodes in the same order.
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

/** A parsed ONNX file, in which the description of the image input is optional. */
type SourceModel = Omit<OnnxModel, 'images'> & Partial<OnnxModel>;
type Initializer = onnx.TensorProto.$Properties;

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
  model: SourceModel,
  options: OnnxBackboneOptions,
): { readonly output: string; readonly graph: string } {
  const { proto, graph, images } = model;
  const { output, weights } = onnxNetwork(graph, options);
  const needed = new Set<unknown>(nodesFor(graph.nodes, [output]));
  const keptNodes = proto.graph.node.filter((_, index) => needed.has(graph.nodes[index]));
  // `nodesOf` includes subgraphs, such as the branches of an If.
  const usedNames = new Set(nodesOf({ node: keptNodes }).flatMap(({ input }) => input ?? []));

  // A graph may normalize its input, as in (x − mean) / std. Those tensors must not train, so they become constants.
  const pixelScaling = new Set(images?.range?.constants.filter((name) => weights.has(name)));
  const scalesPixels = ({ name }: Initializer): boolean => pixelScaling.has(name ?? '');
  for (const tensor of proto.graph.initializer.filter(scalesPixels)) keptNodes.unshift(constantNode(tensor));
  const otherTensors = proto.graph.initializer.filter((tensor) => !scalesPixels(tensor));
  const initializer = stripWeights(model, otherTensors, weights, usedNames);

  const input = proto.graph.input.filter(
    ({ name }) => usedNames.has(name ?? '') && !graph.initializers.has(name ?? ''),
  );
  const { irVersion = null, opsetImport = [] } = proto;
  const stored = {
    irVersion,
    opsetImport,
    graph: { ...proto.graph, node: keptNodes, initializer, input, output: [{ name: output }] },
  };
  const params = { [constants.BROTLI_PARAM_QUALITY]: 9, [constants.BROTLI_PARAM_LGWIN]: 24 };
  return { output, graph: brotliCompressSync(onnx.ModelProto.encode(stored).finish(), { params }).toString('base64') };
}

function constantNode(tensor: Initializer): onnx.NodeProto.$Properties {
  const attribute = [{ name: 'value', t: tensor, type: onnx.AttributeProto.AttributeType.TENSOR }];
  return { opType: 'Constant', input: [], output: [tensor.name ?? ''], attribute };
}

/**
 * Keeps each initializer whole, keeps only its shape, or drops it. Constants stay whole. The network's parameters and
 * buffers need only their shapes, because checkpoints hold their values.
 */
function stripWeights(
  { proto, graph, hasProjection }: SourceModel,
  tensors: readonly Initializer[],
  weights: OnnxNetwork['weights'],
  usedNames: ReadonlySet<string>,
): Initializer[] {
  const stateDict = stateDictKeys(proto.graph);
  const isUntrained = isConstantTensor(proto.graph);
  return tensors.flatMap((tensor): Initializer[] => {
    const name = tensor.name ?? '';
    const shapeOnly = { name, dims: tensor.dims ?? [], dataType: FLOAT };
    if (weights.has(name)) {
      // A tensor such as an attention mask may look like a weight, but PyTorch neither trains nor saves it.
      const isConstant = isUntrained(name) && !stateDict.has(name);
      const isSmallConstant = isConstant && numElements(shapeOf(tensor)) <= MAX_GRAPH_CONSTANT_VALUES;
      return isSmallConstant && usedNames.has(name) ? [tensor] : [shapeOnly];
    }
    if (usedNames.has(name)) return [tensor]; // This is a constant, such as the target shape of a Reshape.

    // The rest is unused. With several inputs it may be a text encoder such as CLIP's, which would double the size.
    if (graph.inputs.length !== 1) return [];
    // A linear probe or whitening layer that Circlet has appended is no part of the backbone.
    if (hasProjection && name.startsWith(PROBE_PREFIX)) return [];
    // Other weights, such as a classifier's, are kept so that an export passes a strict `load_state_dict`.
    return stateDict.has(name) ? [shapeOnly] : [];
  });
}

/** Builds the network of a stored graph. Its weights are 0 until they are loaded. @throws WeightsFormatError, BackboneError */
export function onnxBackbone(packed: string, options: OnnxBackboneOptions): OnnxBackbone {
  const { proto, graph, shapeOnly } = unpack(packed);
  const network = onnxNetwork(graph, options);
  // The weights after the chosen output are kept only for exports, as frozen parameters.
  const exportOnly = shapeOnly
    .filter(({ name }) => !network.weights.has(name))
    .map(
      (tensor) =>
        ({ ...tensor, role: 'weight', initializer: { kind: 'constant', value: 0 }, trainable: false }) as const,
    );
  // What the original model does not train stays frozen.
  const isUntrained = isConstantTensor(proto.graph);
  const parameters = network.parameters.map((spec) =>
    graph.initializers.has(spec.name) && isUntrained(spec.name) ? { ...spec, trainable: false } : spec,
  );
  return {
    ...network,
    proto,
    parameters: [...parameters, ...exportOnly],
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
