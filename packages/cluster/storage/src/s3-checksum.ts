import { createHash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { createRequire } from 'node:module';
import type { GetObjectOutput } from '@aws-sdk/client-s3';

/** These are the algorithms that the SDK verifies. */
const ALGORITHMS = ['SHA256', 'SHA1', 'CRC32', 'CRC32C', 'CRC64NVME'] as const;
const CRC_CLASSES = { CRC32: 'Crc32', CRC32C: 'Crc32c', CRC64NVME: 'Crc64Nvme' } as const;

export interface Checksum {
  readonly algorithm: (typeof ALGORITHMS)[number];
  readonly base64: string;
}

interface Hash {
  update(bytes: Uint8Array): unknown;
  digest(): Uint8Array | Promise<Uint8Array>;
}

/** Returns an answer's checksum of the whole object. One that ends in `-3` covers the checksums of three parts instead. */
export function checksumOf(answer: GetObjectOutput): Checksum | null {
  for (const algorithm of answer.ChecksumType === 'COMPOSITE' ? [] : ALGORITHMS) {
    const base64 = answer[`Checksum${algorithm}`];
    if (base64 !== undefined && !base64.includes('-')) return { algorithm, base64 };
  }
  return null;
}

export async function hasChecksum(path: string, { algorithm, base64 }: Checksum): Promise<boolean> {
  const hash = hashFor(algorithm);
  for await (const bytes of createReadStream(path)) hash.update(bytes as Buffer);
  return Buffer.from(await hash.digest()).toString('base64') === base64;
}

function hashFor(algorithm: Checksum['algorithm']): Hash {
  if (algorithm === 'SHA256' || algorithm === 'SHA1') return createHash(algorithm);
  // Node lacks two of the CRCs, so they come from the package that the SDK itself uses.
  const loadAsSdk = createRequire(createRequire(import.meta.url).resolve('@aws-sdk/client-s3'));
  const classes = loadAsSdk('@aws-sdk/checksums/crc') as Record<(typeof CRC_CLASSES)[typeof algorithm], new () => Hash>;
  return new classes[CRC_CLASSES[algorithm]]();
}
