import { rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import type { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { rename } from '@circlet/common/system';
import { partialOf } from '@circlet/common/internal';
import { makeFolder } from '@circlet/common/internal/folders';
import type { PrefixLock } from './prefix-lock.ts';
import { s3Client, type S3Request } from './s3-client.ts';
import { downloadTo, uploadFrom } from './s3-transfer.ts';
import { isPlainName, parseS3Url } from './s3-url.ts';

export interface S3Object {
  /** The key without the folder's prefix, such as `checkpoints/latest`. */
  readonly name: string;
  readonly bytes: number;
  readonly etag: string;
}

export interface ByteRange {
  readonly offset: number;
  readonly bytes: number;
  /** The read fails if the object no longer has this ETag. */
  readonly etag: string;
}

/** The objects under one prefix. Every method retries through a short outage, and rejects with a `StorageError`. */
export interface S3Folder {
  /** The URL is like `s3://bucket/runs/first`. */
  readonly url: string;
  /** Lists the objects whose names begin with `prefix`, over all pages. Names that are no safe relative paths are left out. */
  list(prefix?: string): Promise<S3Object[]>;
  /** Reads a small object, or a range of a large one, into memory. */
  read(name: string, range?: ByteRange): Promise<Buffer>;
  /** Streams an object into a file, which appears atomically. */
  download(name: string, path: string): Promise<void>;
  /** Streams a file into an object, in parts if it is large. Bytes that are appended meanwhile are left out. */
  upload(path: string, name: string): Promise<void>;
  /** Writes a small object from memory. */
  write(name: string, content: string | Uint8Array): Promise<void>;
  remove(name: string): Promise<void>;
}

/**
 * @param signal - Ends all retries, and cancels the requests of `list`, `read` and `write`.
 * @param lock - Is confirmed before each change, so that a job stops writing once another holds it.
 * @throws StorageUsageError
 */
export function s3Folder(text: string, signal?: AbortSignal, lock?: Pick<PrefixLock, 'confirm'>): S3Folder {
  const { bucket: Bucket, key, url } = parseS3Url(text);
  const root = key === '' ? '' : `${key}/`;
  const withRetries = s3Client(lock && (() => lock.confirm()));
  const request: S3Request = (action, operation) => withRetries(action, operation, signal);
  const cancel = signal === undefined ? {} : { abortSignal: signal };
  return {
    url,
    async list(prefix = '') {
      const objects: S3Object[] = [];
      let token: string | undefined;
      do {
        const page = await request(`list ${url}`, ({ client, commands }) =>
          client.send(
            new commands.ListObjectsV2Command({ Bucket, Prefix: root + prefix, ContinuationToken: token }),
            cancel,
          ),
        );
        for (const { Key = '', Size = 0, ETag = '' } of page.Contents ?? []) {
          const name = Key.slice(root.length);
          if (name.split('/').every(isPlainName)) objects.push({ name, bytes: Size, etag: ETag });
        }
        token = page.IsTruncated === true ? page.NextContinuationToken : undefined;
      } while (token !== undefined);
      return objects;
    },
    read: (name, range) =>
      request(`read ${url}/${name}`, async ({ client, commands }) => {
        const part = range && { Range: `bytes=${range.offset}-${range.offset + range.bytes - 1}`, IfMatch: range.etag };
        const { Body } = await client.send(
          new commands.GetObjectCommand({ Bucket, Key: root + name, ...part }),
          cancel,
        );
        const bytes = await buffer(Body as Readable);
        if (range === undefined || bytes.length === range.bytes) return bytes;
        throw new Error(`the server sent ${bytes.length} bytes for a range of ${range.bytes}`);
      }),
    async download(name, path) {
      const partial = partialOf(path);
      const attempt = downloadTo(partial, { Bucket, Key: root + name });
      try {
        await request(`download ${url}/${name}`, async (...parts) => {
          makeFolder(dirname(path));
          await attempt(...parts);
          await rename(partial, path);
        });
      } finally {
        await rm(partial, { force: true }).catch(() => undefined);
      }
    },
    upload: (path, name) => request(`upload ${url}/${name}`, uploadFrom(path, { Bucket, Key: root + name })),
    write: (name, Body) =>
      request(`write ${url}/${name}`, async ({ client, commands }) => {
        await client.send(new commands.PutObjectCommand({ Bucket, Key: root + name, Body }), cancel);
      }),
    remove: (name) =>
      request(`delete ${url}/${name}`, async ({ client, commands }) => {
        await client.send(new commands.DeleteObjectCommand({ Bucket, Key: root + name }));
      }),
  };
}
