import { io } from '@tensorflow/tfjs-core';
import { EmbedderModelError } from './errors.ts';

/**
 * The location of an exported model: the URL of its folder or of model.json, the folder's files from a file input or a
 * drop, or a tfjs IO handler. In Node, `folder` from `@circlet/embedder/folder` reads a folder on disk.
 */
export type ModelSource = string | readonly File[] | io.IOHandler;

/** A model's topology and weights, with its location for error messages. */
export interface FoundModel {
  readonly location: string;
  readonly artifacts: io.ModelArtifacts;
}

/** Reads the model's files. @throws EmbedderModelError */
export async function findModel(source: ModelSource): Promise<FoundModel> {
  const location = describeSource(source);
  try {
    const artifacts = await handlerOf(source, location).load?.();
    if (artifacts === undefined) throw new Error('a handler that loads nothing');
    return { location, artifacts };
  } catch (cause) {
    if (cause instanceof EmbedderModelError) throw cause;
    throw new EmbedderModelError(location, (cause as Error).message, 'export it again, or name its folder', { cause });
  }
}

function describeSource(source: ModelSource): string {
  if (typeof source === 'string') return source;
  if (isFiles(source)) return `${source.length} files`;
  return 'an IO handler of tfjs';
}

function handlerOf(source: ModelSource, location: string): io.IOHandler {
  if (typeof source === 'string') return io.http(urlOf(source));
  if (!isFiles(source)) return source;
  const model = source.find(({ name }) => name === 'model.json');
  const weights = source.filter(({ name }) => name.endsWith('.bin'));
  if (model === undefined || weights.length === 0) {
    const problem = model === undefined ? 'none named model.json' : 'no weights (*.bin)';
    // The error's message first names `circlet export`, which "it wrote" refers to.
    throw new EmbedderModelError(location, problem, 'give all files of the folder that it wrote');
  }
  return io.browserFiles([model, ...weights]);
}

function isFiles(source: ModelSource): source is readonly File[] {
  return Array.isArray(source);
}

function urlOf(text: string): string {
  const isBrowser = typeof document !== 'undefined';
  if (!isBrowser && !/^https?:/.test(text)) {
    throw new EmbedderModelError(text, 'no URL', 'load a folder with folder(PATH) of @circlet/embedder/folder');
  }
  return /\.json(?:[?#]|$)/.test(text) ? text : `${text.replace(/\/$/, '')}/model.json`;
}
