import { readable, UsageError } from '@circlet/common';
import { isIndex } from '@circlet/index';
import { SEARCH_FLAGS, type TaskOptions } from '@circlet/worker/tasks';
import type { Command } from '../command.ts';
import { type IndexContext, indexCommand, THRESHOLD } from '../index-command.ts';
import { taskCommand } from '../task-command.ts';
import { queryIndex } from '../../operations/use-index.ts';
import { runTask } from '../../operations/use-model.ts';

export const command: Command<TaskOptions<'search'>> = {
  group: 'Use a model',
  summary: 'Find the nearest images to a query',
  description:
    'Finds the nearest images to each query by cosine similarity, in an index of any size. The search is exact, except in PostgreSQL.',
  flags: [...SEARCH_FLAGS, THRESHOLD],
  examples: [
    'search --index=photos.npy --query=photo.jpg --gallery=found.html',
    'search --index=products --query=photo.jpg --threshold=0.8',
  ],
  run: (options) =>
    isIndex(options.index)
      ? indexCommand((context) => searchIndex(options, context), options.json)
      : taskCommand((context) => runTask('search', options, context)),
};

/** Searches an index that `circlet index add` made. */
async function searchIndex(options: TaskOptions<'search'>, context: IndexContext): Promise<object> {
  if ((options.gallery ?? options.images) !== undefined) {
    throw new UsageError(
      '--gallery and --images need an embeddings file or images. To see an index, use the page of: circlet api',
    );
  }
  const { k, threads } = options as { k: number; threads?: number };
  const found = await queryIndex(
    [options.query],
    { ...options, threads },
    context,
    async (index, { item, name, className, vector }) => {
      const neighbours = await index.search(vector, { k, threshold: options.threshold });
      context.onLine(readable(name, 200));
      if (neighbours.length === 0) context.onLine('     no match');
      neighbours.forEach(({ id, label, similarity }, rank) => {
        context.onLine(`${String(rank + 1).padStart(6)}  ${similarity.toFixed(4).padStart(7)}  ${label} (item ${id})`);
      });
      return { query: { item, id: name, class: className }, neighbours };
    },
  );
  return { ...found, k };
}
