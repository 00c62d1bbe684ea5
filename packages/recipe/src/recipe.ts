import type { VitRecipe } from '@circlet/backbone/built-ins';
import { DATASET_KINDS } from '@circlet/common/internal/dataset-kinds';
import type { OptionValues } from '@circlet/plugins';
import type { LossRecipe } from './loss-schema.ts';
import type { OptimizerChoice } from './optimizers/table.ts';

/**
 * A training configuration with all defaults filled in. A user writes a subset of it as YAML, and `schema.ts` describes
 * each key. `null` means that a feature is off, or that its value is chosen when the run starts.
 */
export interface Recipe {
  readonly name: string;
  readonly description: string;
  /** The user's files that define backbones, losses, data sets or transforms. `pluginsHash` covers their source. */
  readonly plugins?: readonly string[] | undefined;
  readonly pluginsHash?: string | undefined;
  readonly model: ModelRecipe;
  readonly losses: readonly LossRecipe[];
  /** The classifier's weights. `sharded` splits them over the workers, and each step uses `sampleRate` of them. */
  readonly head: {
    readonly sharded: boolean;
    readonly sampleRate: number;
    readonly init?: 'random' | 'mean-embeddings' | undefined;
    /** `mean-embeddings` starts each class's weights from the mean embedding of at most this many images. */
    readonly initImages?: number | undefined;
  };
  readonly data: DataRecipe;
  readonly batch: {
    readonly global: number;
    /** The micro-batch size. A shard of the global batch is one micro-batch. */
    readonly shardSize: number | null;
    /** Whether a worker runs all its micro-batches at once, keeping their activations to save a forward pass. */
    readonly keepActivations: boolean;
    /** Whether a P×K batch deals each class's images to different micro-batches. If absent, they are side by side. */
    readonly spreadClasses?: boolean | undefined;
    /** Whether a P×K batch's classes, and each class's images, are shuffled. */
    readonly shuffle?: boolean | undefined;
    /** Whether each worker computes a loss on pairs only for its own samples as anchors. */
    readonly shardAnchors: boolean | null;
  };
  readonly optimizer: OptimizerRecipe;
  readonly schedule: ScheduleRecipe;
  readonly epochs: number;
  readonly maxSteps: number | null;
  readonly precision: 'fp32' | 'bf16' | 'fp16';
  readonly tf32: boolean;
  /** Whether XLA compiles the step. If absent, it does in a GPU run that is not deterministic. */
  readonly xla?: boolean | undefined;
  /** Whether GPUs use TensorFlow's experimental timestamped allocator. If absent, they do not. */
  readonly timestampedAllocator?: boolean | undefined;
  readonly seed: number;
  readonly movingAverage: {
    readonly decay: number;
    /** Whether the decay starts low, so that the initial weights are soon forgotten. */
    readonly warmup?: boolean | undefined;
    /** Whether batch norm's running statistics are averaged too. */
    readonly buffers?: boolean | undefined;
  } | null;
  readonly teacher?: TeacherRecipe | null | undefined;
  readonly freezeBackbone: {
    readonly steps: number;
    readonly except?: readonly string[] | undefined;
    readonly keepStatistics?: boolean | undefined;
  };
  readonly validation: ValidationRecipe;
  readonly checkpoints: CheckpointsRecipe;
  readonly collective: CollectiveRecipe;
  readonly threads: number | null;
  readonly deterministic: boolean;
}

/** The model from which a run learns (knowledge distillation). */
export interface TeacherRecipe {
  readonly model: string;
  /** If this is absent, it is `cosine` for equal dimensions and `similarity` for others. */
  readonly loss?: 'cosine' | 'similarity' | undefined;
  readonly weight: number;
  /** The coordinator sets these two from the teacher's files. */
  readonly dimension?: number | undefined;
  readonly sha256?: string | undefined;
}

