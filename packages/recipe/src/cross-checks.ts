import { augmentingKeys } from './cached-features.ts';
import { BUILT_IN_BACKBONES, resnetFeatures, vitFeatures } from '@circlet/backbone/built-ins';
import { builtInLoss, isPairLevel, isPluginLoss } from './loss-schema.ts';
import type { MemoryRecipe } from './losses/shared-options.ts';
import { backboneKeys, INITIAL_VALUE_KEYS } from './model-schema.ts';
import { DATA_KINDS, type ModelRecipe, type Recipe } from './recipe.ts';
import { teacherProblems } from './teacher.ts';

// Checks that the keys of a recipe fit together. A pair-level loss compares samples with each other. A class-level loss
// compares them with the head, the matrix of class weights, which workers may shard by class.

/** Tells whether a plugin's loss needs the logits of all classes on one worker, so that the head cannot be sharded. */
export function needsWholeHead({ losses }: Pick<Recipe, 'losses'>): boolean {
  return losses.some((loss) => isPluginLoss(loss) && loss.level === 'class');
}

type ReportIf = (isProblem: boolean, message: string) => void;

/** Returns a message for each conflict between keys that are valid by themselves. The checks are independent. */
export function crossProblems(recipe: Recipe): string[] {
  const { model, batch, data, schedule, validation, losses } = recipe;
  const problems: string[] = [];
  const reportIf: ReportIf = (isProblem, message) => void (isProblem && problems.push(message));

  reportIf(
    batch.shardSize !== null && batch.global % batch.shardSize !== 0,
    `batch.global: expected a multiple of batch.microBatchSize ${batch.shardSize}, got ${batch.global}`,
  );
  reportIf(
    data.quarterTurns && model.inputShape[0] !== model.inputShape[1],
    `data.quarterTurns: rotating by 90° needs square images, but model.inputShape is ${model.inputShape[0]}×${model.inputShape[1]}; set it to false, or use a square input`,
  );
  reportIf(
    recipe.freezeBackbone.steps > 0 && losses.every(isPairLevel),
    `freezeBackbone.steps: these ${recipe.freezeBackbone.steps} steps would train only class weights, which pair-level losses do not have; set it to 0, or add a class-level loss`,
  );
  reportIf(
    recipe.head.sharded && losses.every(isPairLevel),
    'head.sharded: there are no class weights to shard, because all losses are pair-level; set it to false, or add a class-level loss',
  );
  reportIf(
    recipe.head.sampleRate < 1 && !recipe.head.sharded,
    `head.sampleRate: sampling ${recipe.head.sampleRate} of the classes needs a sharded head; set head.sharded to true, or head.sampleRate to 1`,
  );
  for (const kind of new Set(losses.map((loss) => loss.kind))) {
    const reason = builtInLoss(kind)?.needsShardedHead;
    reportIf(
      reason !== undefined && !recipe.head.sharded,
      `head.sharded: ${kind} ${reason}, which needs a sharded head; set it to true`,
    );
  }
  reportIf(
    recipe.head.init === 'mean-embeddings' && losses.every(isPairLevel),
    'head.init: only a class-level loss has class weights to initialize; add one, or set head.init to random',
  );
  const centers = losses.filter((loss) => !isPairLevel(loss)).map((loss) => ('centers' in loss ? loss.centers : 1));
  reportIf(
    new Set(centers).size > 1,
    `losses: class-level losses share their class weights, but these have ${centers.join(' and ')} centers per class; give them the same number, or keep only one of them`,
  );
  reportIf(
    recipe.head.sampleRate < 1 && centers.some((count) => count > 1),
    `head.sampleRate: class sampling (${recipe.head.sampleRate}) cannot be combined with subcenter-arcface; set it to 1`,
  );
  // A cross-batch memory (XBM) is a queue of earlier embeddings, and a run has only one.
  const memories = losses.flatMap((loss) => ('memory' in loss && loss.memory !== null ? [loss.memory] : []));
  reportIf(
    new Set(memories.map(({ size, warmupSteps }) => `${size} after ${warmupSteps}`)).size > 1,
    `losses: all losses share one cross-batch memory, but they ask for sizes ${memories.map(({ size }) => size).join(' and ')} with warmupSteps ${memories.map(({ warmupSteps }) => warmupSteps).join(' and ')}; give them the same values`,
  );
  reportIf(
    memories.length > 0 && recipe.head.sampleRate < 1,
    `head.sampleRate: class sampling (${recipe.head.sampleRate}) renumbers the labels in every step, so it cannot be combined with a cross-batch memory; set it to 1`,
  );
  for (const [index, { parts }] of losses.entries()) {
    if (parts === null) continue;
    // The loss cuts the embedding into `of` equal parts, and may use only the `first` few of them.
    const { of, first } = parts;
    reportIf(
      model.embeddingDimension % of !== 0,
      `losses[${index}].parts.of: expected a divisor of model.embeddingDimension ${model.embeddingDimension}, got ${of}`,
    );
    reportIf(
      first !== null && first > of,
      `losses[${index}].parts.first: expected at most parts.of, which is ${of}, got ${first}`,
    );
  }
  const lossProblems = losses.flatMap((loss, index) => {
    const dimension = model.embeddingDimension / (loss.parts?.of ?? 1);
    const context = { sampler: recipe.data.sampler, path: `losses[${index}]`, dimension };
    return builtInLoss(loss.kind)?.check?.(loss, context) ?? [];
  });
  problems.push(...new Set(lossProblems));
  if (typeof data.sampler === 'object') {
    const { P, K } = data.sampler;
    reportIf(
      P * K !== batch.global,
      `data.sampler: P×K is ${P}×${K} = ${P * K} images, but batch.global is ${batch.global}; --batch-size=N sets both, keeping K`,
    );
    const pairLevel = losses.find(isPairLevel);
    reportIf(
      K < 2 && pairLevel !== undefined,
      `data.sampler.K: with ${K} image per class, no anchor has the positive that ${pairLevel?.kind ?? ''} needs; set it to at least 2`,
    );
    reportIf(
      P < 2 && pairLevel !== undefined,
      `data.sampler.P: with ${P} class per batch, no anchor has a negative; set it to at least 2`,
    );
  }
  // Some keys apply only to ONNX backbones, to built-in ones or to plugins.
  const { backbone } = model;
  const isOnnx = backbone === 'onnx';
  const isPluginBackbone = !isOnnx && !BUILT_IN_BACKBONES.some(({ name }) => name === backbone);
  reportIf(
    isOnnx && (model.initialWeights === null || model.onnx?.graph === undefined),
    'model.backbone: onnx takes its network from an ONNX file on this host; pass --pretrained=FILE.onnx',
  );
  reportIf(isOnnx && model.width !== 1, 'model.width: an ONNX graph has its own widths; remove the key');
  reportIf(
    !isOnnx && model.onnx !== undefined,
    `model.onnx: this key and --onnx-output need --pretrained=FILE.onnx, and the backbone is ${backbone}; remove it`,
  );
  reportIf(
    isPluginBackbone && (model.width !== 1 || model.recompute.length > 0),
    `model: width and recompute are for built-in backbones; ${backbone} takes its options from model.options`,
  );
  reportIf(
    !isPluginBackbone && Object.keys(model.options ?? {}).length > 0,
    `model.options: only plugin backbones take this key; remove it, and set the options of ${backbone} directly under model`,
  );
  reportIf(
    DATA_KINDS.some((kind) => kind === data.kind) && Object.keys(data.options ?? {}).length > 0,
    `data.options: only plugin data sets take this key, and data.kind is ${data.kind}; remove it, or name the plugin's data set in data.kind`,
  );
  reportIf(
    recipe.head.sharded && needsWholeHead(recipe),
    "head.sharded: a plugin's class-level loss needs the cosines of all classes on one worker; set it to false",
  );
  problems.push(...unsupportedKeyProblems(model));
  reportIf(
    backbone === 'vit' && model.embeddingDimension !== vitFeatures(model),
    `model.embeddingDimension: this ViT has ${vitFeatures(model)} features, not ${model.embeddingDimension}. Use --set=model.embeddingDimension=${vitFeatures(model)}`,
  );
  reportIf(
    schedule.warmupEpochs > 0 && schedule.warmupSteps > 0,
    'schedule.warmupEpochs: warmupEpochs and warmupSteps are both set; set one of them to 0',
  );
  reportIf(
    schedule.warmupEpochs >= recipe.epochs,
    `schedule.warmupEpochs: expected less than epochs ${recipe.epochs}, got ${schedule.warmupEpochs}; --set=schedule.warmupEpochs=0 trains without a warm-up`,
  );
  reportIf(
    schedule.kind === 'step' && schedule.milestones.some((at, i, all) => i > 0 && at <= (all[i - 1] ?? 0)),
    'schedule.milestones: the milestones are not in increasing order; list them as increasing fractions of training',
  );
  reportIf(
    validation.everyEpochs > 0 && validation.everySteps > 0,
    'validation.everyEpochs: everyEpochs and everySteps are both set; set one of them to 0',
  );
  reportIf(
    validation.earlyStop !== null && validation.everyEpochs === 0 && validation.everySteps === 0,
    'validation.earlyStop: early stopping needs validation during training; set validation.everyEpochs or validation.everySteps',
  );
  for (const key of ['mean', 'deviation'] as const) {
    const { length } = data.normalization[key];
    reportIf(
      length !== 1 && length !== model.inputShape[2],
      `data.normalization.${key}: expected 1 value or one for each of ${model.inputShape[2]} channels, got ${length}`,
    );
  }
  const sources = [data.source, ...(data.more ?? []).map(({ source }) => source)];
  const repeated = sources.find((source, index) => sources.indexOf(source) < index);
  reportIf(
    repeated !== undefined,
    `data.more: ${repeated} is named twice, which would make two classes of each; name it once, as --data=PATH,weight=2`,
  );
  reportIf(
    (data.weight ?? 1) > 1 && sources.length === 1,
    'data.weight: a weight needs a second data set; add one with another --data, or raise --epochs instead',
  );
  problems.push(...teacherProblems(recipe));
  checkFineTuning(recipe, reportIf);
  if (recipe.deterministic) checkDeterminism(recipe, reportIf);
  return problems;
}

