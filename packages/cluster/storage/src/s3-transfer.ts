// Moves large files to and from S3. After a fault, a transfer goes on where it broke off.
import { createWriteStream } from 'node:fs';
import { open, stat } from 'node:fs/promises';
import type { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import type { S3Client, S3ServiceException } from '@aws-sdk/client-s3';
import { type Checksum, checksumOf, hasChecksum } from './s3-checksum.ts';
import type { Operation } from './s3-client.ts';

type Location = Readonly<Record<'Bucket' | 'Key', string>>;

/** An upload holds `PARTS_IN_FLIGHT` parts in memory. Parts grow beyond this size only to stay within S3's limit of 10,000. */
const PART_BYTES = 8 * 2 ** 20;
const PARTS_IN_FLIGHT = 4;
const MAX_PARTS = 10_000;

/** Returns the operation that downloads an object. Each attempt asks for the bytes that the file still lacks. */
export function downloadTo(path: string, object: Location): Operation<void> {
  let begun: { readonly etag: string; readonly bytes: number; readonly checksum: Checksum | null } | null = null;
  let furthestByte = 0;
  return async ({ client, commands }, { onProgress }) => {
    const stored = begun === null ? 0 : (await stat(path)).size;
    // A file that is whole has failed its checksum.
    const range = begun !== null && stored < begun.bytes && { Range: `bytes=${stored}-` };
    const answer = await client.send(new commands.GetObjectCommand({ ...object, ...range })).catch((error: unknown) => {
      // An object that has been replaced by a shorter one has no such range.
      if (range === false || (error as Partial<S3ServiceException>).$metadata?.httpStatusCode !== 416) throw error;
      begun = null;
      throw new Error('the object has changed during its download');
    });
    const { Body, ETag: etag, ContentLength: bytes } = answer;
    // A server or a proxy may ignore the range, and send the whole object.
    const isRest = range !== false && answer.ContentRange !== undefined;
    if (isRest && etag !== begun?.etag) {
      begun = null;
      (Body as Readable).destroy();
      throw new Error('the object has changed during its download');
    }
    if (!isRest)
      begun = etag === undefined || bytes === undefined ? null : { etag, bytes, checksum: checksumOf(answer) };
    const file = createWriteStream(path, { flags: isRest ? 'a' : 'w', flush: true });
    try {
      await pipeline(Body as Readable, file);
    } finally {
      // The next attempt must not begin while a write of this one is under way.
      if (!file.closed) await new Promise<void>((resolve) => file.once('close', resolve));
      const reachedByte = (isRest ? stored : 0) + file.bytesWritten;
      if (reachedByte > furthestByte) onProgress();
      furthestByte = Math.max(furthestByte, reachedByte);
    }
    // The SDK verifies only an object that arrives in one answer.
    if (isRest && begun?.checksum != null && !(await hasChecksum(path, begun.checksum)))
      throw new Error(`the resumed download does not match the object's ${begun.checksum.algorithm} checksum`);
  };
}

/** Returns the operation that uploads a file. The SDK cuts it into parts, and each of its requests is retried alone. */
export function uploadFrom(path: string, object: Location): Operation<void> {
  return async (sdk, { retry }) => {
    const send = async (command: Parameters<S3Client['send']>[0]): Promise<unknown> => {
      // The upload has already failed, so this neither waits nor hides the reason.
      if (command instanceof sdk.commands.AbortMultipartUploadCommand)
        return await sdk.client.send(command).catch(() => undefined);
      return await retry(({ client }) => client.send(command)).catch((error: Error) => {
        // The store has lost the parts, or has joined them and its answer was lost. The whole operation is then retried.
        throw (error.cause as Error | undefined)?.name === 'NoSuchUpload'
          ? new Error('the store has lost the upload')
          : error;
      });
    };
    const client = { config: sdk.client.config, send } as S3Client;
    const file = await open(path, 'r');
    let stream: Readable | null = null;
    try {
      const { size } = await file.stat();
      if (size > 0) stream = file.createReadStream({ end: size - 1, autoClose: false, highWaterMark: 2 ** 20 });
      const params = { ...object, Body: stream ?? Buffer.alloc(0), ContentLength: size };
      const partSize = Math.max(PART_BYTES, Math.ceil(size / MAX_PARTS));
      await new sdk.Upload({ client, params, partSize, queueSize: PARTS_IN_FLIGHT }).done();
    } finally {
      stream?.destroy();
      await file.close();
    }
  };
}
