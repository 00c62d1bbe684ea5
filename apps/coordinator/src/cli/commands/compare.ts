import { COMPARE_FLAGS } from '@circlet/worker/tasks';
import type { Command } from '../command.ts';
import { taskCommand } from '../task-command.ts';
import { compare, type CompareOptions } from '../../operations/use-model.ts';

export const command: Command<Omit<CompareOptions, 'images'>> = {
  group: 'Use a model',
  summary: 'Tell whether two images show the same thing',
  description:
    'Tells whether two images show the same thing, by the threshold that was calibrated with the model. The exit code is 0 for both answers.',
  arguments: '[images...]',
  flags: COMPARE_FLAGS,
  examples: ['compare a.jpg b.jpg', 'compare a.jpg b.jpg --model=runs/latest --far=0.01 --json'],
  run: (options, images) => taskCommand((context) => compare({ ...options, images }, context)),
};
