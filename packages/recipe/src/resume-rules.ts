// The rules that say what a change of each recipe key does to a resumed run. The command prints them, the workers follow
// them, and the reference lists them.
import { isPairLevel } from './loss-schema.ts';
import { optimizerOf } from './optimizers/table.ts';
import { isBuiltIn } from './plugins.ts';
import type { Recipe } from './recipe.ts';

interface Condition {
  readonly text: string;
  readonly holds: (before: Recipe, after: Recipe) => boolean;
}

export interface ResumeRule {
  /** Dotted keys, with `N` for an index. `key.*` stands for a key and all keys below it. */
  readonly keys: readonly string[];
  /** Without this condition, the rule holds for every change of its keys that no earlier rule takes. */
  readonly when?: Condition;
  /** `checked` changes are refused by the workers if they turn out not to fit the checkpoint. */
  readonly kind: 'free' | 'converted' | 'resets' | 'checked' | 'refused';
  /** What follows from the change. `RUN` stands for the resumed run's folder. */
  readonly effect: string;
  readonly isWarning?: true;
  /** Whether a run that has stopped early gets its full patience again. */
  readonly restartsPatience?: true;
  /** The code of the error with which the workers refuse a `checked` change, and the text that replaces theirs. */
  readonly refusal?: { readonly code: string; readonly text?: string };
  /** A restart in the run's own folder may change only its `length`, and what follows from the `host` and its disk. */
  readonly inPlace?: 'length' | 'host';
}

const FROM_WEIGHTS = 'replace --resume with --recipe=RUN/recipe.yaml --pretrained=RUN';
const ANEW =
  'To train it anew, replace --resume with --recipe=RUN/recipe.yaml --set=model.initialWeights=null. With --teacher=RUN, it learns from the saved model.';
const OTHER_SHAPES = {
  code: 'CIRCLET_CHECKPOINT_ARCHITECTURE',
  text: `The saved weights do not fit the changed network. ${ANEW}`,
};

function differs(what: string, valueOf: (recipe: Recipe) => unknown): Condition {
  return { text: `${what} changes.`, holds: (before, after) => valueOf(before) !== valueOf(after) };
}

/** Returns null for a plugin's backbone, which may merely have a new name. A ResNet ignores `depth`. */
function builtInNetwork({ model: { backbone, depth, width, vit } }: Recipe): string | null {
  if (!isBuiltIn('backbone', backbone)) return null;
  return [backbone, backbone === 'iresnet' && depth, width, vit?.size ?? 'small', vit?.patchSize ?? 14].join();
}

function hasLinearLayer({ model }: Recipe): boolean {
  return model.linearProbe === true || model.whitening === true;
}

/** Returns the number of class weights for each class, or 0 without a class-level loss. */
function centersOf({ losses }: Recipe): number {
  const loss = losses.find((each) => !isPairLevel(each));
  if (loss === undefined) return 0;
  return 'centers' in loss ? loss.centers : 1;
}

