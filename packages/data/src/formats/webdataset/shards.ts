import { readdirSync, statSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { relativePath } from '@circlet/common/system';
import { dataFolder, type LinkOptions } from '../../core/data-folder.ts';
import { FormatError, FormatUnsupportedError } from '../../errors.ts';
import { MAX_WEBDATASET_SHARDS } from '../../limits.ts';
import { asDataError } from '../folder.ts';

/**
 * Returns the shard files for a .tar file, a folder of them, or a brace range such as `data-{000000..000146}.tar`.
 * @throws FormatError, FormatUnsupportedError, DataMissingError, OutsideLinkError
 */
export function shardsOf(path: string, options: LinkOptions): string[] {
  const shards = expandPath(path, options);
  const compressed = shards.find((shard) => /\.(tgz|tar\.(gz|bz2|xz|zst))$/i.test(shard));
  if (compressed === undefined) return shards;
  const remedy = 'decompress each shard to a .tar, or unpack class folders into one folder';
  throw new FormatUnsupportedError(compressed, 'a compressed tar archive', remedy);
}

function expandPath(path: string, options: LinkOptions): string[] {
  const range = /^(.*)\{(\d{1,9})\.\.(\d{1,9})\}(.*)$/.exec(path);
  if (range !== null) {
    const [, prefix = '', first = '', last = '', suffix = ''] = range;
    const count = Number(last) - Number(first) + 1;
    if (count < 1 || count > MAX_WEBDATASET_SHARDS) {
      throw new FormatError(path, 'a range of shards', `expected 1 to ${MAX_WEBDATASET_SHARDS} shards, got ${count}`);
    }
    const folder = dataFolder(dirname(prefix + first), options);
    return Array.from({ length: count }, (_, i) => {
      const shard = resolve(`${prefix}${String(Number(first) + i).padStart(first.length, '0')}${suffix}`);
      return folder.pathOf(relativePath(folder.path, shard));
    });
  }
  try {
    if (!statSync(path).isDirectory()) return [resolve(path)];
    const names = readdirSync(path).filter((name) => /\.(tar|tgz|tar\.\w+)$/i.test(name));
    if (names.length === 0)
      throw new FormatError(path, 'a folder of WebDataset shards', 'no file in it ends with .tar');
    return names.sort().map(dataFolder(path, options).pathOf);
  } catch (error) {
    throw asDataError(path, error);
  }
}
