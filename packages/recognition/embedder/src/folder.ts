/**
 * Reads an exported model from disk, in Node.
 *
 * @module @circlet/embedder/folder
 */

import { readFile, stat } from 'node:fs/promises';
import { isAbsolute, join, normalize } from 'node:path';
import type { io } from '@tensorflow/tfjs-core';
import { EmbedderModelError } from './errors.ts';
import { MAX_MODEL_BYTES } from './limits.ts';

/**
 * Returns a source for `loadEmbedder` that reads an exported model from a folder on disk. It works in Node only.
 *
 * @example
 * import { folder } from '@circlet/embedder/folder';
 * const embedder = await loadEmbedder(folder('browser-model'));
 */
export function folder(path: string): io.IOHandler {
  return {
    async load() {
      try {
        return await readArtifacts(path);
      } catch (cause) {
        if (cause instanceof EmbedderModelError) throw cause;
        // The error's message first names `circlet export`, which "it wrote" refers to.
        const remedy = 'name the folder that it wrote, or export it again';
        throw new EmbedderModelError(path, (cause as Error).message, remedy, { cause });
      }
    },
  };
}

async function readArtifacts(path: string): Promise<io.ModelArtifacts> {
  const file = join(path, 'model.json');
  const { size } = await stat(file);
  if (size > MAX_MODEL_BYTES) throw new Error(`a model.json of ${size} bytes`);
  const model = JSON.parse(await readFile(file, 'utf8')) as Partial<io.ModelJSON>;
  const groups = model.weightsManifest ?? [];
  const names = groups.flatMap(({ paths }) => paths);
  for (const name of names) {
    if (isAbsolute(name) || normalize(name).startsWith('..')) throw new Error(`weights outside of it, at ${name}`);
  }
  // A file that is listed many times could exhaust the memory.
  if (new Set(names).size < names.length) throw new Error('a file of weights that is named twice');
  const parts = await Promise.all(names.map((name) => readFile(join(path, name))));
  const weights = new Uint8Array(parts.reduce((total, { length }) => total + length, 0));
  let offset = 0;
  for (const part of parts) {
    weights.set(part, offset);
    offset += part.length;
  }
  const { modelTopology, signature, userDefinedMetadata } = model;
  return {
    ...(modelTopology === undefined ? {} : { modelTopology }),
    ...(signature === undefined ? {} : { signature }),
    ...(userDefinedMetadata === undefined ? {} : { userDefinedMetadata }),
    weightSpecs: groups.flatMap((group) => group.weights),
    weightData: weights.buffer,
  };
}
