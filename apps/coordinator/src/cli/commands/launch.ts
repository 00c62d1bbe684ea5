import { section } from '@circlet/common';
import { presetNames } from '@circlet/recipe';
import { OPTIMIZERS } from '@circlet/recipe/internal';
import type { Command } from '../command.ts';
import { FACE_FLAGS } from '../face-flags.ts';
import {
  DEVICE,
  integer,
  LABEL_FLAGS,
  OUTPUT_FLAGS,
  OUTSIDE_LINKS,
  PLUGIN,
  PORT_RANGE,
  PRETRAINED_FLAGS,
  SET,
  THREADS,
  TIMEOUT_FLAGS,
} from '../shared-flags.ts';
import { LAUNCH_DEFAULTS } from '../../operations/coordinate.ts';
import type { LaunchFlags } from '../../operations/resolve-launch.ts';
import { launch } from '../../operations/launch.ts';
import { MAX_WORKERS } from '../../cluster/settings/parse-values.ts';

/** The first heading of the help, under which `train` and `serve` also list their own flags. */
export const COMMON_FLAGS = 'Common flags';

/** The help heading of the multi-node flags. It is exported so that `circlet serve` can leave these flags out. */
export const MULTI_NODE = 'Multi-node (docs/scale/multi-node.md)';

/** Workers that waited longer than a week would hold their memory and devices as if for ever. */
const MAX_WAIT_SECONDS = 7 * 24 * 3600;
/** A join token must expire, at the latest after a year. */
const MAX_TOKEN_MINUTES = 366 * 24 * 60;

/** Passes a flag's value on unchecked, because the schema of the recipe validates it later. */
const recipeValue = (_flag: string, value: unknown): number | string =>
  typeof value === 'number' ? value : String(value);

