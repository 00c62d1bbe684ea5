import { open, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { type NamedTensor, scanSafetensors, type TensorMap } from '@circlet/checkpoint';
import { numElements } from '@circlet/common';
import { WeightsFormatError, WeightsUnreadableError, WeightsUnsupportedError } from './errors.ts';
import { MAX_WEIGHTS_BYTES } from './limits.ts';
import { withoutWrappers } from './module-prefixes.ts';
import type { OnnxGraph } from './onnx/onnx-graph.ts';
import { readOnnx } from './onnx/read-onnx.ts';
import { readPytorch } from './pytorch/read-pytorch.ts';
import type { CheckpointEntry } from './pytorch/state-dict.ts';
import { openTorchArchive } from './pytorch/torch-archive.ts';
import { openTorchPickles } from './pytorch/torch-pickles.ts';
import { assertWithinLimits } from './weight-limits.ts';

export type WeightsFormat = 'safetensors' | 'PyTorch' | 'ONNX';

/** The tensors of a file as float32, with the file's own names and layouts. */
export interface WeightsFile {
  readonly path: string;
  readonly format: WeightsFormat;
  readonly tensors: TensorMap;
  /** It is empty for a PyTorch file. */
  readonly metadata: Readonly<Record<string, string>>;
  /** The graph of an ONNX file. It is null for other formats, and for graphs above `MAX_ONNX_GRAPH_BYTES`. */
  readonly graph: OnnxGraph | null;
  /** For a PyTorch checkpoint, this names the entry that held the tensors, such as `state_dict`, and the others. */
  readonly entry?: CheckpointEntry;
}

/**
 * Reads a safetensors, PyTorch or ONNX file, and detects the format from its first bytes.
 *
 * @param source - A file, or the folder of a run, of a checkpoint or of a Hugging Face model.
 * @throws WeightsUnreadableError, WeightsFormatError, WeightsUnsupportedError; CheckpointDamagedError for a safetensors file
 * @example
 * const file = await readWeights('resnet50.pth');
 */
export async function readWeights(source: string): Promise<WeightsFile> {
  const path = await weightsFileAt(source);
  const { first, size } = await beginningOf(path);
  const format = formatOf(path, first);
  if (format === 'PyTorch') {
    const { tensors, entry } = await readPytorch(path, isZip(first) ? openTorchArchive : openTorchPickles);
    return { path, format, tensors, entry, metadata: {}, graph: null };
  }
  if (format === 'ONNX') return { path, format, ...(await readOnnx(path, size)) };
  return { path, format, ...(await readSafetensors(path)), graph: null };
}

/** A folder is searched for these files, in order. An unfinished training run has only its checkpoints. */
const FILES_IN_FOLDER = ['model.safetensors', 'checkpoints/latest/model.safetensors', 'pytorch_model.bin'];

async function weightsFileAt(source: string): Promise<string> {
  const statsOf = (path: string) => stat(path).catch(() => null);
  if ((await statsOf(source))?.isDirectory() !== true) return source;
  for (const name of FILES_IN_FOLDER) {
    if ((await statsOf(join(source, name))) !== null) return join(source, name);
  }
  throw new WeightsUnreadableError(source, `the folder has none of ${FILES_IN_FOLDER.join(', ')}`);
}

async function readSafetensors(path: string): Promise<Pick<WeightsFile, 'tensors' | 'metadata'>> {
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
    { inspect: (entries) => assertWithinLimits(path, 'safetensors file', entries) },
  );
  return { tensors: metadata['format'] === 'circlet' ? tensors : withoutWrappers(tensors), metadata };
}

/** This many leading bytes identify a file's format. */
const FIRST_BYTES = 32;

async function beginningOf(path: string): Promise<{ readonly first: Buffer; readonly size: number }> {
  const file = await open(path, 'r').catch((cause: NodeJS.ErrnoException) => {
    throw new WeightsUnreadableError(path, cause.code === 'ENOENT' ? 'it does not exist' : cause.message, { cause });
  });
  try {
    const stats = await file.stat();
    if (!stats.isFile()) throw new WeightsUnreadableError(path, 'it is not a file');
    if (stats.size > MAX_WEIGHTS_BYTES) {
      const problem = `expected at most ${MAX_WEIGHTS_BYTES} bytes, it has ${stats.size}`;
      throw new WeightsFormatError(path, 'file of weights', problem);
    }
    const bytes = Buffer.alloc(Math.min(FIRST_BYTES, stats.size));
    await file.read(bytes, 0, bytes.length, 0);
    return { first: bytes, size: stats.size };
  } finally {
    await file.close();
  }
}

/** Before version 1.6, `torch.save` began a file with the pickled magic number 0x1950a86a20f9469cfc6c. */
const TORCH_PICKLES = Buffer.from('8a0a6cfc9c46f920', 'hex');

/** Before version 0.1.10, it wrote a tar file that begins with this name. */
const TORCH_TAR = Buffer.from('sys_info\0');

const isZip = (first: Buffer): boolean => first.subarray(0, 4).toString('latin1') === 'PK\x03\x04';

function formatOf(path: string, first: Buffer): WeightsFormat {
  if (isZip(first) || (first[0] === 0x80 && first.includes(TORCH_PICKLES))) return 'PyTorch';
  if (first[8] === 0x7b /* { */) return 'safetensors';
  // A ModelProto: its first field is the version of the format, a small number.
  if (first[0] === 0x08 && (first[1] as number) < 0x20) return 'ONNX';
  if (first.subarray(0, TORCH_TAR.length).equals(TORCH_TAR)) {
    throw new WeightsUnsupportedError(
      path,
      'is a tar file as PyTorch wrote them before version 0.1.10',
      'load it in PyTorch and save it again: torch.save(torch.load(FILE), OTHER)',
    );
  }
  const text = first.toString('latin1');
  if (text.startsWith('version https://git-lfs')) {
    throw new WeightsUnsupportedError(
      path,
      'is a Git LFS pointer, not the weights',
      'run git lfs pull in its repository',
    );
  }
  if (/^\s*<(!doctype|html)/i.test(text)) {
    throw new WeightsUnsupportedError(path, 'is a web page, not the weights', 'download the file again with a browser');
  }
  throw new WeightsUnsupportedError(
    path,
    'is not in a known weights format',
    'use a safetensors file, an ONNX file or a file from torch.save',
  );
}
