import { expandArgument } from '@circlet/common';

/** Maps each flag to the aliases that other trainers use. A command's own flag of the same name wins over an alias. */
const OTHER_NAMES: Readonly<Record<string, readonly string[]>> = {
  lr: ['learning-rate', 'base-lr'],
  'batch-size': ['batch', 'bs', 'batchsize', 'global-batch-size'],
  'weight-decay': ['wd'],
  optimizer: ['opt', 'optim', 'optimiser'],
  epochs: ['max-epochs', 'num-epochs', 'n-epochs'],
  steps: ['max-steps', 'num-steps'],
  'image-size': ['img-size', 'input-size', 'imgsz'],
  'embedding-dim': ['embedding-size', 'embedding-dimension', 'embed-dim'],
  pretrained: ['weights', 'initial-weights', 'initial-checkpoint'],
  unlabeled: ['unlabelled'],
  recipe: ['config'],
  hostfile: ['host-file', 'machinefile'],
  decoders: ['num-workers'],
  data: ['data-dir', 'data-path', 'data-root', 'dataset', 'images'],
  images: ['data', 'data-dir', 'input'],
  model: ['checkpoint', 'ckpt'],
  'run-dir': ['out', 'output', 'out-dir', 'output-dir', 'save-dir'],
  out: ['output', 'out-dir', 'output-dir'],
  output: ['out'],
};

/**
 * Rewrites a command line as people type it into the command's own spelling: `--batch_size`, `--batchSize` and `--bs` become
 * `--batch-size`, and `~` becomes the home folder.
 *
 * @param flags - The names of the command's flags.
 */
export function normalizeArguments(args: readonly string[], flags: readonly string[]): string[] {
  return args.map((argument) =>
    expandArgument(argument.replace(/(?<=^--)[\w-]+(?==|$)/, (typed) => flagName(typed, flags))),
  );
}

/** Returns the flag that a name in any spelling means, or the name itself if there is none. */
export function flagName(typed: string, flags: readonly string[]): string {
  const name = typed.replace(/(?<=[a-z])(?=[A-Z])|_/g, '-').toLowerCase();
  return flags.find((flag) => flag === name) ?? flags.find((flag) => OTHER_NAMES[flag]?.includes(name)) ?? typed;
}