export const command: Command<LaunchFlags> = {
  group: 'Train',
  summary: 'Train on this machine, or on several nodes',
  description: `Trains with workers on this machine. Under srun, mpirun, torchrun or a Kubernetes Indexed Job, the same command on every node is one run. The built-in recipes are ${presetNames.join(', ')}; --recipe=paper lists one for each row of the paper's tables (docs/train/paper.md).

Ctrl-C finishes the step, saves a checkpoint and exits; a second one exits at once. Afterwards runs/latest holds report/index.html, report.json, recipe.yaml, model.safetensors and the checkpoints.`,
  flags: [
    ...section(COMMON_FLAGS, [
      {
        name: 'recipe',
        value: 'NAME|FILE',
        help: 'Built-in recipe or YAML file; default: emoji-quickstart, photos-quickstart with --data, or the resumed run’s',
      },
      {
        name: 'data',
        value: 'PATH',
        help: 'Training images, such as a folder with a subfolder for each class (docs/train/data.md). Repeat it for several data sets, with PATH,weight=N for one that an epoch visits N times',
      },
      {
        name: 'validate-on',
        value: 'PATH',
        help: 'Verification set to score during training, such as lfw.bin, FOLDER,pairs=pairs.txt or FOLDER,kind=cfp-fp; repeatable',
        isRepeatable: true,
      },
      {
        name: 'pretrained',
        value: 'PATH',
        help: 'Pretrained weights: a PyTorch or safetensors file, any network as ONNX, a run’s folder, or hf://OWNER/NAME',
      },
      {
        name: 'workers',
        value: 'N',
        help: 'Number of worker processes on all nodes; default: one for each GPU, 2 on a CPU, or the resumed run’s',
        parse: integer(1, MAX_WORKERS),
      },
      {
        name: 'hosts',
        value: 'A,B,…',
        help: 'Start the run on these hosts over ssh; it continues when the terminal closes',
      },
      {
        name: 'batch-size',
        value: 'N',
        help: 'Global batch size over all workers; a P×K sampler keeps its K, and the learning rate stays as it is',
        parse: integer(1),
      },
      { name: 'lr', value: 'RATE', help: 'Peak learning rate', parse: recipeValue },
      {
        name: 'epochs',
        value: 'N',
        help: 'Number of epochs, which also sets the length of the learning-rate schedule',
        parse: recipeValue,
      },
      SET,
      { name: 'check', help: 'Check the flags and print the resulting recipe, without training' },
      {
        name: 'run-dir',
        value: 'FOLDER',
        help: 'Folder or s3:// URL of this run; a multi-node job resumes a run that is there, and other runs refuse it; default: a new one, named after the time and the recipe',
      },
      {
        name: 'resume',
        value: 'RUN',
        help: 'Resume from the last checkpoint of a run, such as runs/latest or s3://bucket/run',
      },
    ]),
    ...section('More overrides of the recipe', [
      {
        name: 'more-data',
        value: 'PATH',
        help: 'A further data set, the same as a repeated --data',
        isRepeatable: true,
      },
      ...PRETRAINED_FLAGS,
      {
        name: 'teacher',
        value: 'MODEL',
        help: 'Trained model whose embeddings this one learns (knowledge distillation): anything that --model takes',
      },
      { name: 'unlabeled', help: 'Learn from the teacher alone, so that the images need no labels' },
      { name: 'optimizer', value: 'NAME', help: `Optimizer: ${Object.keys(OPTIMIZERS).join(', ')}` },
      { name: 'weight-decay', value: 'RATE', help: 'Weight decay of the optimizer', parse: recipeValue },
      { name: 'image-size', value: 'N|HxW', help: 'Size in pixels to which images are resized' },
      { name: 'embedding-dim', value: 'N', help: 'Number of dimensions of an embedding', parse: recipeValue },
      {
        name: 'precision',
        value: 'TYPE',
        help: 'Compute in fp32, bf16 or fp16; auto is bf16 if every worker supports it. Losses stay in fp32',
      },
      {
        name: 'steps',
        value: 'N',
        help: 'Stop after this many steps, without shortening the schedule',
        parse: recipeValue,
      },
      {
        name: 'validate-every',
        value: 'N',
        help: 'Evaluate on the held-out classes and verification sets every N steps, as well as at the end',
        parse: recipeValue,
      },
      {
        name: 'seed',
        value: 'N',
        help: 'Seed of the initial weights, the shuffling and the augmentation',
        parse: recipeValue,
      },
      PLUGIN,
    ]),
    ...LABEL_FLAGS,
    ...section('Links', [OUTSIDE_LINKS]),
    ...section('Faces', FACE_FLAGS),
    ...section('Hardware', [
      { ...THREADS, parse: recipeValue },
      DEVICE,
      {
        name: 'decoders',
        value: 'N',
        help: 'Image-decoding processes for each worker; default: 1 on the CPU, up to 16 on a GPU',
        parse: recipeValue,
      },
    ]),
    ...section(MULTI_NODE, [
      {
        name: 'hostfile',
        value: 'FILE',
        help: 'Like --hosts, for the hosts in a file, one on each line as for mpirun',
      },
      {
        name: 'standalone',
        help: 'Train alone, as a job of one task, even if Slurm, MPI, torchrun or Kubernetes has started others',
      },
      {
        name: 'nodes',
        value: 'N',
        help: 'Number of tasks that run this command; default: the scheduler’s, or WORLD_SIZE',
        parse: integer(1, MAX_WORKERS),
      },
      {
        name: 'node-rank',
        value: 'N',
        help: 'Index of this task, from 0; default: the scheduler’s',
        parse: integer(0),
      },
      {
        name: 'rendezvous',
        value: 'HOST[:PORT]',
        help: 'Address of task 0, where the tasks meet; default: MASTER_ADDR, or the scheduler’s first node',
      },
      {
        name: 'rendezvous-timeout',
        value: 'SECONDS',
        help: 'Time to wait for all tasks to start and connect',
        default: String(LAUNCH_DEFAULTS.rendezvousTimeout),
        parse: integer(1, 86_400),
      },
      PORT_RANGE,
    ]),
    ...section('Elastic training', [
      {
        name: 'min-workers',
        value: 'N',
        help: 'Fewest workers that training continues with; default: 1',
        parse: integer(1),
      },
      {
        name: 'max-workers',
        value: 'N',
        help: 'Most workers that train, while others wait as spares; default: one for every 16 images of the batch, or for each micro-batch of a set size',
        parse: integer(1),
      },
      {
        name: 'min-dwell',
        value: 'SECONDS',
        help: 'Minimum training time before the run resizes to admit new workers',
        default: String(LAUNCH_DEFAULTS.minDwell),
        parse: integer(0),
      },
      {
        name: 'worker-wait',
        value: 'SECONDS',
        help: 'Time to wait for replacements before an absent host is left out, or a run with too few workers ends',
        default: String(LAUNCH_DEFAULTS.workerWait),
        parse: integer(0),
      },
      {
        name: 'coordinator-wait',
        value: 'SECONDS',
        help: 'Time that workers keep training without a coordinator, waiting for take-over',
        default: String(LAUNCH_DEFAULTS.coordinatorWait),
        parse: integer(0, MAX_WAIT_SECONDS),
      },
      {
        name: 'max-failures',
        value: 'N',
        help: 'Quarantine a host or worker for 5 minutes after N failures in 10 minutes; with 0 it always restarts after 2 s',
        default: String(LAUNCH_DEFAULTS.maxFailures),
        parse: integer(0),
      },
      ...TIMEOUT_FLAGS,
    ]),
    ...section('Security (docs/scale/security.md)', [
      {
        name: 'security',
        value: 'MODE',
        help: 'Protection of the traffic: plain, authenticated or encrypted; default: encrypted between hosts',
      },
      {
        name: 'token-minutes',
        value: 'N',
        help: 'Lifetime of a join token; newer tokens replace it while the run lasts',
        default: String(LAUNCH_DEFAULTS.tokenMinutes),
        parse: integer(1, MAX_TOKEN_MINUTES),
      },
    ]),
    ...section('Runs', [
      {
        name: 'allow-changed-images',
        help: 'Resume although the images differ from those of the checkpoint; their names and sizes must be the same',
      },
      { name: 'runs', value: 'FOLDER', help: 'Folder in which runs are created', default: 'runs' },
    ]),
    ...section('Output', [
      ...OUTPUT_FLAGS,
      {
        name: 'trace',
        value: 'FILE',
        help: 'Write a timeline of all workers for ui.perfetto.dev; default: trace.json in the run’s folder',
        isValueOptional: true,
      },
      {
        name: 'trace-steps',
        value: 'N',
        help: 'Number of final steps that the timeline covers',
        default: String(LAUNCH_DEFAULTS.traceSteps),
        parse: integer(1),
      },
      { name: 'tensorflow-log', help: 'Show TensorFlow’s own log' },
    ]),
  ],
  examples: [
    'launch --recipe=face-r100 --data=PATH --validate-on=lfw.bin --workers=8',
    'launch --resume=runs/latest',
    '# On two hosts of four GPUs. For more, --check --workers=N advises on the batch and the learning rate:',
    'launch --recipe=face-r100 --data=PATH --validate-on=lfw.bin --hosts=a,b --run-dir=runs/face',
    '# With very many classes, shard the class weights over the workers and sample a tenth of them in each step:',
    'launch --recipe=face-r100 --data=PATH --validate-on=lfw.bin --workers=8 --set=head.sharded=true --set=head.sampleRate=0.1',
  ],
  run: (flags) => launch(flags, 'launch'),
};
