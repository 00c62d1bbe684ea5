import { isIndex } from '@circlet/index';
import { API_FLAGS, MODEL, type TaskOptions } from '@circlet/worker/tasks';
import type { Command } from '../command.ts';
import { taskCommand } from '../task-command.ts';
import { modelSource } from '../../operations/use-index.ts';
import { runTask } from '../../operations/use-model.ts';

export const command: Command<Omit<TaskOptions<'api'>, 'model'> & { readonly model?: string }> = {
  group: 'Use a model',
  summary: 'Serve a model and an index over HTTP',
  description:
    'Serves a model over HTTP, with a page to identify and enrol photos. POST images to /embed, /compare, /search, /identify or /items as the body, as form files, or as JSON with base64. /openapi.json describes every route, and /health and /metrics are for monitoring.',
  flags: [
    {
      name: 'model',
      value: 'FILE',
      help: `${MODEL.help}; default: the model of an index that has one, or else runs/latest`,
    },
    ...API_FLAGS.filter(({ name }) => name !== 'model'),
  ],
  examples: [
    'api --model=runs/latest --index=products',
    'api --index=products --allow-origin=http://localhost:5173',
    'api --index=photos.npy --host=0.0.0.0 --token-file=api.token',
  ],
  run: (options) =>
    taskCommand(async (context) => {
      const { index } = options;
      const model =
        options.model ??
        (index !== undefined && isIndex(index) ? (await modelSource({ index }, true)).model : 'runs/latest');
      return runTask('api', { ...options, model }, context);
    }),
};
