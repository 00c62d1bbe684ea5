import { SEARCH_FLAGS, type TaskOptions } from '@circlet/worker/tasks';
import type { Command } from '../cli/command.ts';
import { taskCommand } from '../cli/task-command.ts';
import { runTask } from '../operations/use-model.ts';

export const command: Command<TaskOptions<'search'>> = {
  group: 'Use a model',
  summary: 'Find the nearest images to a query',
  description: 'Finds the nearest images to each query by exact cosine similarity, in an index of any size.',
  flags: SEARCH_FLAGS,
  examples: ['search --index=photos.npy --query=photo.jpg --gallery=found.html'],
  run: (options, _args, caller) => taskCommand((context) => runTask('search', options, context), caller),
};
