import { existsSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { commandLine, expandHome, UsageError } from '@circlet/common';
import { classSizes, type HoldOutRule, labelOptionsOf, openDataset, typicalImageSize } from '@circlet/data';
import { chooseGpus, hasNativeBf16 } from '@circlet/tensorflow/hardware';
import { chooseRecipe, type RecipeChoice } from '../auto-recipe/choose-recipe.ts';
import { chooseSplit } from '../auto-recipe/choose-split.ts';
import { type Mode, MODES } from '../auto-recipe/situation.ts';
import type { Caller } from '../caller.ts';
import { type Command, parserOf } from '../cli/command.ts';
import { coordinate, type LaunchFlags } from '../operations/coordinate.ts';
import { threadsOf } from '../settings/defaults.ts';
import { imageSizeOf, overridesOf } from '../settings/effective-recipe.ts';
import { deviceChoice, MOST_WORKERS, wholeNumber } from '../settings/parse-values.ts';
import { LABEL_FLAGS, OUTPUT_FLAGS, OUTSIDE_LINKS, TIMEOUT_FLAGS } from '../cli/shared-flags.ts';
import { storedModel } from '../cli/stored-model.ts';
import { resolveTask } from '../launchers/task.ts';
import { eventReporter } from '../output/json-reporter.ts';
import { type PretrainedOptions, type PretrainedSections, pretrainedSections } from '../pretrained/pretrained-model.ts';
import { command as launch, reporterOf } from './launch.ts';

interface TrainFlags extends LaunchFlags {
  readonly mode?: string;
  readonly outsideLinks?: boolean;
}

const DEFAULT_MODEL = 'hf://facebook/dinov2-small';

const FLAGS_OF_LAUNCH: readonly string[] = [
  ...['lr', 'batch-size', 'weight-decay', 'image-size', 'precision', 'epochs', 'steps', 'seed', 'set'],
  ...['threads', 'device', 'decoders', 'standalone', 'runs', 'run-dir'],
  ...[...LABEL_FLAGS, ...TIMEOUT_FLAGS, ...OUTPUT_FLAGS].map(({ name }) => name),
];

export const command: Command<TrainFlags> = {
  group: 'Train',
  summary: 'Fine-tune a pretrained model on your photos, with no recipe',
  description: `Looks at your photos and this machine, chooses a recipe, prints why, and trains with it. The untouched pretrained model is evaluated on the same held-out images, and is kept if it is better.

Afterwards runs/latest holds the model, its report and recipe.yaml, which you can edit and pass to launch --recipe.`,
  arguments: '[data]',
  flags: [
    { name: 'data', value: 'PATH', help: 'Photos to train on, if they are not given as the argument' },
    {
      name: 'pretrained',
      value: 'NAME|FOLDER',
      help: `Model to start from: hf://OWNER/NAME, a folder with such a model’s files, or a run; default: ${DEFAULT_MODEL}`,
    },
    {
      name: 'mode',
      value: MODES.join('|'),
      help: 'Train a linear layer on the frozen backbone, the whole network for about ten minutes on a CPU, or the whole network in full; default: probe for few images, else quick on a CPU and fine-tune on a GPU',
    },
    {
      name: 'workers',
      value: 'N',
      help: 'Number of worker processes; default: one for each GPU when fine-tuning, else 1',
    },
    OUTSIDE_LINKS,
    { name: 'check', help: 'Print the chosen recipe, without training' },
    ...launch.flags.filter(({ name }) => FLAGS_OF_LAUNCH.includes(name)),
  ],
  examples: [
    'train photos',
    'train products.csv --pretrained=hf://timm/resnet18.a1_in1k --mode=fine-tune',
    '# Write the recipe to a file, for example to launch it on a cluster:',
    'train photos --check > recipe.yaml',
  ],
  run: train,
};

async function train(flags: TrainFlags, [data = flags.data]: readonly string[], caller?: Caller): Promise<number> {
  if (data === undefined) throw new UsageError(`Name the photos to train on, as in: ${commandLine('train')} photos`);
  if (data !== (flags.data ?? data)) {
    throw new UsageError(`Both ${data} and --data=${flags.data} name the photos to train on. Pass only one of them.`);
  }
  if (flags.check !== true && (resolveTask(process.env, flags)?.size ?? 1) > 1) {
    throw new UsageError(
      `train runs on one machine, but a launcher started several tasks. Write its recipe with ${commandLine('train')} ${data} --check > recipe.yaml, and start ${commandLine('launch')} --recipe=recipe.yaml under the launcher.`,
    );
  }
  using reporter = caller === undefined ? reporterOf(flags) : eventReporter(caller.emit, Date.now);
  // With --check, the standard output holds nothing but the recipe.
  const log: PretrainedOptions['log'] = (level, text) =>
    flags.check === true ? void process.stderr.write(`${text}\n`) : reporter[level](text);
  const source = expandHome(data);
  const { recipe, numWorkers, reasons } = await choose(source, flags, log);
  for (const [topic, text] of reasons) log('note', `${topic.padEnd(12)}${text}`);
  const overridden = (['lr', 'steps', 'set'] as const).some((flag) => flags[flag] !== undefined);
  if (overridden) log('note', 'Your flags override these choices; recipe.yaml holds the result.');

  const launchFlags: LaunchFlags = {
    ...parserOf('launch', launch).opts<LaunchFlags>(),
    ...flags,
    recipeText: JSON.stringify(recipe),
    data: source,
    workers: String(numWorkers),
    set: [...(flags.outsideLinks === true ? ['data.outsideLinks=true'] : []), ...(flags.set ?? [])],
  };
  const { pretrained: _inRecipe, ...rest } = launchFlags;
  return await coordinate(rest, 'launch', reporter, caller, undefined);
}

/** Reads the data before the model, so that a fault of the data costs no download. */
async function choose(source: string, flags: TrainFlags, log: PretrainedOptions['log']): Promise<RecipeChoice> {
  // An invalid override counts as absent here, and the recipe's schema reports it afterwards.
  const overrides = overridesOf(flags);
  const mode = modeOf(flags, overrides);
  const batchSize = flags.batchSize === undefined ? undefined : wholeNumber('--batch-size', flags.batchSize, 4);
  const [epochs, steps] = [overrides['epochs'], overrides['maxSteps']].map(positive);
  const workers = flags.workers === undefined ? undefined : wholeNumber('--workers', flags.workers, 1, MOST_WORKERS);
  const size = flags.imageSize === undefined ? undefined : imageSizeOf(flags.imageSize);
  const { gpus } = await chooseGpus(deviceChoice(flags.device), process.env);
  const outsideLinks = flags.outsideLinks === true || overrides['data.outsideLinks'] === 'true';
  await using dataset = await openDataset(source, { ...labelOptionsOf(flags), outsideLinks });
  const split = chooseSplit(dataset, holdOutRuleOf(overrides));
  const imageSize = await typicalImageSize(dataset);
  if (imageSize === null) {
    throw new UsageError(
      `No sampled image of ${source} can be decoded. ${commandLine('inspect')} ${source} shows why.`,
    );
  }
  const start = flags.pretrained ?? DEFAULT_MODEL;
  const run = isRun(expandHome(start)) ? sectionsOfRun(expandHome(start)) : null;
  const pretrained = run ?? (await pretrainedSections(start, { log, withWeights: false }));
  const isProbed = run?.model.linearProbe === true;
  if (isProbed && (mode ?? 'probe') !== 'probe') {
    throw new UsageError(
      `${start} holds a linear probe, which cannot be fine-tuned. Pass --pretrained with its backbone, or leave it out.`,
    );
  }
  const threads = flags.threads === undefined ? null : wholeNumber('--threads', flags.threads, 1);
  const choice = chooseRecipe({
    split,
    imageSize,
    pretrained,
    numGpus: gpus.length,
    numCores: threadsOf(threads, flags.threads, 1).value,
    isBf16:
      hasNativeBf16(gpus) && [undefined, 'auto', 'bf16'].some((precision) => precision === overrides['precision']),
    fixed: {
      ...{ mode: isProbed ? 'probe' : mode, workers, batchSize, epochs, steps },
      inputShape: size ? [...size, pretrained.model.inputShape[2]] : run?.model.inputShape,
    },
  });
  const sizes = classSizes(dataset).sort();
  const found = `${dataset.name} has ${dataset.items.length} images in ${sizes.length} classes of ${[...new Set([sizes[0], sizes.at(-1)])].join(' to ')} images each.`;
  const why =
    flags.pretrained === undefined
      ? ' (DINOv2 ViT-S/14), whose features suit most photographs; --pretrained names another model'
      : '';
  return {
    ...choice,
    reasons: [['Data', found], ['Backbone', `Training starts from ${start}${why}.`], ...choice.reasons],
  };
}

type Overrides = ReturnType<typeof overridesOf>;

/** Setting `model.linearProbe` chooses the mode too, because the rate and the augmentation must follow it. @throws UsageError */
function modeOf({ mode }: TrainFlags, overrides: Overrides): Mode | undefined {
  const named = MODES.find((name) => name === mode);
  if (named === undefined && mode !== undefined) {
    throw new UsageError(`--mode: expected one of ${MODES.join(', ')}, got '${mode}'`);
  }
  const isProbe = overrides['model.linearProbe'];
  return isProbe === 'true' ? 'probe' : isProbe === 'false' && named !== 'quick' ? 'fine-tune' : named;
}

function holdOutRuleOf(overrides: Overrides): Partial<HoldOutRule> {
  const unseenEvery = Number(overrides['data.unseenEvery']);
  const unseenBy = (['class', 'folder', 'image'] as const).find((name) => name === overrides['data.unseenBy']);
  return {
    ...(Number.isInteger(unseenEvery) && (unseenEvery === 0 || unseenEvery >= 2) && { unseenEvery }),
    ...(unseenBy !== undefined && { unseenBy }),
  };
}

function positive(override: unknown): number | undefined {
  const value = Number(override);
  return value > 0 && value < Infinity ? value : undefined;
}

/** Tells whether a path is the folder of a run, or the model file in it. */
function isRun(path: string): boolean {
  return existsSync(join(basename(path) === 'model.safetensors' ? dirname(path) : path, 'recipe.yaml'));
}

function sectionsOfRun(path: string): PretrainedSections {
  const { model, data } = storedModel(path, '--pretrained').recipe;
  return {
    model: { ...model, initialWeights: resolve(path) },
    data: { resize: data.resize, normalization: data.normalization },
  };
}