/** A recipe as the user wrote it, whose `auto` values are not yet resolved. */
export type WrittenRecipe = Omit<Recipe, 'precision' | 'head'> & {
  readonly precision: Recipe['precision'] | 'auto';
  readonly head: Omit<Recipe['head'], 'sharded'> & { readonly sharded: boolean | 'auto' };
};

export interface ModelRecipe {
  /** The name of a built-in backbone or of a plugin's. */
  readonly backbone: string;
  readonly options?: OptionValues | undefined;
  readonly linearProbe?: boolean | undefined;
  readonly whitening?: boolean | undefined;
  readonly vit?: VitRecipe | undefined;
  /** The weight of the adversarial loss of the `bier` backbone. */
  readonly diversityWeight: number;
  readonly depth: 10 | 18 | 34 | 50 | 100 | 200;
  readonly width: number;
  readonly inputShape: readonly [number, number, 1 | 3];
  readonly embeddingDimension: number;
  readonly dropout: number;
  /** The stride of an IResNet's first stage. 1 keeps the resolution of small images. */
  readonly firstStageStride: 1 | 2;
  /** These two keys decide an IResNet's initial weights. Without them, it starts as insightface's does. */
  readonly zeroInitResidual?: boolean | undefined;
  readonly embeddingBias?: number | undefined;
  /** Statistics come from each micro-batch, from the global batch (SyncBatchNorm), or from the buffers. */
  readonly batchNorm: 'per-shard' | 'synchronised' | 'frozen';
  readonly lastStride: 1 | 2;
  /** A ResNet's first max pooling uses padding, as in torchvision, or `ceil_mode`, as in fast-reid. */
  readonly stemPool: 'padded' | 'ceil' | 'no-relu';
  readonly pooling: 'average' | 'maximum' | 'gem' | 'gem-learned' | null;
  /** The stages that use activation checkpointing. */
  readonly recompute: readonly number[];
  readonly initialWeights: string | null;
  /** The dataset that `initialWeights` should be pretrained on. A new run without them is refused. */
  readonly pretrainedOn: string | null;
  /** For the backbone `onnx`, `output` names the embedding tensor, and `graph` is the network without its weights. */
  readonly onnx?: { readonly output?: string | undefined; readonly graph?: string | undefined } | undefined;
}

/** The dataset formats of @circlet/data, and `auto`, which detects the format. */
export const DATA_KINDS: readonly ['auto', ...typeof DATASET_KINDS] = ['auto', ...DATASET_KINDS];

export type DataKind = (typeof DATA_KINDS)[number];

export const RESIZE_KERNELS = ['linear', 'cubic', 'lanczos3', 'pil-bilinear', 'pil-bicubic', 'pil-lanczos'] as const;

export type ResizeKernel = (typeof RESIZE_KERNELS)[number];

/**
 * A P × K batch has K images of each of P classes. `cameras` mixes the cameras of a class, and `everyImage` draws
 * the classes in proportion to their size.
 */
export type SamplerRecipe =
  | 'shuffled'
  | 'class-balanced'
  | {
      readonly P: number;
      readonly K: number;
      readonly cameras?: boolean | undefined;
      readonly everyImage?: boolean | undefined;
    };

