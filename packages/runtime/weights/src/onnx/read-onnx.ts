import { readFile } from 'node:fs/promises';
import type { TensorMap } from '@circlet/checkpoint';
import { CircletError } from '@circlet/common';
import { isInstance } from '@circlet/common/internal/realms';
import type { OnnxGraph } from '@circlet/onnx';
import {
  decodeModel,
  decodeTensor,
  externalBytes,
  graphOf,
  type GraphProto,
  type ModelProto,
  shapeOf,
  tensorsOf,
} from '@circlet/onnx/format';
import { WeightsFormatError, WeightsUnsupportedError } from '../errors.ts';
import { MAX_PROTOBUF_BYTES } from '../limits.ts';
import { weightCounter } from '../weight-limits.ts';
import type { FetchBeside } from '../weights-source.ts';

const ONNX_FORMAT = 'ONNX file';
/** A tensor's `dataLocation` says whether its values are in the ONNX file or in a file beside it. */
const [INLINE, EXTERNAL] = [0, 1];

interface OnnxFile {
  readonly path: string;
  readonly size: number;
  readonly fetchBeside: FetchBeside | undefined;
}

type Metadata = Readonly<Record<string, string>>;

/**
 * Decodes an untrusted ONNX file with its external data, and returns what `convert` makes of it.
 *
 * @param prepare - Edits the graph before its tensors are counted against the limits.
 * @throws WeightsFormatError
 */
export async function readOnnxFile<Result>(
  { path, size, fetchBeside }: OnnxFile,
  prepare: ((graph: GraphProto) => void) | null,
  convert: (proto: ModelProto, found: { dataFiles: ReadonlySet<string>; metadata: Metadata }) => Result,
): Promise<Result> {
  if (size > MAX_PROTOBUF_BYTES) {
    throw new WeightsFormatError(path, ONNX_FORMAT, `expected at most ${MAX_PROTOBUF_BYTES} bytes, it has ${size}`);
  }
  try {
    const proto = decodeModel(await readFile(path));
    prepare?.(proto.graph);
    const [countAgainstLimits, initializers] = [weightCounter(path, ONNX_FORMAT), new Set(proto.graph.initializer)];
    const dataFiles = new Set<string>();
    for (const tensor of tensorsOf(proto.graph)) {
      if (tensor.dataLocation === EXTERNAL || initializers.has(tensor)) countAgainstLimits(shapeOf(tensor));
      if (tensor.dataLocation !== EXTERNAL) continue;
      const { bytes, dataPath } = await externalBytes(path, tensor, fetchBeside);
      dataFiles.add(dataPath);
      Object.assign(tensor, { rawData: bytes, dataLocation: INLINE, externalData: [] });
    }
    const metadata = Object.fromEntries((proto.metadataProps ?? []).map(({ key, value }) => [key ?? '', value ?? '']));
    return convert(proto, { dataFiles, metadata });
  } catch (cause) {
    if (cause instanceof CircletError) throw cause;
    // protobufjs throws a RangeError when a field is longer than the rest of the file.
    const problem = isInstance(cause, RangeError) ? 'it is cut off or damaged' : (cause as Error).message;
    throw new WeightsFormatError(path, ONNX_FORMAT, problem, { cause });
  }
}

/**
 * Reads the initializers, the metadata and the graph of an ONNX file. The graph identifies the tensors if the exporter
 * dropped their names. `graph` is null for a file that declares no outputs and so only stores tensors.
 * @throws WeightsFormatError, WeightsUnsupportedError
 */
export function readOnnx(file: OnnxFile): Promise<{ tensors: TensorMap; metadata: Metadata; graph: OnnxGraph | null }> {
  return readOnnxFile(file, null, (proto, { metadata }) => {
    const tensors = new Map(proto.graph.initializer.map((tensor) => [tensor.name ?? '', decodeTensor(tensor)]));
    if (tensors.size === 0) {
      throw new WeightsUnsupportedError(file.path, 'is an ONNX file without weights', 'export it with its weights');
    }
    const graph = graphOf(proto, new Set(tensors.keys()));
    return { tensors, metadata, graph: graph.outputs.length === 0 ? null : graph };
  });
}
