import { PROBE_PREFIX } from '@circlet/backbone';
import { imagePart, inputRange, type InputRange, type OnnxGraph } from '@circlet/onnx';
import {
  graphOf,
  type GraphProto,
  type ModelProto,
  RENAMED,
  renameTensor,
  separateWeights,
  toFloat32,
} from '@circlet/onnx/format';
import { WeightsUnsupportedError } from '../errors.ts';
import { openWeights, type WeightsSource } from '../weights-source.ts';
import { readOnnxFile } from './read-onnx.ts';

/** An ONNX file whose graph can run and train. */
export interface OnnxModel {
  readonly path: string;
  /** The files that hold its external data. */
  readonly dataFiles: ReadonlySet<string>;
  readonly metadata: Readonly<Record<string, string>>;
  readonly proto: ModelProto;
  readonly graph: OnnxGraph;
  /** The input that takes the images, and the range of pixels that the graph shows it to take. */
  readonly images: { readonly shape: readonly (number | null)[]; readonly range: InputRange | null };
  /** Whether Circlet wrote the file with a linear probe or whitening. The graph's output then lies before that layer. */
  readonly hasProjection: boolean;
}

/** Circlet gives these names to the class weights and to a new embedding layer. */
const OWN_NAMES = ['head.weight', 'embedding.weight', 'embedding.bias'];
const PROJECTION_NAMES = [`${PROBE_PREFIX}weight`, `${PROBE_PREFIX}bias`];

/**
 * Reads an untrusted ONNX file with its external data. The graph computes in float32, and each of the original
 * network's tensors is an initializer of its own.
 *
 * @throws WeightsUnreadableError, WeightsFormatError, WeightsUnsupportedError
 */
export async function readOnnxModel(source: WeightsSource): Promise<OnnxModel> {
  const { path, format, size, fetchBeside } = await openWeights(source);
  if (format !== 'ONNX') throw new WeightsUnsupportedError(path, `is a ${format} file`, 'give it the right extension');
  return await readOnnxFile({ path, size, fetchBeside }, separateWeights, (proto, { dataFiles, metadata }) => {
    const { graph } = proto;
    toFloat32(graph);
    const hasProjection = proto.producerName === 'circlet' && removeProjection(graph);
    // A projection that Circlet wrote keeps its names.
    renameCollisions(graph, hasProjection ? OWN_NAMES : [...OWN_NAMES, ...PROJECTION_NAMES]);
    const decoded = graphOf(proto);
    const imageGraph = imagePart(decoded);
    const images = { shape: imageGraph.inputs[0]?.shape ?? [], range: inputRange(imageGraph) };
    return { path, dataFiles, metadata, proto, graph: decoded, images, hasProjection };
  });
}

/** Renames the initializers that have a reserved name: `head.weight` becomes `onnx.head.weight`. */
function renameCollisions(graph: GraphProto, reserved: readonly string[]): void {
  const taken = new Set(graph.initializer.map(({ name }) => name));
  for (const name of reserved) {
    let free = name;
    while (taken.has(free)) free = RENAMED + free;
    if (free !== name) renameTensor(graph, name, free);
  }
}

/**
 * Circlet's own graphs may end in features → Mul by 1 / length → projection (a linear probe or whitening). This makes
 * the features the output, and keeps the projection's initializers. It returns whether there was a projection.
 */
function removeProjection(graph: GraphProto): boolean {
  const normalized = graph.node.find(({ input }) => input?.[1] === `${PROBE_PREFIX}weight`)?.input?.[0] ?? '';
  const at = graph.node.findIndex(({ opType, output }) => opType === 'Mul' && output?.[0] === normalized);
  const features = graph.node[at]?.input?.[0];
  if (features === undefined) return false;
  graph.node = graph.node.slice(0, at);
  renameTensor(graph, features, graph.output[0]?.name ?? '');
  return true;
}
