import { readFile } from 'node:fs/promises';
import { dirname, extname, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { messageOf } from '@circlet/common';

interface WeightGroup {
  readonly paths: readonly string[];
  readonly weights: readonly unknown[];
}

/** The part of `tf.io` that is used here. */
export interface TfjsIo {
  registerLoadRouter(router: (location: unknown) => { load(): Promise<unknown> } | null): void;
  getModelArtifactsForJSON(
    json: unknown,
    loadWeights: (groups: readonly WeightGroup[]) => Promise<[specs: unknown[], data: ArrayBuffer]>,
  ): Promise<unknown>;
}

/** Lets `tf.loadLayersModel` read a `file:` URL or a path, of a model.json or of its folder, as tfjs-node would. */
export function loadModelsFromDisk(io: TfjsIo): void {
  io.registerLoadRouter((location) => {
    if (typeof location !== 'string' || /^(?!file:)[a-z]+:\/\//i.test(location)) return null;
    // tfjs-node's `file://./model.json` is no valid URL, but a relative path.
    const path = location.startsWith('file:///') ? fileURLToPath(location) : resolve(location.replace('file://', ''));
    const file = extname(path).toLowerCase() === '.json' ? path : join(path, 'model.json');
    return {
      load: () =>
        readModel(io, file).catch((cause: unknown) => {
          throw new Error(`the saved model ${file} cannot be read: ${messageOf(cause)}`, { cause });
        }),
    };
  });
}

async function readModel(io: TfjsIo, file: string): Promise<unknown> {
  const json: unknown = JSON.parse(new TextDecoder().decode(await readFile(file)));
  return io.getModelArtifactsForJSON(json, async (groups) => {
    const shards = groups.flatMap(({ paths }) => paths.map((shard) => readFile(join(dirname(file), shard))));
    const data = new Uint8Array(Buffer.concat(await Promise.all(shards)));
    return [groups.flatMap(({ weights }) => weights), data.buffer];
  });
}
