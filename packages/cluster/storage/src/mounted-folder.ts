import { copyFile, readdir, readFile, rmdir, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { messageOf, replaceFile } from '@circlet/common';
import { copyToBucket, isPassingFault, writeToBucket } from '@circlet/common/internal';
import { mkdir, rm, writeRemedy } from '@circlet/common/internal/files';
import { StorageRefusedError, StorageUnavailableError } from './errors.ts';
import { s3Folder, type S3Folder, type S3Object } from './s3-folder.ts';
import { isS3Url } from './s3-url.ts';

/** Opens the bucket of a run, which is an `s3://` URL or the path of a mounted one. The other arguments concern S3. */
export function runBucket(...[place, ...options]: Parameters<typeof s3Folder>): S3Folder {
  return isS3Url(place) ? s3Folder(place, ...options) : mountedFolder(place);
}

/** The files below a folder of a mounted bucket, without hidden ones. The folder's lock fences each change. */
function mountedFolder(root: string): S3Folder {
  const attempt = <T>(action: string, name: string, operation: (path: string) => Promise<T>): Promise<T> =>
    operation(join(root, name)).catch((cause: unknown) => {
      const Failure = isPassingFault(cause) ? StorageUnavailableError : StorageRefusedError;
      const remedy = writeRemedy(cause).replace(/^./, (letter) => letter.toUpperCase());
      throw new Failure(`${action} ${join(root, name)}`, messageOf(cause), { cause }, remedy);
    });
  const list = async (folder: string, prefix: string): Promise<S3Object[]> => {
    const objects: S3Object[] = [];
    for (const entry of await readdir(join(root, folder))) {
      const name = folder + entry;
      if (entry.startsWith('.') || !(name.startsWith(prefix) || prefix.startsWith(`${name}/`))) continue;
      const stats = await stat(join(root, name));
      if (stats.isDirectory()) objects.push(...(await list(`${name}/`, prefix)));
      else objects.push({ name, bytes: stats.size, etag: String(stats.mtimeMs) });
    }
    return objects;
  };
  return {
    url: root,
    list: (prefix = '') => attempt('list', '', () => list('', prefix)),
    read: (name) => attempt('read', name, (path) => readFile(path)),
    download: (name, to) =>
      attempt('download', name, async (path) => {
        await mkdir(dirname(to), { recursive: true });
        await replaceFile(to, (partial) => copyFile(path, partial));
      }),
    upload: (from, name) =>
      attempt('write', name, async (path) => {
        await mkdir(dirname(path), { recursive: true });
        await copyToBucket(from, path);
      }),
    write: (name, content) =>
      attempt('write', name, async (path) => {
        if (name.includes('/')) await mkdir(dirname(path), { recursive: true });
        await writeToBucket(path, () => content);
      }),
    remove: (name) =>
      attempt('delete', name, async (path) => {
        await rm(path, { force: true });
        // Commands read the mount as a folder, and would take an empty step-N for a checkpoint.
        if (name.includes('/')) await rmdir(dirname(path)).catch(() => undefined);
      }),
  };
}
