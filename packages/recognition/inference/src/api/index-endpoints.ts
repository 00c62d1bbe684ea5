import { type ImageIndex, MAX_CHECKED_ITEMS, type NewItem } from '@circlet/index';
import * as z from 'zod';
import type { ResidentModel } from '../resident-model.ts';
import { ROUNDING as FLOAT32_TOLERANCE } from '../search/search.ts';
import { editEndpoints, id, label, suspectKind } from './edit-endpoints.ts';
import { type Endpoint, endpoint } from './endpoints.ts';
import type { ApiMetrics } from './instruments.ts';
import { MAX_LISTED_ITEMS, MAX_NEIGHBOURS, MAX_REQUEST_IMAGES } from './limits.ts';
import type { ApiRequest } from './parse-request.ts';
import { ApiError } from './responses.ts';
import { isEditable, type ReadOnlyGallery } from './served-index.ts';
import type { Thumbnails } from './thumbnails.ts';

const metadata = z.record(z.string(), z.unknown()).describe('Any JSON object.');
const k = z.int().min(1).max(MAX_NEIGHBOURS).default(10).describe('The most neighbours to return.');
const threshold = z.number().min(-1).max(1).optional().describe('The lowest cosine similarity that counts as a match.');
const box = z.array(z.number()).length(4).describe('Left, top, right and bottom, in pixels of the upright photo.');

/** An item is one enrolled image or vector. Parsing drops its other fields, which would reveal the server's paths. */
const Item = z.object({ id, label, metadata, box: box.optional() });
const Matches = z.array(Item.extend({ similarity: z.number() }));
const FileMatch = z
  .object({ row: z.int(), item: z.int(), id: z.string(), class: z.string(), similarity: z.number() })
  .describe('An image of an embeddings file or a folder.');
const Suspects = z.object({
  unchecked: z.int().optional().describe('The number of items that were not checked, if the index is too large.'),
  suspects: z.array(
    z.object({
      kind: suspectKind,
      item: Item,
      other: Matches.element.describe('The nearest item of the other label.'),
    }),
  ),
});
const doubts = z
  .array(
    z.object({
      kind: z.string(),
      message: z.string(),
      items: z.array(id),
      label: label.optional().describe('The other label that it means.'),
      box: box.optional(),
    }),
  )
  .describe('Those of the warnings that are about certain items or faces, so that a client can show their pictures.');
const Answer = z.object({
  label: label.nullable().describe('It is null for a stranger.'),
  similarity: z
    .number()
    .nullable()
    .describe(
      'The similarity to the best label, or with a given threshold to the nearest item. It is null if the index has nothing to compare with.',
    ),
  neighbours: Matches.describe('The nearest items, also those below the threshold.'),
});
const Identification = Answer.extend({
  boxes: z.array(Answer.extend({ box })).optional().describe('The answer for each of the given boxes.'),
  threshold: z.number(),
  basis: z.string().describe('Where the threshold comes from.'),
  falseIdentificationRate: z.number().nullable().describe('The expected fraction of strangers that get a label.'),
  missRate: z.number().nullable().describe('The expected fraction of enrolled things that get none or a wrong one.'),
  warnings: z.array(z.string()),
  doubts,
});
const FaceIdentification = Identification.extend({
  faces: z
    .array(
      Answer.extend({
        box,
        landmarks: z
          .array(z.number())
          .length(10)
          .describe('The x and y of both eyes, the nose and both mouth corners.'),
        score: z.number().describe("The detector's confidence, from 0 to 1."),
      }),
    )
    .optional()
    .describe(
      'The answer for each face of a photo. The other fields are those of the first, main face. It is empty if the photo shows no face.',
    ),
});

