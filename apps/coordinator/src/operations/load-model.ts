import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { types } from 'node:util';
import { locateModel } from '@circlet/checkpoint/internal';
import { pendingCalls, readable, UsageError } from '@circlet/common';
import { isInstance } from '@circlet/common/internal/realms';
import { type EmbeddedFace, type FaceSearch, type ImageSource as ImageInput, markEmbedding } from '@circlet/index';
import { checkedBoxes, embedBoxes, snapshotOf } from '@circlet/index/internal';
import type { ModelCall, ModelInfo, TaskOptions, TaskResult, ThresholdChoice } from '@circlet/worker/tasks';
import { ModelChangedError, ModelClosedError, ModelCrashedError } from '../errors.ts';
import { type ModelProcess, startModelProcess } from '../cluster/processes/model-process.ts';
import { withDownloads } from './use-model.ts';

interface EmbedOptions {
  readonly boxes?: readonly (readonly number[])[] | undefined;
  readonly signal?: AbortSignal;
}

/** A model that stays loaded in a worker process. The package `circlet` documents its methods. */
export interface LoadedModel extends ModelInfo, AsyncDisposable {
  /** An index records this option, so that it can search a photo again for smaller faces. */
  readonly minFaceSize?: number | undefined;
  embed(image: ImageInput, options: EmbedOptions & { readonly boxes: unknown }): Promise<(Float32Array | null)[]>;
  embed(image: ImageInput, options?: { readonly signal?: AbortSignal }): Promise<Float32Array>;
  embed(images: readonly ImageInput[], options?: { readonly signal?: AbortSignal }): Promise<Float32Array[]>;
  embedFaces(image: ImageInput, options?: FaceSearch & { readonly signal?: AbortSignal }): Promise<EmbeddedFace[]>;
  compare(first: ImageInput, second: ImageInput, choice?: ThresholdChoice): Promise<TaskResult<'compare'>>;
  /** Returns those labels of an index's items that the model was trained on. */
  trainedLabels(items: readonly { readonly label: string; readonly digest: string | null }[]): Promise<string[]>;
  loadVariant(sha256: string): Promise<LoadedModel | null>;
  close(): Promise<void>;
}

/** A long list is sent in parts of this size, so that other calls get their turn in between. */
const IMAGES_PER_MESSAGE = 32;
/** Further calls wait in this process, so that the worker's memory does not grow with their number. */
const MAX_IMAGES_IN_FLIGHT = 64;
const URL_SCHEME = /^[a-z][a-z0-9+.-]+:\/\//i;

