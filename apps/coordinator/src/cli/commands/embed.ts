import { EXIT } from '@circlet/common';
import { EMBED_FLAGS, type TaskOptions } from '@circlet/worker/tasks';
import type { Command } from '../command.ts';
import { taskCommand } from '../task-command.ts';
import { runTask } from '../../operations/use-model.ts';

export const command: Command<TaskOptions<'embed'>> = {
  group: 'Use a model',
  summary: 'Write the embeddings of images to a file',
  description:
    'Writes the embeddings of images to a file, for other programs or for the command search. After an interruption, the same command resumes. After the images have changed, it updates the file and embeds only what is new.',
  flags: EMBED_FLAGS,
  examples: ['embed --model=runs/latest --images=photos --output=photos.npy'],
  async run(options) {
    const code = await taskCommand((context) => runTask('embed', options, context));
    if (code === EXIT.INTERRUPTED)
      process.stdout.write('The command was interrupted. Run it again to resume from here.\n');
    return code;
  },
};