/** Returns the endpoints that read and change the index. An embeddings file or a folder of images has only `/search`. */
export function indexEndpoints(
  model: Pick<ResidentModel, 'info' | 'embed' | 'embedFaces'>,
  served: ImageIndex | ReadOnlyGallery | null,
  thumbnails: Thumbnails,
  metrics: ApiMetrics,
): Endpoint[] {
  const { dimension, faces: isFaceModel } = model.info;
  // Every read-only gallery (an embeddings file or a folder) has `like`: how to preprocess queries like its images.
  const readOnlyPreprocessing = isEditable(served) ? undefined : served?.like;
  const isReadOnly = readOnlyPreprocessing !== undefined;
  let pendingSuspects: Promise<unknown> | undefined;
  const vectorsOf = async ({ images, vectors }: ApiRequest<unknown>, signal: AbortSignal): Promise<Float32Array[]> =>
    vectors.length > 0
      ? [...vectors]
      : model.embed(images, { signal, ...(readOnlyPreprocessing && { like: readOnlyPreprocessing }) });
  /** Returns the image of a request with boxes. The index crops it in this process, where a crash would be fatal. */
  async function imageToCrop({ images }: ApiRequest<unknown>, signal: AbortSignal): Promise<Buffer> {
    if (images.length !== 1) throw new ApiError(400, 'A box belongs to one image. Send a request for each image.');
    // The embedding is discarded. This call only proves in a decoder process that the file is safe to decode.
    if (!isFaceModel) await model.embed(images, { signal });
    return images[0] as Buffer;
  }
  function requireEditableIndex(): ImageIndex {
    if (isEditable(served)) return served;
    throw new ApiError(
      404,
      'This server has no index to enrol in. Start it with --index=NAME, where NAME is a new folder, one that circlet index add has filled, or a postgres:// URL.',
    );
  }

  return [
    endpoint({
      method: 'post',
      path: '/search',
      name: 'search',
      summary: 'Returns the nearest items of each image or vector, nearest first.',
      dimension,
      options: z.object({ k, threshold }),
      response: z.object({
        k: z.int(),
        results: z.array(z.object({ neighbours: isReadOnly ? z.array(FileMatch) : Matches })),
      }),
      async answer(request, signal) {
        if (served === null) throw new ApiError(404, 'This server has nothing to search. Start it with --index=PATH.');
        const { k, threshold = -1 } = request.options;
        const found = (await vectorsOf(request, signal)).map(async (vector) => {
          const matches = await served.search(vector, { k });
          const nearest = isReadOnly ? matches : Matches.parse(matches);
          return { neighbours: nearest.filter(({ similarity }) => similarity >= threshold - FLOAT32_TOLERANCE) };
        });
        return { k, results: await Promise.all(found) };
      },
    }),
    endpoint({
      method: 'post',
      path: '/identify',
      name: 'identify',
      summary: 'Names what each image or vector shows, or says that it is unknown.',
      dimension,
      options: z.object({
        k,
        threshold,
        falseIdentificationRate: z
          .number()
          .gt(0)
          .lt(1)
          .optional()
          .describe('The fraction of strangers that may get a label.'),
        boxes: z.array(box).max(MAX_REQUEST_IMAGES).optional().describe('The parts of the image to identify.'),
      }),
      response: z.object({ results: z.array(isFaceModel ? FaceIdentification : Identification) }),
      async answer(request, signal) {
        const index = requireEditableIndex();
        const {
          images,
          options: { boxes, ...options },
        } = request;
        let found: ReturnType<ImageIndex['identify']>[];
        if (boxes !== undefined) {
          found = [index.identify(await imageToCrop(request, signal), { ...options, boxes })];
        } else if (isFaceModel && images.length > 0) {
          found = (await model.embedFaces(images, 'all', { signal })).map((all) => index.identifyFaces(all, options));
        } else {
          found = (await vectorsOf(request, signal)).map((vector) => index.identify(vector, options));
        }
        // This schema fits every model's answers, because its `faces` is optional.
        const results = (await Promise.all(found)).map((answer) => FaceIdentification.parse(answer));
        for (const answer of results) {
          const parts = answer.boxes ?? answer.faces ?? [answer];
          if (parts.length === 0 && boxes === undefined) metrics.identifications.inc({ result: 'no_face' });
          for (const part of parts) metrics.identifications.inc({ result: part.label === null ? 'unknown' : 'named' });
          const usesIndexThreshold = options.threshold === undefined && options.falseIdentificationRate === undefined;
          if (usesIndexThreshold) metrics.indexThreshold.set(answer.threshold);
        }
        return { results };
      },
    }),
    endpoint({
      method: 'post',
      path: '/items',
      name: 'addItems',
      summary:
        'Enrols all of the images or vectors under one label, or none of them. One that is enrolled already keeps its id.',
      isWrite: true,
      dimension,
      options: z.object({
        label,
        metadata: metadata.optional(),
        box: box.optional().describe('The part of the image to enrol. A face model takes the face in it.'),
        keepImage: z
          .boolean()
          .default(true)
          .describe('Whether the image, or only its face or box, is kept, to show it and to embed it again.'),
      }),
      response: z.object({
        ids: z.array(id),
        warnings: z.array(z.string()).describe('They say what is doubtful about the items, which are enrolled anyway.'),
        doubts,
      }),
      async answer(request, signal) {
        const index = requireEditableIndex();
        const { images, options } = request;
        let inputs: Pick<NewItem, 'image' | 'faces' | 'vector'>[];
        if (options.box !== undefined) {
          inputs = [{ image: await imageToCrop(request, signal) }];
        } else if (isFaceModel && images.length > 0) {
          const facesByImage = await model.embedFaces(images, 'main', { signal });
          inputs = facesByImage.map((all, at) => ({ faces: all, image: images[at] }));
        } else {
          inputs = (await vectorsOf(request, signal)).map((vector, at) => ({ vector, image: images[at] }));
        }
        const enrolled = await index.enrol(inputs.map((input) => ({ ...options, ...input })));
        for (const { kind } of enrolled.flatMap(({ warnings }) => warnings)) metrics.enrolmentWarnings.inc({ kind });
        return {
          ids: enrolled.map((item) => item.id),
          warnings: enrolled.flatMap((item, at) => item.warnings.map(({ message }) => `Image ${at + 1}: ${message}`)),
          doubts: enrolled.flatMap((item) => item.warnings.map((warning) => ({ ...warning, items: [item.id] }))),
        };
      },
    }),
    endpoint({
      method: 'get',
      path: '/items',
      name: 'listItems',
      summary: 'Returns a page of items in the order of their ids.',
      options: z.object({
        label: label.optional(),
        after: z.int().min(0).default(0).describe('The value of `next` in the previous page.'),
        limit: z.int().min(1).max(MAX_LISTED_ITEMS).default(100),
      }),
      response: z.object({ items: z.array(Item), next: id.nullable().describe('It is null on the last page.') }),
      async answer({ options }) {
        // One more item than the limit shows whether another page follows.
        const found = await requireEditableIndex().list({ ...options, limit: options.limit + 1 });
        const items = found.slice(0, options.limit).map((item) => Item.parse(item));
        return { items, next: found.length > items.length ? items.at(-1)?.id : null };
      },
    }),
    endpoint({
      method: 'get',
      path: '/labels',
      name: 'listLabels',
      summary: 'Returns all labels with their numbers of items.',
      options: z.object({}),
      response: z.object({ labels: z.array(z.object({ label, count: z.int() })) }),
      answer: async () => ({ labels: await requireEditableIndex().labels() }),
    }),
    endpoint({
      method: 'get',
      path: '/suspects',
      name: 'listSuspects',
      summary: 'Returns the likely mistakes. It searches for up to 20,000 items, so a large index takes minutes.',
      options: z.object({}),
      response: Suspects,
      async answer() {
        // Requests that arrive during a check share it.
        pendingSuspects ??= requireEditableIndex()
          .suspects()
          .finally(() => (pendingSuspects = undefined));
        const found = await pendingSuspects;
        const unchecked = (await requireEditableIndex().count()) - MAX_CHECKED_ITEMS;
        return Suspects.parse({ suspects: found, ...(unchecked > 0 && { unchecked }) });
      },
    }),
    endpoint({
      method: 'get',
      path: '/items/{id}/thumbnail',
      name: 'getThumbnail',
      summary: "Returns a small square picture of an item's image, face or box.",
      options: z.object({ id }),
      response: 'image/jpeg',
      async answer({ options }) {
        const bytes = await requireEditableIndex().image(options.id);
        if (bytes === null) throw new ApiError(404, `The index has no image of an item ${options.id}.`);
        return await thumbnails.of(bytes, `Item ${options.id}`);
      },
    }),
    ...editEndpoints(requireEditableIndex, thumbnails),
  ];
}
