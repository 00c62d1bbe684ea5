import { PROBE_PREFIX } from '@circlet/backbone';
import type { OnnxNode, OnnxTensor } from '@circlet/onnx';
import type { TensorMap } from '@circlet/checkpoint';
import {
  decodeModel,
  FLOAT,
  floatTensor,
  int64Tensor,
  integer,
  integers,
  nodesOf,
  onnx,
  RENAMED,
  renameTensor,
} from '@circlet/onnx/format';
import { toInitializers } from './backbone-weights.ts';
import type { OnnxBackbone } from './stored-backbone.ts';
import type { OnnxOptions } from './write-onnx.ts';

type NodeProto = onnx.NodeProto.$Properties;

/** From this opset on, ReduceSum takes its axes as an input. */
const AXES_INPUT_OPSET = 13;
/** Earlier versions of the format list every initializer as an input too. */
const MIN_IR_VERSION = 4;

/** Encodes an imported graph with its trained weights and the layers after it, from `images` to `embeddings`. */
export function encodeBackbone(
  network: OnnxBackbone,
  tensors: TensorMap,
  { version, metadata }: OnnxOptions,
): Uint8Array {
  // Encoding and decoding makes a deep copy, so that `network.proto` is not changed.
  const model = decodeModel(onnx.ModelProto.encode(network.proto).finish());
  const { graph } = model;
  const trained = toInitializers(network, tensors);
  graph.initializer = [
    ...graph.initializer.filter(({ name }) => !trained.has(name ?? '')),
    ...Array.from(trained, ([name, { shape, values }]) => floatTensor(name, shape, values)),
  ];
  graph.node.push(...network.head.map(nodeProto));
  let output = network.embedding;
  if (network.projection !== undefined) {
    const hasAxesInput = (model.opsetImport ?? []).some(
      ({ domain, version }) => !domain && Number(version) >= AXES_INPUT_OPSET,
    );
    const scalar = (name: string, value: number) => floatTensor(PROBE_PREFIX + name, [], Float32Array.of(value));
    graph.initializer.push(scalar('epsilon', 1e-12), scalar('exponent', -0.5), int64Tensor(`${PROBE_PREFIX}axes`, [1]));
    graph.node.push(...projectionNodes(output, hasAxesInput));
    output = `${PROBE_PREFIX}output`;
  }
  const usedNames = new Set(nodesOf(graph).flatMap(({ input }) => input ?? []));
  graph.initializer = graph.initializer.filter(({ name }) => usedNames.has(name ?? ''));

  // The import prefixed the names that clash with Circlet's own. Each gets its original name back if that is free.
  for (const name of [...trained.keys()].filter((each) => each.startsWith(RENAMED))) {
    if (!usedNames.has(name.slice(RENAMED.length))) renameTensor(graph, name, name.slice(RENAMED.length));
  }

  // The rest declares the graph's input, in its original layout, and its output, and gives both their standard names.
  const [height, width, channels] = network.inputShape;
  const [batch = {}, ...sides] = graph.input[0]?.type?.tensorType?.shape?.dim ?? [];
  const isChannelsLast = Number(sides[0]?.dimValue) !== channels && Number(sides[2]?.dimValue) === channels;
  const batchedValueInfo = (name: string, sizes: readonly number[]): onnx.ValueInfoProto.$Properties => {
    const dim = [Number(batch.dimValue) > 0 ? batch : { dimParam: 'N' }, ...sizes.map((dimValue) => ({ dimValue }))];
    return { name, type: { tensorType: { elemType: FLOAT, shape: { dim } } } };
  };
  graph.input = [
    batchedValueInfo(
      graph.input[0]?.name ?? '',
      isChannelsLast ? [height, width, channels] : [channels, height, width],
    ),
  ];
  graph.output = [batchedValueInfo(output, [network.embeddingDimension])];
  for (const [{ name }, wanted] of [
    [graph.input[0], 'images'],
    [graph.output[0], 'embeddings'],
  ] as [{ name: string }, string][]) {
    if (name === wanted) continue;
    // Any other tensor that has the wanted name is renamed first.
    renameTensor(graph, wanted, `${wanted}_${graph.node.length}`);
    renameTensor(graph, name, wanted);
  }
  return onnx.ModelProto.encode({
    ...model,
    irVersion: Math.max(MIN_IR_VERSION, Number(model.irVersion)),
    producerName: 'circlet',
    producerVersion: version,
    metadataProps: Object.entries(metadata).map(([key, value]) => ({ key, value })),
  }).finish();
}

/** Converts a node of the pooling or the embedding layer, whose attributes and constants are integers. */
function nodeProto({ opType, name, inputs, outputs, attributes }: OnnxNode): NodeProto {
  const attribute = Object.entries(attributes as Record<string, number | number[] | OnnxTensor>).map(([key, value]) => {
    if (typeof value === 'number') return integer(key, value);
    if (Array.isArray(value)) return integers(key, value);
    const t = { ...int64Tensor('', [...value.values]), dims: [...value.shape] };
    return { name: key, t, type: onnx.AttributeProto.AttributeType.TENSOR };
  });
  return { opType, name, input: [...inputs], output: [...outputs], attribute };
}

/** Computes `n + n·Wᵀ + b` from the normalized features n, in the form that `readOnnxModel` recognizes. */
function projectionNodes(features: string, hasAxesInput: boolean): NodeProto[] {
  // All names get the prefix, except for this placeholder of the features.
  const featuresMarker = '';
  const node = (
    name: string,
    opType: string,
    inputs: readonly string[],
    ...attribute: onnx.AttributeProto.$Properties[]
  ) => ({
    opType,
    name: PROBE_PREFIX + name,
    input: inputs.map((input) => (input === featuresMarker ? features : PROBE_PREFIX + input)),
    output: [PROBE_PREFIX + name],
    attribute,
  });
  return [
    node('squares', 'Mul', [featuresMarker, featuresMarker]),
    hasAxesInput
      ? node('sum', 'ReduceSum', ['squares', 'axes'])
      : node('sum', 'ReduceSum', ['squares'], integers('axes', [1])),
    node('clamped', 'Max', ['sum', 'epsilon']),
    node('scale', 'Pow', ['clamped', 'exponent']),
    node('normalized', 'Mul', [featuresMarker, 'scale']),
    node('linear', 'Gemm', ['normalized', 'weight', 'bias'], integer('transB', 1)),
    node('output', 'Add', ['normalized', 'linear']),
  ];
}