const MODEL_RULES: readonly ResumeRule[] = [
  {
    keys: ['model.backbone', 'model.depth', 'model.width', 'model.vit.size', 'model.vit.patchSize'],
    when: {
      text: 'One built-in network replaces another.',
      holds: (before, after) => {
        const [old, next] = [before, after].map(builtInNetwork);
        return old !== null && next !== null && old !== next;
      },
    },
    kind: 'refused',
    effect: `The saved weights do not fit another network. ${ANEW}`,
  },
  {
    keys: ['model.embeddingDimension'],
    kind: 'refused',
    effect: `The saved embedding layer has another size. ${ANEW}`,
  },
  {
    keys: ['model.linearProbe', 'model.whitening'],
    when: { text: 'Both were off.', holds: (before) => !hasLinearLayer(before) },
    kind: 'refused',
    effect: `The network would gain a linear layer. To start a new run from the saved weights, ${FROM_WEIGHTS}.`,
  },
  {
    keys: ['model.linearProbe', 'model.whitening'],
    when: { text: 'Both are off.', holds: (_, after) => !hasLinearLayer(after) },
    kind: 'refused',
    effect: 'The saved network ends in a linear layer. Keep it as a frozen one with --set=model.whitening=true.',
  },
  {
    keys: [
      ...['model.backbone', 'model.options.*', 'model.depth', 'model.width', 'model.vit.*', 'model.onnx.*'],
      ...['model.inputShape', 'model.firstStageStride', 'model.lastStride', 'model.stemPool', 'model.pooling'],
    ],
    kind: 'checked',
    refusal: OTHER_SHAPES,
    effect: 'The saved weights continue in the changed network, unless their shapes depend on the change.',
  },
  {
    keys: ['model.diversityWeight'],
    kind: 'checked',
    refusal: OTHER_SHAPES,
    effect: 'The new weight applies, unless it adds or removes the layers of the diversity loss.',
  },
  {
    keys: ['model.initialWeights'],
    when: { text: 'Weights are named.', holds: (_, { model }) => model.initialWeights !== null },
    kind: 'free',
    isWarning: true,
    effect: 'The run continues from its own weights. Only validation.keepPretrained reads those that are named.',
  },
  {
    keys: [
      ...['model.initialWeights', 'model.pretrainedOn', 'head.init', 'head.initImages'],
      ...['model.zeroInitResidual', 'model.embeddingBias'],
    ],
    kind: 'free',
    effect: 'This has no effect, because it only decides how a new run starts.',
  },
  {
    keys: ['plugins', 'pluginsHash'],
    when: differs('Their source', ({ pluginsHash }) => pluginsHash),
    kind: 'checked',
    refusal: { code: OTHER_SHAPES.code },
    isWarning: true,
    effect:
      "The plugins differ from those of the resumed run. Training continues with the new ones if the weights fit, and a loss's state that does not fit starts anew.",
  },
];

const UPDATE_RULES: readonly ResumeRule[] = [
  {
    keys: ['losses.*'],
    when: differs('The number of class weights for each class', centersOf),
    kind: 'refused',
    effect: `The class weights would be added, dropped or reshaped. To start a new run from the saved backbone, ${FROM_WEIGHTS}.`,
  },
  {
    keys: ['losses.N.memory.*'],
    kind: 'resets',
    effect: 'A cross-batch memory that is new or has another size starts empty.',
  },
  {
    keys: ['losses.*'],
    kind: 'free',
    effect: 'The new losses apply from the next step, with any saved class weights. The logged loss may jump.',
  },
  {
    keys: ['optimizer.*'],
    when: differs('The kind of optimizer state', ({ optimizer }) => optimizerOf(optimizer).slots.join()),
    kind: 'resets',
    effect:
      'A change such as that between SGD and Adam starts the new optimizer from the saved weights, with an empty state. It may need another --lr.',
  },
  {
    keys: ['freezeBackbone.except.*'],
    kind: 'refused',
    effect: `These layers have their own count of updates. To start a new run from the saved weights, ${FROM_WEIGHTS}.`,
  },
  {
    keys: ['freezeBackbone.*'],
    kind: 'free',
    effect: 'A backbone that is frozen keeps its weights and its optimizer state, and later continues with both.',
  },
  {
    keys: ['optimizer.rateFactors.*', 'model.linearProbe'],
    kind: 'resets',
    effect:
      'Frozen layers keep their weights. A layer that begins to train has no optimizer state, so Adam restarts its bias correction.',
  },
  {
    keys: ['movingAverage.*'],
    when: { text: 'It is turned on.', holds: (before) => before.movingAverage === null },
    kind: 'resets',
    effect: 'A new EMA starts from the saved weights.',
  },
  {
    keys: ['movingAverage.*'],
    when: { text: 'It is turned off.', holds: (_, after) => after.movingAverage === null },
    kind: 'resets',
    effect: 'An EMA that is turned off is dropped, and the trained weights are evaluated.',
  },
  {
    keys: ['movingAverage.buffers'],
    kind: 'resets',
    effect: 'The average of the running statistics starts from the saved ones, or is dropped.',
  },
  {
    keys: ['epochs'],
    kind: 'converted',
    restartsPatience: true,
    inPlace: 'length',
    effect:
      'The schedule spans the new length, so the learning rate may jump. A run that has stopped early trains again.',
  },
  {
    keys: ['maxSteps'],
    kind: 'converted',
    restartsPatience: true,
    inPlace: 'length',
    effect:
      'The count includes the saved steps, and the last epoch still ends the run. A run that has stopped early trains again.',
  },
  {
    keys: ['schedule.*'],
    kind: 'free',
    effect: 'The learning rate follows the new schedule from the saved position, so a warm-up is not repeated.',
  },
];

