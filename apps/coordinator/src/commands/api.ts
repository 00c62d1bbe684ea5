import { API_FLAGS, type TaskOptions } from '@circlet/worker/tasks';
import type { Command } from '../cli/command.ts';
import { taskCommand } from '../cli/task-command.ts';
import { runTask } from '../operations/use-model.ts';

export const command: Command<TaskOptions<'api'>> = {
  group: 'Use a model',
  summary: 'Serve a model and an index over HTTP',
  description:
    'Serves a model over HTTP, with a page to identify and enrol photos. POST images to /embed, /compare, /search, /identify or /items as the body, as form files, or as JSON with base64. /openapi.json describes every route, and /health and /metrics are for monitoring.',
  flags: API_FLAGS,
  examples: [
    'api --model=runs/latest --index=products',
    'api --index=products --allow-origin=http://localhost:5173',
    'api --index=photos.npy --host=0.0.0.0 --token-file=api.token',
  ],
  run: (options, _args, caller) => taskCommand((context) => runTask('api', options, context), caller),
};
