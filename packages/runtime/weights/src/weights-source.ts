import { open, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { checkpointFolder, latestCheckpoint, listCheckpoints } from '@circlet/checkpoint';
import { isShardIndex, readShardIndex } from '@circlet/common/shard-index';
import { WeightsFormatError, WeightsUnreadableError, WeightsUnsupportedError } from './errors.ts';
import { MAX_WEIGHTS_BYTES } from './limits.ts';

export type WeightsFormat = 'safetensors' | 'PyTorch' | 'ONNX';

/** Downloads a file from the folder of the weights, such as an ONNX file's external data. */
export type FetchBeside = (name: string) => Promise<unknown>;

/** A file, the index of sharded weights, the folder of a run, of a checkpoint or of a Hugging Face model, or a model on the Hub. */
export type WeightsSource = string | { fetchWeights(): Promise<string>; fetchBeside: FetchBeside };

interface OpenedWeights {
  readonly path: string;
  readonly format: WeightsFormat;
  readonly isZip: boolean;
  readonly size: number;
  /** If `path` is an index, these are the paths of its shards, and the first one gives the format. */
  readonly shards: readonly string[] | null;
  readonly fetchBeside?: FetchBeside;
}

/** Finds or downloads the file, and detects its format from its first bytes. @throws WeightsError, HubError */
export async function openWeights(source: WeightsSource): Promise<OpenedWeights> {
  const isLocal = typeof source === 'string';
  const path = isLocal ? await weightsFileAt(source) : await source.fetchWeights();
  const shards = isShardIndex(path) ? readShardIndex(path).map((name) => join(dirname(path), name)) : null;
  const file = shards?.[0] ?? path;
  const { firstBytes, size } = await beginningOf(file);
  const opened = { path, format: formatOf(file, firstBytes), isZip: isZip(firstBytes), size, shards };
  return isLocal ? opened : { ...opened, fetchBeside: (name) => source.fetchBeside(name) };
}

/** A folder is searched for these files, in order. */
const FILES_IN_FOLDER = [
  'model.safetensors',
  'model.safetensors.index.json',
  'pytorch_model.bin',
  'pytorch_model.bin.index.json',
];

async function weightsFileAt(source: string): Promise<string> {
  const statsOf = (path: string) => stat(path).catch(() => null);
  if ((await statsOf(source))?.isDirectory() !== true) return source;
  for (const name of FILES_IN_FOLDER) {
    if ((await statsOf(join(source, name))) !== null) return join(source, name);
  }
  // An unfinished training run has only its checkpoints.
  const checkpoints = checkpointFolder(source);
  if ((await listCheckpoints(checkpoints)).length > 0)
    return join((await latestCheckpoint(checkpoints)).path, 'model.safetensors');
  throw new WeightsUnreadableError(source, `the folder has none of ${FILES_IN_FOLDER.join(', ')}, and no checkpoint`);
}

/** This many leading bytes identify a file's format. */
const FIRST_BYTES = 32;

async function beginningOf(path: string): Promise<{ readonly firstBytes: Buffer; readonly size: number }> {
  const file = await open(path, 'r').catch((cause: NodeJS.ErrnoException) => {
    throw new WeightsUnreadableError(path, cause.code === 'ENOENT' ? 'it does not exist' : cause.message, { cause });
  });
  try {
    const stats = await file.stat();
    if (!stats.isFile()) throw new WeightsUnreadableError(path, 'it is not a file');
    const bytes = Buffer.alloc(Math.min(FIRST_BYTES, stats.size));
    await file.read(bytes, 0, bytes.length, 0);
    // Only the wanted tensors of a safetensors file are read, and their values are limited.
    if (stats.size > MAX_WEIGHTS_BYTES && !isSafetensors(bytes)) {
      const problem = `expected at most ${MAX_WEIGHTS_BYTES} bytes, it has ${stats.size}`;
      throw new WeightsFormatError(path, 'file of weights', problem);
    }
    return { firstBytes: bytes, size: stats.size };
  } finally {
    await file.close();
  }
}

/** Before version 1.6, `torch.save` began a file with the pickled magic number 0x1950a86a20f9469cfc6c. */
const TORCH_MAGIC_NUMBER = Buffer.from('8a0a6cfc9c46f920', 'hex');

/** Before version 0.1.10, it wrote a tar file that begins with this name. */
const TORCH_TAR = Buffer.from('sys_info\0');

const isZip = (firstBytes: Buffer): boolean => firstBytes.subarray(0, 4).toString('latin1') === 'PK\x03\x04';

function isPytorch(firstBytes: Buffer): boolean {
  return isZip(firstBytes) || (firstBytes[0] === 0x80 /* pickle's PROTO */ && firstBytes.includes(TORCH_MAGIC_NUMBER));
}

/** A safetensors file has its JSON header after an 8-byte length. */
const isSafetensors = (firstBytes: Buffer): boolean => firstBytes[8] === 0x7b /* { */ && !isPytorch(firstBytes);

/** Recognises a weights file's format by its first bytes, and explains common wrong downloads. */
function formatOf(path: string, firstBytes: Buffer): WeightsFormat {
  if (isPytorch(firstBytes)) return 'PyTorch';
  if (isSafetensors(firstBytes)) return 'safetensors';
  // A ModelProto: its first field is the version of the format, a small number.
  if (firstBytes[0] === 0x08 && (firstBytes[1] as number) < 0x20) return 'ONNX';
  if (firstBytes.subarray(0, TORCH_TAR.length).equals(TORCH_TAR)) {
    throw new WeightsUnsupportedError(
      path,
      'is a tar file as PyTorch wrote them before version 0.1.10',
      'load it in PyTorch and save it again: torch.save(torch.load(FILE), OTHER)',
    );
  }
  const text = firstBytes.toString('latin1');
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
