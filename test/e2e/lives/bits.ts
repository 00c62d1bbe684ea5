// Hashes a model's tensors without Circlet's readers. The class weights are left out, because no embedding needs them.
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

export function tensorBits(tensors: ReadonlyMap<string, ArrayBufferView>): string {
  const hash = createHash('sha256');
  for (const name of [...tensors.keys()].toSorted()) {
    if (name !== 'head.weight') hash.update(name).update(tensors.get(name) as Uint8Array);
  }
  return hash.digest('hex');
}

/** Hashes the model that safetensors files hold together. A tensor's EMA replaces it. */
export function modelBits(...files: readonly string[]): string {
  const tensors = new Map<string, Buffer>();
  for (const bytes of files.map((file) => readFileSync(file))) {
    const dataStart = 8 + Number(bytes.readBigUInt64LE());
    const header = JSON.parse(bytes.toString('utf8', 8, dataStart)) as Record<string, { data_offsets?: number[] }>;
    for (const [name, { data_offsets: range }] of Object.entries(header)) {
      if (range === undefined || /^(optimizer|memory)\//.test(name)) continue;
      tensors.set(name.replace(/^average\//, ''), bytes.subarray(dataStart).subarray(...range));
    }
  }
  return tensorBits(tensors);
}

export function checkpointBits(folder: string): string {
  return modelBits(join(folder, 'model.safetensors'), join(folder, 'optimizer.safetensors'));
}