export interface DataRecipe {
  /** The dataset's path, or `emoji` for the built-in one. */
  readonly source: string | null;
  /** An epoch visits `source` this many times. The default is 1. */
  readonly weight?: number | undefined;
  /** Further data sets to train on, each with its own classes. */
  readonly more?: readonly { readonly source: string; readonly weight?: number | undefined }[] | undefined;
  /** A DataKind, or the name of a plugin's data set. */
  readonly kind: string;
  readonly options?: OptionValues | undefined;
  readonly transforms?: readonly { readonly kind: string; readonly options: OptionValues }[] | undefined;
  /** The version of the rules by which files become images, classes and splits. */
  readonly readerVersion: 1 | 2 | 3 | 4 | 5 | 6;
  /** Labels come from class folders, from split folders such as train and val, or from file names. */
  readonly layout: 'auto' | 'classes' | 'splits' | 'names';
  /** Which of several levels of folders is the class. */
  readonly classLevel: 'auto' | 'last' | 'name' | number;
  /** The labels that mean "not identified": `auto`, `keep` or a comma-separated list. */
  readonly unknownLabels: string;
  readonly namePattern: string | null;
  readonly cameraPattern: string | null;
  /** Maps each role to a column of a table, as `{ path: 'file', label: 'sku' }` or `path=file,label=sku`. */
  readonly columns: Readonly<Record<string, string | number>> | string;
  readonly imageRoot: string | null;
  /** Whether images need no class, because only a teacher is learned from. */
  readonly unlabeled?: boolean | undefined;
  /** Whether symbolic links may point outside the dataset's folder. */
  readonly outsideLinks: boolean;
  /** Every n-th class, folder or image (see `unseenBy`) is held out for validation. 0 holds out none. */
  readonly unseenEvery: number;
  readonly unseenBy: 'class' | 'name' | 'folder' | 'image';
  /** These classes are pinned to a split. In a split by name, a hash of the name assigns all others. */
  readonly classSides?: Readonly<Record<'train' | 'validation' | 'test', readonly string[]>> | undefined;
  /** Whether each class's rotations by 90°, 180° and 270° become new classes. */
  readonly quarterTurns: boolean;
  /** Whether the output of the frozen lower layers is computed once for each image, where that is possible. */
  readonly cacheFeatures?: boolean | undefined;
  /** Each worker may skip this many corrupt images. */
  readonly maxBroken: number;
  /** The image-decoding processes of each worker, like a DataLoader's `num_workers`. */
  readonly decoders: number | null;
  /** Whether each photo's main face is found and aligned, in place of resizing the photo. */
  readonly faces?: boolean | undefined;
  /** The path or `hf://` URL that the face detector came from, and the hash of its file. */
  readonly detector?: string | undefined;
  readonly detectorSha256?: string | null | undefined;
  readonly resize: {
    readonly kernel: ResizeKernel;
    readonly fit: 'fill' | 'cover';
    readonly cropFraction?: number | undefined;
    readonly shrinkOnLoad?: boolean | undefined;
    readonly valueRange?: 'auto' | readonly [black: number, white: number] | undefined;
  };
  readonly normalization: {
    readonly mean: readonly number[];
    readonly deviation: readonly number[];
    readonly bgr?: boolean | undefined;
  };
  readonly augmentation: {
    readonly randomResizedCrop?:
      Readonly<Record<'scale' | 'ratio', readonly [min: number, max: number]>> | null | undefined;
    readonly colorJitter?:
      Readonly<Record<'brightness' | 'contrast' | 'saturation' | 'hue' | 'probability', number>> | null | undefined;
    /** `rotation` is in degrees and `scale` is the largest zoom. `flip`, `grey` and `erase` are probabilities. */
    readonly rotation: number;
    readonly scale: number;
    readonly flip: number;
    readonly cropPadding: number;
    readonly cropFill: number | null;
    readonly grey: number;
    readonly erase: number;
  };
  readonly sampler: SamplerRecipe;
}

export type ParameterGroup = 'weight' | 'bias' | 'norm-scale' | 'norm-offset' | 'prelu' | 'head';

export interface CommonOptimizerKeys {
  readonly learningRate: number;
  /** Learning rate multipliers for the parameters whose names begin with `layer`. */
  readonly rateFactors: readonly { readonly layer: string; readonly factor: number }[];
  readonly weightDecay: number;
  /** The kinds of parameters that take weight decay. */
  readonly decayed: readonly ParameterGroup[];
  readonly clipNorm: number | null;
  /** With false, `clipNorm` neither counts nor scales the gradient of the class weights. */
  readonly clipHead?: boolean | undefined;
  /** Weight decay skips a row of the class weights whose largest absolute value is below this. */
  readonly headDecayFloor?: number | undefined;
  /** The run stops after this many consecutive steps with a non-finite loss or gradient. */
  readonly maxRefused: number;
}

