import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { tensorflow } from '../../generated/saved_model.js';
import { WeightsWriteError } from '../errors.ts';
import type { Computed } from '../graph/graph.ts';
import { MAX_PROTOBUF_BYTES } from '../limits.ts';
import type { OnnxOptions } from '../onnx/write-onnx.ts';
import { writeAtomically } from '../write-weights.ts';
import { signatureOf, type TensorflowGraph, tensorflowNodes } from './tensorflow-nodes.ts';

/** This is the GraphDef version of TensorFlow 1.15, which has all the ops used here. Later versions read it. */
const PRODUCER = 134;

/** This much room is left for the graph itself: a few hundred bytes for each of a few thousand nodes. */
const MAX_STRUCTURE_BYTES = 2 ** 22;

/**
 * Writes a network as a TensorFlow SavedModel folder. Its signature `serving_default` (tag `serve`) maps `images`
 * [N, H, W, C], normalised as in training, to `embeddings` [N, D]. Weights are graph constants, so there are no
 * variables to restore, and the file is limited to 2 GiB. `assets.extra/circlet.json` has the metadata.
 * @param output - The last node of the traced network, from which all others are reached.
 * @throws WeightsWriteError
 */
export async function writeSavedModel(folder: string, output: Computed, { metadata }: OnnxOptions): Promise<void> {
  const graph = tensorflowNodes(output, 'tensorflow');
  const numBytes = graph.constants.reduce((sum, { values }) => sum + values.byteLength, 0);
  if (numBytes > MAX_PROTOBUF_BYTES - MAX_STRUCTURE_BYTES) {
    throw new WeightsWriteError(folder, `expected at most ${MAX_PROTOBUF_BYTES} bytes, weights alone have ${numBytes}`);
  }
  const bytes = encodeSavedModel(output, graph);
  try {
    await mkdir(join(folder, 'assets.extra'), { recursive: true });
    await writeFile(join(folder, 'assets.extra/circlet.json'), `${JSON.stringify(metadata, null, 2)}\n`);
  } catch (cause) {
    throw new WeightsWriteError(folder, (cause as Error).message, { cause });
  }
  await writeAtomically(join(folder, 'saved_model.pb'), async (partial) => await writeFile(partial, bytes));
}

function encodeSavedModel(output: Computed, { nodes, constants }: TensorflowGraph): Uint8Array {
  const values = new Map(constants.map((constant) => [constant.name, constant.values]));
  const model = tensorflow.SavedModel.fromObject({
    savedModelSchemaVersion: 1,
    metaGraphs: [
      {
        metaInfoDef: { tags: ['serve'] },
        graphDef: { node: nodes, versions: { producer: PRODUCER } },
        signatureDef: { serving_default: { ...signatureOf(output), methodName: 'tensorflow/serving/predict' } },
      },
    ],
  });
  // The `Const` nodes have only types and shapes, because tfjs stores values apart. A SavedModel needs them inline.
  for (const { name, attr } of model.metaGraphs[0]?.graphDef?.node ?? []) {
    const tensor = attr?.['value']?.tensor;
    const content = values.get(name ?? '');
    if (tensor == null || content === undefined) continue;
    tensor.tensorContent = new Uint8Array(content.buffer, content.byteOffset, content.byteLength);
  }
  return tensorflow.SavedModel.encode(model).finish();
}