/** Returns the cross-batch memory that a recipe's losses share, or null if none has one. */
export function memoryOf({ losses }: Pick<Recipe, 'losses'>): MemoryRecipe | null {
  return losses.map((loss) => ('memory' in loss ? loss.memory : null)).find((memory) => memory !== null) ?? null;
}

/** Returns a message for each key of `model` that is set, but that only other backbones declare. */
function unsupportedKeyProblems(model: ModelRecipe): string[] {
  const { backbone, depth } = model;
  const messages: Readonly<Record<string, string>> = {
    depth:
      resnetFeatures(model) === null
        ? `${backbone} cannot have depth ${depth}, because only iresnet has a choice of depths; remove the key`
        : `${backbone} cannot have depth ${depth}. Remove the key, and set model.backbone to resnet18, resnet34 or resnet50`,
    firstStageStride: `only iresnet supports a stride of 1, and the backbone is ${backbone}; remove the key`,
    lastStride: `only resnet18, resnet34 and resnet50 support a stride of ${model.lastStride}, and the backbone is ${backbone}; remove the key`,
    vit: `these options need model.backbone vit, not ${backbone}`,
    diversityWeight: `a weight of ${model.diversityWeight} needs the diversity loss of bier, but the backbone is ${backbone}; set it to 0`,
    stemPool: `only resnet18, resnet34 and resnet50 support ${model.stemPool}, and the backbone is ${backbone}; remove the key`,
    pooling: `${backbone} has its own pooling and cannot use ${model.pooling}; set it to null`,
    dropout: `${backbone} has no dropout layer to apply ${model.dropout} to; set it to 0`,
  };
  const declared = BUILT_IN_BACKBONES.find(({ name }) => name === backbone)?.options ?? {};
  // A key counts as set if it differs from its default, which its schema gives for undefined. A `depth` that repeats a
  // ResNet's name is harmless. All backbone keys are checked, and those in `messages` are reported first.
  return (Object.keys({ ...messages, ...backboneKeys }) as (keyof typeof backboneKeys)[])
    .filter((key) => !(key in declared) && model[key] !== backboneKeys[key].parse(undefined))
    .filter((key) => !INITIAL_VALUE_KEYS.some((initial) => initial === key))
    .filter((key) => key !== 'depth' || backbone !== `resnet${depth}`)
    .map((key) => `model.${key}: ${messages[key] ?? `${backbone} has no such option; remove the key`}`);
}

