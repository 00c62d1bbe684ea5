import type { Command } from '../cli/command.ts';
import { DEVICE, OUTSIDE_LINKS, PLUGIN, THREADS } from '../cli/shared-flags.ts';
import { runInWorker } from '../processes/worker-program.ts';

/** Flags of `search`, as text. */
export interface SearchFlags {
  readonly plugin?: readonly string[];
  readonly index: string;
  readonly query: string;
  readonly model?: string;
  readonly k: string;
  readonly gallery?: string;
  readonly images?: string;
  readonly threads?: string;
  readonly device?: string;
  readonly outsideLinks?: boolean;
  readonly json?: boolean;
}

export const command: Command<SearchFlags> = {
  group: 'Use a model',
  summary: 'Find the nearest images to a query',
  description: 'Finds the nearest images to each query by exact cosine similarity, in an index of any size.',
  flags: [
    {
      name: 'index',
      value: 'PATH',
      help: 'Embeddings file that embed wrote, or a folder or data set to embed first',
      isRequired: true,
    },
    { name: 'query', value: 'PATH', help: 'Query images: one image, a folder or a data set', isRequired: true },
    {
      name: 'model',
      value: 'FILE',
      help: 'Model or run that embeds the queries; default: the one that made the index. An index of images needs it',
    },
    { name: 'k', value: 'N', help: 'Number of neighbours for each query', default: '10' },
    { name: 'gallery', value: 'FILE', help: 'Write the results with their pictures as one self-contained HTML page' },
    {
      name: 'images',
      value: 'PATH',
      help: 'Location of the index’s images, for the gallery; default: where they were embedded',
    },
    OUTSIDE_LINKS,
    { name: 'json', help: 'Print each query with its neighbours as one JSON object on the last line' },
    PLUGIN,
    THREADS,
    DEVICE,
  ],
  examples: ['search --index=photos.npy --query=photo.jpg --gallery=found.html'],
  run: search,
};

/** Finds the nearest of embedded images. Returns the exit code. @throws RunFailedError when that crashed */
export function search(flags: SearchFlags): Promise<number> {
  return runInWorker('search', flags, 'searches');
}
