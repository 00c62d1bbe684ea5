import { writeFile } from 'node:fs/promises';
import { FLOAT, onnx } from '@circlet/onnx/format';
import { type Computed, type GraphValue, inOrder } from '../graph/graph.ts';
import { writeAtomically } from '../write-weights.ts';
import { onnxNodes } from './onnx-nodes.ts';

/** ONNX Runtime reads this opset since version 1.6, and no op needs a newer one. */
const OPSET = 13;
const IR_VERSION = 7;

export interface OnnxOptions {
  readonly version: string;
  /** The metadata to store in the file, such as the image normalization and the recipe. */
  readonly metadata: Readonly<Record<string, string>>;
}

/**
 * Writes a traced network, given as its graph's `output` node, as ONNX. It maps normalized `images` [N, C, H, W] to
 * `embeddings` [N, D] for any N. The weights have PyTorch's layouts and are stored in the file, of at most 2 GiB.
 *
 * @throws WeightsWriteError
 */
export async function writeOnnx(path: string, output: Computed, options: OnnxOptions): Promise<void> {
  await writeAtomically(path, async (partial) => await writeFile(partial, encodeOnnx(output, options)));
}

export function encodeOnnx(output: Computed, { version, metadata }: OnnxOptions): Uint8Array {
  const graph = onnxGraph(output);
  return onnx.ModelProto.encode({
    irVersion: IR_VERSION,
    producerName: 'circlet',
    producerVersion: version,
    graph,
    opsetImport: [{ domain: '', version: OPSET }],
    metadataProps: Object.entries(metadata).map(([key, value]) => ({ key, value })),
  }).finish();
}

function onnxGraph(output: Computed): onnx.GraphProto.$Properties {
  const images = inOrder(output).find(({ kind }) => kind === 'input') as GraphValue;
  const [, height = 0, width = 0, channels = 0] = images.shape;
  return {
    ...onnxNodes(output),
    name: 'circlet',
    input: [valueInfo('images', [channels, height, width])],
    output: [valueInfo('embeddings', output.shape.slice(1))],
  };
}

function valueInfo(name: string, sides: readonly number[]): onnx.ValueInfoProto.$Properties {
  const dim = [{ dimParam: 'N' }, ...sides.map((dimValue) => ({ dimValue }))];
  return { name, type: { tensorType: { elemType: FLOAT, shape: { dim } } } };
}