/** Reports each key that does not fit a linear probe or the comparison with the pretrained model. */
function checkFineTuning({ model, data, validation, deterministic, freezeBackbone }: Recipe, reportIf: ReportIf): void {
  reportIf(
    validation.keepPretrained === true && model.initialWeights === null,
    'validation.keepPretrained: there are no pretrained weights to keep; pass --pretrained, or set it to false',
  );
  if (model.linearProbe !== true) return;
  const augmenting = augmentingKeys(data);
  reportIf(
    augmenting.length > 0,
    `model.linearProbe: each image's features are computed once, so ${augmenting.join(' and ')} would have no effect; remove the augmentation, or fine-tune the backbone with --set=model.linearProbe=false`,
  );
  reportIf(
    deterministic,
    'model.linearProbe: cached features depend on the batch that computed them; set deterministic to false',
  );
  reportIf(freezeBackbone.steps > 0, 'model.linearProbe: the backbone is always frozen; set freezeBackbone.steps to 0');
}

/** Reports each key that would keep `deterministic` from giving the same bits with any number of workers. */
function checkDeterminism({ batch, threads, model, head, collective, xla }: Recipe, reportIf: ReportIf): void {
  reportIf(
    batch.shardSize === null,
    'batch.microBatchSize: deterministic training needs a fixed micro-batch size, but it is null; set it to batch.global divided by the largest number of workers',
  );
  reportIf(
    threads === null,
    'threads: deterministic training needs a fixed number of threads, which decides the summation order, but it is null; set it to the threads per worker, for example 1',
  );
  reportIf(
    model.batchNorm === 'synchronised',
    'model.batchNorm: SyncBatchNorm ("synchronised") cannot be combined with deterministic, because its summation order depends on the workers; set it to per-shard or frozen',
  );
  reportIf(
    head.sharded,
    'head.sharded: true cannot be combined with deterministic, because each worker has its own class weights; set it to false',
  );
  reportIf(
    batch.shardAnchors === true,
    'batch.shardAnchors: true cannot be combined with deterministic, because the summation order of the anchors depends on the workers; set it to false or null',
  );
  reportIf(
    collective.wire !== 'fp32',
    `collective.wire: "${collective.wire}" cannot be combined with deterministic, because its rounding depends on the workers; set it to fp32`,
  );
  reportIf(
    collective.algorithm !== 'auto',
    `collective.algorithm: "${collective.algorithm}" cannot be combined with deterministic, which uses its own all-reduce order; set it to auto`,
  );
  reportIf(
    (collective.powerSGD ?? null) !== null,
    'collective.powerSGD: gradient compression cannot be combined with deterministic, because each worker has its own error buffers; set collective.powerSGD to null or deterministic to false',
  );
  reportIf(
    (collective.bf16Buckets ?? null) !== null,
    'collective.bf16Buckets: bfloat16 buckets cannot be combined with deterministic, because their rounding depends on the workers; set collective.bf16Buckets to null or deterministic to false',
  );
  reportIf(
    xla === true,
    'xla: XLA cannot be combined with deterministic, because it chooses its kernels by timing them; set xla or deterministic to false',
  );
}