export type OptimizerRecipe = CommonOptimizerKeys & OptimizerChoice;

interface Warmup {
  readonly warmupEpochs: number;
  readonly warmupSteps: number;
  /** The first learning rate, as a fraction of the peak. A schedule's `final` is the last one, likewise. */
  readonly warmupFrom: number;
}

export type ScheduleRecipe = Warmup &
  (
    | { readonly kind: 'cosine'; readonly final: number; readonly holdUntil?: number | undefined }
    | {
        readonly kind: 'step';
        readonly milestones: readonly number[];
        readonly factor: number;
        readonly dropsInWarmup?: boolean | undefined;
      }
    | {
        readonly kind: 'polynomial';
        readonly power: number;
        readonly final?: number | undefined;
        readonly holdUntil?: number | undefined;
      }
    | { readonly kind: 'constant' }
  );

export interface ValidationRecipe {
  readonly everySteps: number;
  readonly everyEpochs: number;
  readonly bestCheckpoint: boolean;
  readonly metric?: 'recallAt1' | 'map' | 'mapAtR' | undefined;
  /** Validation holds out every n-th training class, so that the test classes do not pick the best checkpoint. 0 takes none. */
  readonly classEvery?: number | 'auto' | undefined;
  /** What `classEvery` counts, as `data.unseenBy` does. The default is `class`. */
  readonly by?: 'class' | 'name' | 'image' | undefined;
  /** Whether the pretrained weights are evaluated too, and kept if they beat the trained ones. */
  readonly keepPretrained?: boolean | undefined;
  /** The pretrained model is also evaluated at this, its native input size, and may then become the final model. */
  readonly pretrainedInput?:
    (Pick<ModelRecipe, 'inputShape'> & Pick<DataRecipe['resize'], 'fit' | 'cropFraction'>) | undefined;
  /** Whether the mean of the trained and the pretrained weights is a candidate too. */
  readonly interpolate?: boolean | undefined;
  /** Limits the images of each split that are embedded. `train` are those from which whitening is learned. */
  readonly maxImages?: Readonly<Partial<Record<'train' | 'validation' | 'test', number | undefined>>> | undefined;
  /** Seeds the samples of the scored splits. Without it, the run's `seed` does. */
  readonly sampleSeed?: number | undefined;
  /** These sets of pairs are scored during training, and never choose a checkpoint. */
  readonly verification?:
    | readonly { readonly source: string; readonly pairs?: string | undefined; readonly kind?: DataKind | undefined }[]
    | undefined;
  readonly earlyStop: { readonly patience: number } | null;
}

export interface CheckpointsRecipe {
  readonly everySteps: number;
  readonly everyMinutes?: number | undefined;
  readonly keep: number;
  readonly keepEverySteps: number;
  readonly keepEveryEpochs: number;
}

/** The settings of the gradient all-reduce. `wire` is the dtype sent, and `streams` the connections per peer. */
export interface CollectiveRecipe {
  readonly bucketMegabytes: number;
  readonly firstBucketMegabytes: number;
  readonly wire: 'fp32' | 'bf16';
  readonly algorithm: 'auto' | 'ring' | 'halving-doubling' | 'two-level';
  readonly chunkKilobytes: number | null;
  readonly streams: number | null;
  /** Unlike `wire`, this rounds gradients on the device, which also halves the copies to the host. */
  readonly bf16Buckets?: { readonly megabytes: number } | null | undefined;
  /** Whether the GPUs of each node exchange their tensors through NCCL. */
  readonly nccl?: boolean | undefined;
  /** Low-rank gradient compression. The key has no default, which would change the hash of every other recipe. */
  readonly powerSGD?: { readonly rank: number; readonly startStep: number | null } | null | undefined;
}
