import * as z from 'zod';
import { decisionRule } from '../compare/decide.ts';
import { compareWith, type ResidentModel } from '../resident-model.ts';
import type { ApiRequest, RequestRules } from './parse-request.ts';
import { ApiError } from './responses.ts';

/** An operation of the API. The same schemas parse its requests and describe it in /openapi.json. */
export interface Endpoint<Options extends z.ZodObject = z.ZodObject> extends RequestRules<Options> {
  readonly method: 'get' | 'post' | 'delete';
  /** It may contain `{id}`, which is then one of the `options`. */
  readonly path: string;
  /** The operation's name in generated clients. */
  readonly name: string;
  readonly summary: string;
  /** Whether it changes the index, which a page of another origin may not. */
  readonly isWrite?: true;
  /** The schema of the answer, which is JSON unless it is the bytes of a JPEG file. */
  readonly response: z.ZodType | 'image/jpeg';
  /** @param signal - Aborts when the client has left. */
  answer(request: ApiRequest<z.output<Options>>, signal: AbortSignal): Promise<object>;
}

/** Gives `answer` the type of its options. */
export function endpoint<Options extends z.ZodObject>(definition: Endpoint<Options>): Endpoint {
  return definition;
}

const NO_THRESHOLD =
  "The model has no threshold. Pass the option threshold, or calibrate the server's model with: circlet evaluate --model=RUN --save-threshold";

/** Returns the endpoints that need only the model. */
export function modelEndpoints(model: Pick<ResidentModel, 'info' | 'embed'>): Endpoint[] {
  const { dimension, faces, threshold, publishedThreshold } = model.info;
  return [
    endpoint({
      method: 'post',
      path: '/embed',
      name: 'embed',
      summary: `Returns an L2-normalised embedding for ${faces ? 'the main face of ' : ''}each image.`,
      options: z.object({}),
      response: z.object({ dimension: z.int(), embeddings: z.array(z.array(z.number()).length(dimension)) }),
      answer: async ({ images }, signal) => ({
        dimension,
        embeddings: (await model.embed(images, { signal })).map((row) => [...row]),
      }),
    }),
    endpoint({
      method: 'post',
      path: '/compare',
      name: 'compare',
      summary: 'Tells whether two images show the same thing.',
      options: z.object({
        threshold: z.number().optional().describe('The similarity, from -1 to 1, from which two images are the same.'),
        far: z.number().optional().describe("Selects the model's threshold for this false accept rate, such as 0.01."),
      }),
      response: z.object({
        same: z.boolean().nullable().describe('It is null if there is no threshold.'),
        similarity: z.number(),
        threshold: z.number().nullable(),
        falseAcceptRate: z.number().nullable(),
        falseRejectRate: z.number().nullable(),
        warnings: z.array(z.string()),
      }),
      async answer({ images, options }, signal) {
        if (images.length !== 2) {
          throw new ApiError(
            400,
            `Expected two images, got ${images.length}. Send them as in: curl -F a=@a.jpg -F b=@b.jpg`,
          );
        }
        const rule = decisionRule(threshold, options, NO_THRESHOLD, publishedThreshold);
        return await compareWith(model, images, rule, { signal });
      },
    }),
  ];
}