const DATA_RULES: readonly ResumeRule[] = [
  {
    keys: ['batch.global', 'data.sampler.P'],
    when: differs('The batch size', ({ batch }) => batch.global),
    kind: 'converted',
    effect:
      'A new batch size keeps the position in the epoch, to within one batch, and in the schedule. Steps are counted on from the saved one, and the learning rate is not scaled.',
  },
  {
    keys: ['seed', 'data.sampler.*', 'data.weight', 'data.more.N.weight'],
    kind: 'converted',
    isWarning: true,
    effect:
      'The run keeps its position in the epoch, but the images come in another order. Some may be trained twice and others skipped, and circlet audit will report that.',
  },
  {
    keys: ['data.source', 'data.more.*', 'data.imageRoot'],
    kind: 'checked',
    refusal: { code: 'CIRCLET_DATA_CHANGED' },
    effect: `The run continues only if it finds the same images and classes there, as after a move. For others, ${FROM_WEIGHTS}.`,
  },
  {
    keys: [
      ...['data.kind', 'data.options.*', 'data.readerVersion', 'data.layout'],
      ...['data.classLevel', 'data.unknownLabels', 'data.namePattern', 'data.cameraPattern', 'data.columns.*'],
      ...['data.unlabeled', 'data.outsideLinks', 'data.unseenEvery', 'data.unseenBy'],
      ...['data.classSides.*', 'data.quarterTurns', 'validation.classEvery', 'validation.by'],
    ],
    kind: 'checked',
    refusal: {
      code: 'CIRCLET_DATA_CHANGED',
      text: `That changes the split or the labels, so the run would train on other images or classes. To start a new run from the saved weights, ${FROM_WEIGHTS}.`,
    },
    effect: 'The run continues only if it still trains on the same images and classes.',
  },
  {
    keys: ['data.resize.*', 'data.normalization.*', 'data.faces', 'data.detectorSha256'],
    kind: 'resets',
    isWarning: true,
    effect: 'The saved weights were trained on images that were prepared differently, and must adapt.',
  },
  {
    keys: ['validation.earlyStop.*'],
    kind: 'resets',
    restartsPatience: true,
    effect: 'The validations since the best one still count, unless they would stop the run at once.',
  },
];

/** The first rule that names a changed key, and whose condition holds, applies to it. */
export const RESUME_RULES: readonly ResumeRule[] = [
  ...MODEL_RULES,
  ...UPDATE_RULES,
  ...DATA_RULES,
  {
    keys: ['threads', 'data.decoders', 'xla', 'timestampedAllocator', 'data.detector', 'teacher.model'],
    kind: 'free',
    inPlace: 'host',
    effect: 'This may differ from host to host.',
  },
  { keys: ['data.maxBroken'], kind: 'free', inPlace: 'host', effect: 'The new limit applies at once.' },
  {
    keys: ['checkpoints.*'],
    kind: 'free',
    inPlace: 'host',
    effect: 'The new value applies from the next step, and checkpoints that were saved as permanent stay.',
  },
  {
    keys: [
      ...['name', 'description', 'plugins', 'pluginsHash', 'precision', 'tf32', 'deterministic', 'teacher.*'],
      ...['model.dropout', 'model.batchNorm', 'model.whitening', 'model.recompute', 'head.sharded', 'head.sampleRate'],
      ...['data.augmentation.*', 'data.transforms.*', 'data.cacheFeatures'],
      ...['batch.global', 'batch.shardSize', 'batch.keepActivations', 'batch.shardAnchors', 'batch.spreadClasses'],
      ...['batch.shuffle', 'optimizer.*', 'movingAverage.*', 'collective.*'],
      ...['validation.everySteps', 'validation.everyEpochs', 'validation.verification.*', 'validation.interpolate'],
      ...['validation.keepPretrained', 'validation.pretrainedInput.*', 'validation.maxImages.*'],
      ...['validation.sampleSeed', 'validation.metric', 'validation.bestCheckpoint'],
    ],
    kind: 'free',
    effect: 'The new value applies from the next step, and the training state is kept.',
  },
];
