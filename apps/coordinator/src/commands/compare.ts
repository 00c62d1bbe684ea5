import { commandLine, UsageError } from '@circlet/common';
import type { Caller } from '../caller.ts';
import type { Command } from '../cli/command.ts';
import { DEVICE, LATEST_MODEL, PLUGIN, THREADS } from '../cli/shared-flags.ts';
import { runInWorker } from '../processes/worker-program.ts';

export const command: Command<object> = {
  group: 'Use a model',
  summary: 'Tell whether two images show the same thing',
  description:
    'Tells whether two images show the same thing, by the threshold that was calibrated with the model. The exit code is 0 for both answers.',
  arguments: '[images...]',
  flags: [
    LATEST_MODEL,
    {
      name: 'threshold',
      value: 'COSINE',
      help: 'Similarity from which two images count as the same; default: the model’s',
    },
    {
      name: 'far',
      value: 'RATE',
      help: 'Use the model’s stricter threshold for this false accept rate: 0.01, 0.001 or 0.0001',
    },
    { name: 'json', help: 'Print the answer, the similarity, the threshold and its error rates as one JSON object' },
    PLUGIN,
    THREADS,
    DEVICE,
  ],
  examples: ['compare a.jpg b.jpg', 'compare a.jpg b.jpg --model=runs/latest --far=0.01 --json'],
  run: compare,
};

/** @throws UsageError, RunFailedError */
function compare(flags: object, images: readonly string[], caller?: Caller): Promise<number> {
  if (images.length !== 2) {
    throw new UsageError(
      `Expected two images, got ${images.length}. Name them as in: ${commandLine('compare')} a.jpg b.jpg`,
    );
  }
  const [first, second] = images;
  return runInWorker('compare', { ...flags, first, second }, 'compares', caller);
}
