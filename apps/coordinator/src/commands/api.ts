import { API_FLAGS, type TaskOptions } from '@circlet/worker/tasks';
import type { Command } from '../cli/command.ts';
import { taskCommand } from '../cli/task-command.ts';
import { runTask } from '../operations/use-model.ts';

export const command: Command<TaskOptions<'api'>> = {
  group: 'Use a model',
  summary: 'Serve embed, compare and search over HTTP',
  description:
    'Serves a model over HTTP. POST images to /embed, /compare or /search as the body, as form files, or as JSON with base64. GET / describes the model, and /health and /metrics are for monitoring.',
  flags: API_FLAGS,
  examples: ['api --model=runs/latest', 'api --index=photos.npy --host=0.0.0.0 --token-file=api.token'],
  run: (options, _args, caller) => taskCommand((context) => runTask('api', options, context), caller),
};
