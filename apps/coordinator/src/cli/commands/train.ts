import { section, UsageError } from '@circlet/common';
import { MODES } from '../../operations/auto-recipe/situation.ts';
import type { Command } from '../command.ts';
import { FACE_FLAGS } from '../face-flags.ts';
import { integer, LABEL_FLAGS, OUTPUT_FLAGS, OUTSIDE_LINKS, PRETRAINED_FLAGS, TIMEOUT_FLAGS } from '../shared-flags.ts';
import { DEFAULT_MINUTES, DEFAULT_MODEL, train, type TrainOptions } from '../../operations/train.ts';
import { MAX_WORKERS } from '../../cluster/settings/parse-values.ts';
import { command as launch, COMMON_FLAGS } from './launch.ts';

const FLAGS_OF_LAUNCH: readonly string[] = [
  ...['lr', 'weight-decay', 'image-size', 'precision', 'epochs', 'steps', 'seed', 'set', 'plugin'],
  ...['teacher', 'unlabeled', 'validate-every', 'validate-on'],
  ...['threads', 'device', 'decoders', 'resume', 'runs', 'run-dir'],
  ...['hosts', 'hostfile', 'standalone', 'nodes', 'node-rank', 'rendezvous', 'rendezvous-timeout', 'port-range'],
  ...[...PRETRAINED_FLAGS, ...FACE_FLAGS, ...LABEL_FLAGS, ...TIMEOUT_FLAGS, ...OUTPUT_FLAGS].map(({ name }) => name),
];

export const command: Command<TrainOptions> = {
  group: 'Train',
  summary: 'Fine-tune a pretrained model on your photos, with no recipe',
  description: `Looks at your photos and this machine, chooses a recipe, prints why, and trains with it. A first model, the pretrained one with whitening, is saved before training begins. The best candidate on validation classes is kept, and is evaluated beside the pretrained model on held-out classes. Under a scheduler such as Slurm, one recipe is chosen for all GPUs of the job, and a restart with the same --run-dir keeps it.

Afterwards runs/latest holds the model, its report and recipe.yaml, which you can edit and pass to launch --recipe.`,
  arguments: '[data]',
  flags: [
    ...section(COMMON_FLAGS, [
      { name: 'data', value: 'PATH', help: 'Photos to train on, if they are not given as the argument' },
      {
        name: 'pretrained',
        value: 'NAME|PATH',
        help: `Model to start from: hf://OWNER/NAME, a folder with such a model’s files, any network as an ONNX file, or a run; default: ${DEFAULT_MODEL}, or SFace with --faces`,
      },
      {
        name: 'mode',
        value: MODES.join('|'),
        help: 'Train a linear layer on the frozen backbone, fine-tune in few steps, or fine-tune the whole network in full; default: probe for few images, else quick on a CPU and fine-tune on a GPU',
      },
      {
        name: 'minutes',
        value: 'N',
        help: `Time for the whole command, at the speed measured on this machine, without the time of --validate-on; default: ${DEFAULT_MINUTES}, but no limit with --mode=fine-tune, on a GPU unless --mode=quick, or with both --epochs and --image-size`,
        parse(flag, value) {
          const minutes = Number(value);
          if (minutes > 0 && minutes < Infinity) return minutes;
          throw new UsageError(`${flag}: expected a number of minutes above 0, got '${String(value)}'`);
        },
      },
      {
        name: 'workers',
        value: 'N',
        help: 'Number of worker processes; default: one for each GPU when fine-tuning, else 1',
        parse: integer(1, MAX_WORKERS),
      },
      {
        name: 'batch-size',
        value: 'N',
        help: 'Global batch size over all workers; the learning rate is chosen to suit it, unless --lr sets one',
        parse: integer(1),
      },
      OUTSIDE_LINKS,
      { name: 'check', help: 'Print the chosen recipe, without training; it times this machine only with --minutes' },
    ]),
    ...launch.flags.filter(({ name }) => FLAGS_OF_LAUNCH.includes(name)),
  ],
  examples: [
    'train photos',
    'train photos --minutes=4',
    'train products.csv --pretrained=hf://timm/resnet18.a1_in1k --mode=fine-tune',
    '# Write the recipe for 16 GPUs to a file, also on a machine that has none:',
    'train photos --check --device=gpu --workers=16 > recipe.yaml',
  ],
  run(options, [data = options.data]) {
    if (options.data !== undefined && data !== options.data) {
      throw new UsageError(
        `Both ${data} and --data=${options.data} name the photos to train on. Pass only one of them.`,
      );
    }
    return train({ ...options, data });
  },
};
