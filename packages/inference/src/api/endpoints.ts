import { batcher } from '../batcher.ts';
import { decide, decisionRule } from '../compare/decide.ts';
import type { ResidentModel } from '../resident-model.ts';
import type { ResidentIndex } from '../search/resident-index.ts';
import { MAX_NEIGHBOURS } from './limits.ts';
import type { ApiRequest } from './parse-request.ts';
import { ApiError } from './responses.ts';

/** A POST route. */
export interface Endpoint {
  readonly optionNames: readonly string[];
  /** @param signal - Aborts when the client has left. */
  answer(request: ApiRequest, signal: AbortSignal): Promise<object>;
}

const NO_THRESHOLD =
  "The model has no threshold. Pass the option threshold, or calibrate the server's model with: circlet evaluate --model=RUN --save-threshold";

/** Returns the HTTP endpoints by path. Concurrent requests share batches. The option `far` is a false accept rate. */
export function modelEndpoints(model: ResidentModel, index: ResidentIndex | null): Readonly<Record<string, Endpoint>> {
  const { dimension, threshold } = model.info;
  // Searches are batched too, so that one matrix product over the index serves all waiting queries.
  const findNeighbours = batcher(SEARCH_BATCH_SIZES, async (queries: readonly { row: Float32Array; k: number }[]) => {
    const queries_QD = Float32Array.from(queries.flatMap(({ row }) => [...row]));
    const found = await (index as ResidentIndex).search(queries_QD, Math.max(...queries.map(({ k }) => k)));
    return queries.map(({ k }, at) => found[at]?.slice(0, k) ?? []);
  });

  return {
    '/embed': {
      optionNames: [],
      answer: async ({ images }, signal) => ({
        dimension,
        embeddings: (await model.embed(images, { signal })).map((row) => [...row]),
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
        const rule = decisionRule(threshold, options, NO_THRESHOLD);
        const [first, second] = (await model.embed(images, { signal })) as [Float32Array, Float32Array];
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
        const rows = await model.embed(images, { signal, like: index });
        const found = await Promise.all(rows.map((row) => findNeighbours({ row, k }, signal)));
        return { k, results: found.map((neighbours) => ({ neighbours })) };
      },
    },
  };
}

/** A search needs no compiled graph, so it takes any number of queries up to 32. */
const SEARCH_BATCH_SIZES = Array.from({ length: 32 }, (_, at) => 32 - at);
