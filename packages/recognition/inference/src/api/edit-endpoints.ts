// The endpoints that correct an index, and those for the pictures that grouping has left alone.
import type { ImageIndex } from '@circlet/index';
import { curatorOf } from '@circlet/index/internal';
import * as z from 'zod';
import { type Endpoint, endpoint } from './endpoints.ts';
import { MAX_EDITED_ITEMS, MAX_LISTED_ITEMS } from './limits.ts';
import { ApiError } from './responses.ts';
import type { Thumbnails } from './thumbnails.ts';

export const id: z.ZodInt = z.int().min(1).describe('The id of an item.');
export const label: z.ZodString = z
  .string()
  .min(1)
  .meta({ description: 'The name of the thing or person, in printable characters.', examples: ['blue-mug'] });
export const suspectKind: z.ZodType<'misfiled' | 'same-thing' | 'copy'> = z.enum(['misfiled', 'same-thing', 'copy']);

const ids = z
  .union([id, z.array(id).min(1).max(MAX_EDITED_ITEMS)])
  .describe('The ids of items. One that is gone is passed over.');
const from = label.optional().describe('Items that no longer have this label are passed over.');
const key = z.string().min(1).describe('The key of a lone picture.');

const Removed = z.object({ removed: z.int().describe('The number of items that were erased.') });
const Moved = z.object({
  moved: z.int().describe('The number of items that were given the label.'),
  warnings: z.array(z.string()).optional().describe('They name another label that is spelt almost the same.'),
});
const WRITE = { method: 'post', isWrite: true, hasNoImages: true } as const;

/** @param index - Returns the served index, or throws if there is none. */
export function editEndpoints(index: () => ImageIndex, thumbnails: Thumbnails): Endpoint[] {
  const curator = (): ReturnType<typeof curatorOf> => curatorOf(index());
  const selection = (options: { from?: string | undefined; ids?: number | number[] | undefined }) => ({
    label: options.from,
    ids: options.ids === undefined ? undefined : [options.ids].flat(),
  });
  async function movedTo(name: string, moved: number): Promise<z.output<typeof Moved>> {
    const warnings = moved === 0 ? [] : await curator().checkSpelling(name);
    return { moved, ...(warnings.length > 0 && { warnings: warnings.map(({ message }) => message) }) };
  }

  return [
    endpoint({
      method: 'delete',
      path: '/items',
      name: 'removeLabel',
      summary: 'Erases all items of a label.',
      isWrite: true,
      options: z.object({ label }),
      response: Removed,
      answer: async ({ options }) => ({ removed: await index().remove(options) }),
    }),
    endpoint({
      method: 'delete',
      path: '/items/{id}',
      name: 'removeItem',
      summary: 'Erases an item.',
      isWrite: true,
      options: z.object({ id }),
      response: Removed,
      async answer({ options }) {
        if ((await index().remove(options.id)) > 0) return { removed: 1 };
        throw new ApiError(404, `There is no item ${options.id}. GET /items lists them.`);
      },
    }),
    endpoint({
      ...WRITE,
      path: '/items/{id}/move',
      name: 'moveItem',
      summary: 'Gives an item another label.',
      options: z.object({ id, label }),
      response: Moved,
      async answer({ options }) {
        if ((await index().move(options.id, options.label)) > 0) return await movedTo(options.label, 1);
        throw new ApiError(404, `There is no item ${options.id}. GET /items lists them.`);
      },
    }),
    endpoint({
      ...WRITE,
      path: '/items/move',
      name: 'moveItems',
      summary: 'Gives several items another label, in one write.',
      options: z.object({ ids, label, from }),
      response: Moved,
      answer: async ({ options }) =>
        await movedTo(options.label, await curator().relabel('move', selection(options), options.label)),
    }),
    endpoint({
      ...WRITE,
      path: '/items/split',
      name: 'splitItems',
      summary: 'Moves several items to a new unnamed group, in one write.',
      options: z.object({ ids, from }),
      response: z.object({ label }),
      answer: async ({ options }) => ({ label: await curator().split(selection(options)) }),
    }),
    endpoint({
      ...WRITE,
      path: '/items/remove',
      name: 'removeItems',
      summary: 'Erases several items, in one write.',
      options: z.object({ ids, from }),
      response: Removed,
      answer: async ({ options }) => ({ removed: await curator().remove(selection(options)) }),
    }),
    ...(['rename', 'merge'] as const).map((action) =>
      endpoint({
        ...WRITE,
        path: `/labels/${action}`,
        name: `${action}Label`,
        summary:
          action === 'rename' ? 'Gives a label a name that is not in use.' : 'Gives all items of a label another one.',
        options: z.object({ from: label, to: label, ids: ids.optional().describe('Other items keep the label.') }),
        response: Moved,
        answer: async ({ options }) =>
          await movedTo(options.to, await curator().relabel(action, selection(options), options.to)),
      }),
    ),
    endpoint({
      ...WRITE,
      path: '/items/undo',
      name: 'undoRelabelling',
      summary:
        'Reverses the last rename, merge, move or split of items that have the label `from`, and had `to` before.',
      options: z.object({ ids, from: label, to: label }),
      response: Moved.pick({ moved: true }),
      answer: async ({ options }) => ({ moved: await curator().undo(selection(options), options.to) }),
    }),
    endpoint({
      ...WRITE,
      path: '/suspects/dismiss',
      name: 'dismissSuspect',
      summary: 'Records that a suspect is no mistake, so that it is never listed again.',
      options: z.object({ kind: suspectKind, item: id, other: id }),
      response: z.object({}),
      async answer({ options }) {
        await curator().dismiss(options.kind, options.item, options.other);
        return {};
      },
    }),
    endpoint({
      method: 'get',
      path: '/alone',
      name: 'listLonePictures',
      summary: 'Returns a page of the images or faces that `circlet group` has put in no group. A page may be empty.',
      options: z.object({
        after: z
          .string()
          .regex(/^[0-9a-f]*$/)
          .default('')
          .describe('The value of `next` in the previous page.'),
      }),
      response: z.object({ keys: z.array(key), next: z.string().nullable().describe('It is null on the last page.') }),
      answer: ({ options }) => curator().alone.list(options.after),
    }),
    endpoint({
      method: 'get',
      path: '/alone/thumbnail',
      name: 'getLoneThumbnail',
      summary: 'Returns a small square picture of a lone image or face.',
      options: z.object({ key }),
      response: 'image/jpeg',
      async answer({ options }) {
        const bytes = await curator().alone.image(options.key);
        if (bytes === null) throw new ApiError(404, 'This picture is not alone, or its file has changed or gone.');
        return await thumbnails.of(bytes, 'The picture');
      },
    }),
    endpoint({
      ...WRITE,
      path: '/alone/name',
      name: 'nameLonePictures',
      summary: 'Enrols lone pictures under a label. One that is no longer alone is passed over.',
      options: z.object({ keys: z.array(key).min(1).max(MAX_LISTED_ITEMS), label }),
      response: z.object({
        ids: z.array(id),
        warnings: z.array(z.string()).describe('They say what is doubtful about the items, which are enrolled anyway.'),
      }),
      async answer({ options }) {
        const enrolled = await curator().alone.name(options.keys, options.label);
        const messages = enrolled.flatMap(({ warnings }) => warnings.map(({ message }) => message));
        return { ids: enrolled.map((item) => item.id), warnings: [...new Set(messages)] };
      },
    }),
  ];
}
