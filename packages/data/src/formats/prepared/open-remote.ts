import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { openCachedFolder } from '@circlet/storage';
import type { ImageDataset } from '../../core/image-dataset.ts';
import { DataStorageError } from '../../errors.ts';
import { IJB_LIST } from '../faces/ijb-lists.ts';
import { CLASSES, INDEX, MANIFEST, PAIRS } from './manifest.ts';
import { openPrepared, type ShardAccess } from './open-prepared.ts';
import { isIntactRecord } from './record.ts';

/**
 * Opens a prepared set at an `s3://` URL. Its index is downloaded, and each image's record is read by its byte range,
 * through the local cache.
 *
 * @throws DataStorageError, and the errors of `openPrepared`
 */
export async function openRemotePrepared(url: string): Promise<ImageDataset> {
  const fail = (cause: unknown): never => {
    throw new DataStorageError((cause as Error).message, { cause });
  };
  const folder = await openCachedFolder(url, {
    isCopied: (name) => [MANIFEST, INDEX, CLASSES, PAIRS].includes(name) || IJB_LIST.test(name),
    isRanged: (name) => /^[\w-]+\.crec$/.test(name),
  }).catch(fail);
  if (!existsSync(join(folder.path, MANIFEST))) {
    throw new DataStorageError(
      `${url} has no ${MANIFEST}. Only prepared sets are read from S3: make one with circlet prepare, and upload its folder`,
    );
  }
  const sizes = new Map(folder.objects.map(({ name, bytes }) => [name, bytes]));
  const shards: ShardAccess = {
    source: url,
    sizeOf: (file) => sizes.get(file),
    readSync(file, offset, bytes) {
      try {
        return folder.readSync(file, offset, bytes);
      } catch (error) {
        return fail(error);
      }
    },
    locate: (file, offset, bytes) => ({
      ...{ kind: 'prepared', path: `${url}/${file}`, offset, bytes },
      fetch: () => folder.read(file, offset, bytes, isIntactRecord).catch(fail),
    }),
  };
  return openPrepared(folder.path, {}, shards);
}
