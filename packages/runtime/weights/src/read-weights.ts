import { type NamedTensor, scanSafetensors, type TensorMap } from '@circlet/checkpoint';
import { isClassWeights, locateModel, readModelTensors } from '@circlet/checkpoint/internal';
import { numElements } from '@circlet/common';
import type { OnnxGraph } from '@circlet/onnx';
import { WeightsFormatError } from './errors.ts';
import { withoutWrappers } from './module-prefixes.ts';
import { readOnnx } from './onnx/read-onnx.ts';
import { readPytorch } from './pytorch/read-pytorch.ts';
import type { CheckpointEntry } from './pytorch/state-dict.ts';
import { openTorchArchive } from './pytorch/torch-archive.ts';
import { openTorchPickles } from './pytorch/torch-pickles.ts';
import { assertWithinLimits, weightCounter } from './weight-limits.ts';
import { openWeights, type WeightsFormat, type WeightsSource } from './weights-source.ts';

/** The tensors of a file as float32, with the file's own names and layouts. */
export interface WeightsFile {
  readonly path: string;
  readonly format: WeightsFormat;
  readonly tensors: TensorMap;
  /** It is empty for a PyTorch file. */
  readonly metadata: Readonly<Record<string, string>>;
  /** The graph of an ONNX file. It is null for other formats. */
  readonly graph: OnnxGraph | null;
  /** For a PyTorch checkpoint, this names the entry that held the tensors, such as `state_dict`, and the others. */
  readonly entry?: CheckpointEntry;
  /** The names of the tensors that `classWeights: false` has kept out of `tensors`. */
  readonly unread?: readonly string[];
}

/**
 * Reads a safetensors, PyTorch or ONNX file, and detects the format from its first bytes. The folder of a Circlet
 * checkpoint gives the weights that were validated, which are the EMA if it has one.
 *
 * @param options.classWeights - With false, the class weights of a Circlet model are not read. They may take gigabytes,
 * and no network uses them. The default is true.
 * @throws WeightsUnreadableError, WeightsFormatError, WeightsUnsupportedError; CheckpointDamagedError for a safetensors file
 * @example
 * const file = await readWeights('resnet50.pth');
 */
export async function readWeights(
  source: WeightsSource,
  { classWeights = true }: { readonly classWeights?: boolean } = {},
): Promise<WeightsFile> {
  const { path, format, isZip, size, shards, fetchBeside } = await openWeights(source);
  if (shards !== null) return { path, format, tensors: await readShards(path, shards), metadata: {}, graph: null };
  if (format === 'PyTorch') {
    const { tensors, entry } = await readPytorch(path, isZip ? openTorchArchive : openTorchPickles);
    return { path, format, tensors, entry, metadata: {}, graph: null };
  }
  if (format === 'ONNX') return { path, format, ...(await readOnnx({ path, size, fetchBeside })) };
  const model = typeof source === 'string' ? locateModel(source) : null;
  const isCheckpointFolder = model !== null && model.source === model.checkpoint;
  const unread = new Set<string>();
  const isWanted = (name: string, isCirclet: boolean = true): boolean => {
    // In another program's file, `head.weight` may be a layer of the network.
    if (classWeights || !isCirclet || !isClassWeights(name)) return true;
    unread.add(name);
    return false;
  };
  const file = await (isCheckpointFolder
    ? readModelTensors(model, (name) => isWanted(name))
    : readSafetensors(path, isWanted));
  return {
    path: isCheckpointFolder ? model.path : path,
    format,
    ...file,
    graph: null,
    ...(unread.size > 0 && { unread: [...unread] }),
  };
}

/** Merges the shards that `save_pretrained` writes for a large model. */
async function readShards(index: string, shards: readonly string[]): Promise<TensorMap> {
  const tensors = new Map<string, NamedTensor>();
  const countAgainstLimits = weightCounter(index, 'sharded model');
  for (const shard of shards) {
    for (const [name, tensor] of (await readWeights(shard)).tensors) {
      if (tensors.has(name)) throw new WeightsFormatError(index, 'sharded model', `two shards hold ${name}`);
      countAgainstLimits(tensor.shape);
      tensors.set(name, tensor);
    }
  }
  return tensors;
}

async function readSafetensors(
  path: string,
  isWanted: (name: string, isCirclet: boolean) => boolean,
): Promise<Pick<WeightsFile, 'tensors' | 'metadata'>> {
  const tensors = new Map<string, NamedTensor>();
  const metadata = await scanSafetensors(
    path,
    async ({ name, shape, pieces }) => {
      const values = new Float32Array(numElements(shape));
      let at = 0;
      for await (const piece of pieces) {
        values.set(piece, at);
        at += piece.length;
      }
      tensors.set(name, { shape, values });
    },
    {
      isWanted: (name, { format }) => isWanted(name, format === 'circlet'),
      inspect: (entries) => assertWithinLimits(path, 'safetensors file', entries),
    },
  );
  // `withoutWrappers` strips name segments such as DDP's `module.` and torch.compile's `_orig_mod.`.
  return { tensors: metadata['format'] === 'circlet' ? tensors : withoutWrappers(tensors), metadata };
}
