import type { Threshold } from '@circlet/common/threshold';
import type { BytesDecoder, ImageShape } from '@circlet/data';
import { unitEmbeddings } from '@circlet/evaluation';
import type { Trainer } from '@circlet/training';
import { decide, decisionRule } from '../compare/decide.ts';
import { mirrorImages } from '../embed/mirror-images.ts';
import type { ResidentIndex } from '../search/resident-index.ts';
import { batcher } from './batcher.ts';
import type { ApiMetrics } from './instruments.ts';
import { MAX_NEIGHBOURS } from './limits.ts';
import type { ApiRequest } from './parse-request.ts';
import { ApiError } from './responses.ts';

/** A POST route. */
export interface Endpoint {
  readonly optionNames: readonly string[];
  /** @param signal - Aborts when the client has left. */
  answer(request: ApiRequest, signal: AbortSignal): Promise<object>;
}

export interface ServedModel {
  readonly trainer: Pick<Trainer, 'embed'>;
  readonly decoder: BytesDecoder;
  readonly shape: ImageShape;
  readonly dimension: number;
  /** The model's calibrated cosine similarity from which two images count as the same, if it has one. */
  readonly threshold: Threshold | null;
  /** The embeddings that `/search` searches, which stay in memory. */
  readonly index: ResidentIndex | null;
  /** The batch sizes that have a compiled graph, in descending order and ending with 1. */
  readonly batchSizes: readonly number[];
}

const NO_THRESHOLD =
  "The model has no threshold. Pass the option threshold, or calibrate the server's model with: circlet evaluate --model=RUN --save-threshold";

/** Returns the HTTP endpoints by path. Concurrent requests share batches. The option `far` is a false accept rate. */
export function modelEndpoints(model: ServedModel, metrics: ApiMetrics): Readonly<Record<string, Endpoint>> {
  const { trainer, decoder, shape, dimension, index, batchSizes } = model;
  const forward = batcher(batchSizes, async (images: readonly Uint8Array[]) => {
    const stopTimer = metrics.batchSeconds.startTimer();
    const rows_BD = await trainer.embed(new Uint8Array(Buffer.concat(images)), images.length, images.length);
    stopTimer();
    metrics.batchImages.observe(images.length);
    return images.map((_, row) => rows_BD.slice(row * dimension, (row + 1) * dimension));
  });
  // Searches are batched too, so that one matrix product over the index serves all waiting queries.
  const findNeighbours = batcher(SEARCH_BATCH_SIZES, async (queries: readonly { row: Float32Array; k: number }[]) => {
    const queries_QD = Float32Array.from(queries.flatMap(({ row }) => [...row]));
    const found = await (index as ResidentIndex).search(queries_QD, Math.max(...queries.map(({ k }) => k)));
    return queries.map(({ k }, at) => found[at]?.slice(0, k) ?? []);
  });

  /**
   * Embeds image files. All are decoded before any joins a batch, so a corrupt one fails only its own request.
   *
   * @param like - The index to search. Queries are prepared as its images were: decoded by the same rules (`viewer`
   * applies the EXIF orientation, and the older `version-1` does not), and summed with their flip if it is `mirrored`.
   */
  async function embed(files: readonly Buffer[], signal: AbortSignal, like?: ResidentIndex): Promise<Float32Array[]> {
    const decoding = like?.readerVersion === 1 ? 'version-1' : 'viewer';
    const images: Uint8Array[] = [];
    for (const [at, bytes] of files.entries()) {
      signal.throwIfAborted();
      images.push(await decoder.decode(bytes, `Image ${at + 1}`, decoding));
    }
    return await Promise.all(
      images.map(async (pixels) => {
        const views = like?.mirrored === true ? [pixels, mirrorImages(pixels, shape)] : [pixels];
        const rows = await Promise.all(views.map((view) => forward(view, signal)));
        const sum = rows.reduce((a, b) => a.map((value, at) => value + (b[at] as number)));
        return unitEmbeddings(sum, dimension).values;
      }),
    );
  }

  return {
    '/embed': {
      optionNames: [],
      answer: async ({ images }, signal) => ({
        dimension,
        embeddings: (await embed(images, signal)).map((row) => [...row]),
      }),
    },
    '/compare': {
      optionNames: ['threshold', 'far'],
      async answer({ images, options }, signal) {
        if (images.length !== 2) {
          throw new ApiError(
            400,
            `Expected two images, got ${images.length}. Send them as in: curl -F a=@a.jpg -F b=@b.jpg`,
          );
        }
        const rule = decisionRule(model.threshold, options, NO_THRESHOLD);
        const [first, second] = (await embed(images, signal)) as [Float32Array, Float32Array];
        return decide(first, second, rule);
      },
    },
    '/search': {
      optionNames: ['k'],
      async answer({ images, options }, signal) {
        if (index === null) throw new ApiError(404, 'This server has nothing to search. Start it with --index=PATH.');
        const k = Number(options['k'] ?? 10);
        if (!Number.isInteger(k) || k < 1 || k > MAX_NEIGHBOURS) {
          throw new ApiError(400, `Expected k to be an integer from 1 to ${MAX_NEIGHBOURS}.`);
        }
        const rows = await embed(images, signal, index);
        const found = await Promise.all(rows.map((row) => findNeighbours({ row, k }, signal)));
        return { k, results: found.map((neighbours) => ({ neighbours })) };
      },
    },
  };
}

/** A search needs no compiled graph, so it takes any number of queries up to 32. */
const SEARCH_BATCH_SIZES = Array.from({ length: 32 }, (_, at) => 32 - at);
