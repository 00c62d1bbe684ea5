import { EVALUATE_FLAGS } from '@circlet/worker/tasks';
import type { Command } from '../command.ts';
import { integer } from '../shared-flags.ts';
import { taskCommand } from '../task-command.ts';
import { evaluate, type EvaluateOptions } from '../../operations/use-model.ts';
import { MAX_WORKERS } from '../../cluster/settings/parse-values.ts';

export const command: Command<EvaluateOptions> = {
  group: 'Use a model',
  summary: 'Measure retrieval, re-identification or verification',
  description: 'Evaluates a model on images: retrieval, re-identification, verification, IJB or MegaFace.',
  flags: [
    ...EVALUATE_FLAGS,
    {
      name: 'workers',
      value: 'N',
      help: 'Number of processes that share MegaFace’s distractors, on one GPU each',
      default: '1',
      parse: integer(1, MAX_WORKERS),
    },
  ],
  examples: [
    'evaluate --model=runs/latest',
    'evaluate --model=runs/latest --save-threshold',
    '# With images such as lfw/NAME/NAME_0001.jpg:',
    'evaluate --model=runs/latest --data=lfw --pairs=lfw/pairs.txt',
  ],
  run: (options) => taskCommand((context) => evaluate(options, context)),
};
