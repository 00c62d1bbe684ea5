import { writeFile } from 'node:fs/promises';
import type { Network } from '@circlet/backbone';
import type { TensorMap } from '@circlet/checkpoint';
import { foldBatchNorms } from './graph/fold-batch-norms.ts';
import { recordNetwork } from './graph/record-network.ts';
import { isOnnxBackbone } from './onnx/stored-backbone.ts';
import { encodeBackbone } from './onnx/write-backbone.ts';
import { type OnnxOptions, writeOnnx } from './onnx/write-onnx.ts';
import { writeGraphModel } from './tfjs/write-graph-model.ts';
import { writeSavedModel } from './tfjs/write-saved-model.ts';
import { writeAtomically } from './write-weights.ts';

/** `onnx` writes a file. `tfjs` (a TensorFlow.js graph model) and `savedmodel` (TensorFlow's) write a folder. */
export type GraphFormat = 'onnx' | 'tfjs' | 'savedmodel';

export interface ExportOptions extends OnnxOptions {
  readonly format: GraphFormat;
  /** Folds batch norms into neighboring layers, for fewer ops. An imported graph that is written as ONNX keeps them. */
  readonly fold: boolean;
}

/**
 * Exports a network with its weights to ONNX, TensorFlow.js or a SavedModel. `fold` folds the batch norms into neighboring
 * layers. `version` and `metadata` are stored in the output.
 *
 * @throws WeightsWriteError
 * @example
 * import { resnet50 } from '@circlet/backbone';
 * const network = resnet50();
 * const { tensors } = await matchWeights(await readWeights('resnet50.pth'), network);
 * await exportNetwork('model.onnx', network, tensors, { format: 'onnx', fold: true, version: '1.0', metadata: {} });
 */
export async function exportNetwork(
  path: string,
  network: Network,
  tensors: TensorMap,
  { format, fold, ...options }: ExportOptions,
): Promise<void> {
  if (format === 'onnx' && isOnnxBackbone(network)) {
    return await writeAtomically(path, (partial) => writeFile(partial, encodeBackbone(network, tensors, options)));
  }
  const recorded = await recordNetwork(network, tensors);
  const graph = fold ? foldBatchNorms(recorded) : recorded;
  await { onnx: writeOnnx, tfjs: writeGraphModel, savedmodel: writeSavedModel }[format](path, graph, options);
}