/** Loads a model into a worker process, and starts another if that crashes. @throws as `runTask` */
export async function loadModel(
  userOptions: TaskOptions<'model'>,
  { signal = new AbortController().signal }: { readonly signal?: AbortSignal | undefined } = {},
): Promise<LoadedModel> {
  const local = await withDownloads(userOptions, { signal });
  const startOptions = { ...local, plugin: local.plugin?.map((path) => resolve(path)) };
  let worker = await startModelProcess('model', startOptions, signal);
  const { info } = worker;
  // A restart loads the path that the worker resolved, as the cwd or `runs/latest` may have changed. A downloaded or
  // converted model has its origin in `local.source`, and a stable cache path in `local.model`.
  const options = { ...startOptions, model: local.source === undefined ? info.source : local.model };

  let restarting: Promise<ModelProcess> | undefined;
  async function restart(): Promise<ModelProcess> {
    const started = await startModelProcess('model', options);
    if (started.info.sha256 === info.sha256) {
      worker = started;
      return started;
    }
    await started.close();
    throw new ModelChangedError(info.source);
  }
  /** Restarts a dead worker, and retries a call only once, so that a model that always crashes cannot cause a loop. */
  async function callWorker(call: ModelCall, mayRepeat = true): Promise<unknown> {
    try {
      if (worker.hasEnded) {
        // Concurrent calls share one restart.
        restarting ??= restart().finally(() => (restarting = undefined));
        await restarting;
      }
      return await worker.call(call);
    } catch (error) {
      if (mayRepeat && error instanceof ModelCrashedError) return callWorker(call, false);
      throw error;
    }
  }
  const withinLimit = limiter(MAX_IMAGES_IN_FLIGHT);

  // `close` waits for the tracked calls, and later calls are refused.
  const { run: trackCall, close } = pendingCalls(
    () => worker.close(),
    () => new ModelClosedError(),
  );

  async function embedAll(inputs: readonly unknown[], stop: AbortSignal | undefined): Promise<Float32Array[]> {
    const all = Array.from(inputs, checkedImage);
    const embeddings: Float32Array[] = [];
    for (let begin = 0; begin < all.length; begin += IMAGES_PER_MESSAGE) {
      const part = all.slice(begin, begin + IMAGES_PER_MESSAGE);
      const rows = await withinLimit(part.length, async () => {
        stop?.throwIfAborted();
        return callWorker({ method: 'embed', images: await readBlobs(part), firstNumber: begin + 1 });
      });
      // The received rows are views into one message. Each copy has a buffer of its own.
      // `markEmbedding` tags a vector with its model, so that another model's index can reject it.
      embeddings.push(...(rows as Float32Array[]).map((row) => markEmbedding(row.slice(), info.sha256)));
    }
    return embeddings;
  }
  async function embedFaces(image: unknown, search: FaceSearch, stop?: AbortSignal): Promise<EmbeddedFace[]> {
    const { scope = 'all', face: chosenFace } = search;
    const images = [checkedImage(image, 0)];
    const [faces = []] = (await withinLimit(1, async () => {
      stop?.throwIfAborted();
      return callWorker({ method: 'embedFaces', images: await readBlobs(images), scope, face: chosenFace });
    })) as EmbeddedFace[][];
    return faces.map((face) => ({ ...face, embedding: markEmbedding(face.embedding.slice(), info.sha256) }));
  }
  async function embed(images: unknown, given: EmbedOptions = {}): Promise<unknown> {
    const { boxes, signal: stop } = checkedOptions('embed', given, ['boxes', 'signal']);
    if (boxes === undefined)
      return Array.isArray(images) ? embedAll(images, stop) : (await embedAll([images], stop))[0];
    if (Array.isArray(images)) throw new UsageError('embed: boxes belong to one image. Call it for each image.');
    // These calls are not tracked, because `close` must let them finish the call that it waits for.
    const model = {
      ...info,
      embed: (crops: readonly unknown[]) => embedAll(crops, stop),
      embedFaces: (photo: unknown) => embedFaces(photo, {}, stop),
    };
    const found = await embedBoxes(model, checkedImage(images, 0), checkedBoxes(boxes));
    return found.map((box) => box?.embedding ?? null);
  }

  return {
    ...info,
    minFaceSize: userOptions.minFaceSize,
    embed: ((images: unknown, given?: EmbedOptions) => trackCall(() => embed(images, given))) as LoadedModel['embed'],
    embedFaces: (image, given = {}) =>
      trackCall(() =>
        embedFaces(image, checkedOptions('embedFaces', given, ['scope', 'face', 'signal']), given.signal),
      ),
    compare: (first, second, given = {}) =>
      trackCall(async () => {
        const { threshold, far } = checkedOptions('compare', given, ['threshold', 'far']);
        const pair = [first, second].map(checkedImage);
        const call = { method: 'compare', calibration: info.threshold, choice: { threshold, far } } as const;
        const result = await withinLimit(2, async () => callWorker({ ...call, images: await readBlobs(pair) }));
        return result as TaskResult<'compare'>;
      }),
    trainedLabels: async (items) => (await import('@circlet/training/record')).trainedLabels(options.model, items),
    async loadVariant(storedHash) {
      if (options.storedHash === storedHash || locateModel(options.model).checkpoint === null) return null;
      const variant = await loadModel({ ...options, storedHash });
      if (variant.sha256 === storedHash) {
        const { path, newer } = locateModel(options.model);
        const file = newer === undefined ? path : resolve(options.model, 'model.safetensors');
        const warning = `The index was made from ${newer === undefined ? 'the raw' : 'earlier'} weights of ${info.source}, so it embeds images with those. Vectors from this model do not fit it; for such vectors, load ${file}.`;
        process.emitWarning(warning, 'CircletWarning');
        return variant;
      }
      await variant.close();
      return null;
    },
    close,
    [Symbol.asyncDispose]: close,
  };
}

/** @throws UsageError for an unknown option */
function checkedOptions<Options extends object>(method: string, options: Options, known: readonly string[]): Options {
  const unknown = Object.keys(options).find((key) => !known.includes(key));
  if (unknown === undefined) return options;
  throw new UsageError(`${method} has no option '${readable(unknown, 60)}'. Its options are ${known.join(', ')}.`);
}

/** Returns an image as a copy of its contents, or as an absolute path. @throws UsageError, IndexError */
function checkedImage(given: unknown, index: number): Uint8Array | Blob | string {
  const image: unknown = snapshotOf(given as ImageInput);
  if (types.isUint8Array(image) || isInstance(image, Blob)) return image;
  if (typeof image !== 'string' && !isInstance(image, URL)) {
    const type = Object.prototype.toString.call(image).slice('[object '.length, -1);
    throw new UsageError(
      `Image ${index + 1} is of type ${type}. Pass the bytes of an image file, its path, or raw pixels as { data, width, height, channels }.`,
    );
  }
  const text = String(image);
  if (text.startsWith('file://')) return fileURLToPath(text);
  if (!URL_SCHEME.test(text) && !text.startsWith('data:')) return resolve(text);
  throw new UsageError(
    `Image ${index + 1} is the URL ${readable(text, 80)}, and the model fetches none. Pass its contents: await (await fetch(url)).blob()`,
  );
}

function readBlobs(images: readonly (Uint8Array | Blob | string)[]): Promise<(Uint8Array | string)[]> {
  return Promise.all(
    images.map(async (image) => (isInstance(image, Blob) ? new Uint8Array(await image.arrayBuffer()) : image)),
  );
}

/** Returns a function that starts work in order of arrival, while the sizes of the running work sum to less than `capacity`. */
function limiter(capacity: number): <Result>(size: number, work: () => Promise<Result>) => Promise<Result> {
  const waiting: { readonly size: number; start(): void }[] = [];
  let used = 0;
  const startWaiting = (): void => {
    while (used < capacity) {
      const next = waiting.shift();
      if (next === undefined) return;
      used += next.size;
      next.start();
    }
  };
  return async (size, work) => {
    await new Promise<void>((start) => {
      waiting.push({ size, start });
      startWaiting();
    });
    try {
      return await work();
    } finally {
      used -= size;
      startWaiting();
    }
  };
}
