import * as z from 'zod';
import { BF16_BUCKET_MEGABYTES } from './bf16-buckets.ts';
import { dataSchema, dataSchemaWithPlugins } from './data-schema.ts';
import { lossSchema } from './loss-schema.ts';
import { modelSchema, modelSchemaWithPlugins } from './model-schema.ts';
import { pluginLossSchema } from './plugin-schema.ts';
import type { WrittenRecipe } from './recipe.ts';
import { teacherSchema } from './teacher.ts';
import { optimizerSchema, scheduleSchema } from './update-schema.ts';
import { validationSchema } from './validation-schema.ts';
import { count, nonNegative, nonNegativeInt, optionalCount, positive } from './value-schemas.ts';

// Zod's `prefault({})` parses a missing section as `{}`, so that its keys get their own defaults.
const recipe = z.strictObject({
  name: z.string().min(1).describe('Name of the recipe. It appears in the name of the run.'),
  description: z.string().default('').describe('Free text that says what the recipe is for.'),
  plugins: z
    .array(z.string().min(1))
    .optional()
    .describe(
      'Files that define backbones, losses, data sets or transforms (docs/train/extending.md), relative to this file.',
    ),
  pluginsHash: z.string().optional().describe('Hash of the source of the plugins. Circlet sets it when a run starts.'),
  model: modelSchema.describe('The network that maps an image to an embedding.'),
  losses: z
    .array(lossSchema)
    .describe(
      'Losses whose weighted sum is minimized. Class-level losses share one matrix of class weights. Only a run with a teacher may have none.',
    ),
  teacher: teacherSchema.nullable().optional().describe('The model to distil. null turns distillation off.'),
  head: z
    .strictObject({
      sharded: z
        .literal(['auto', true, false])
        .default('auto')
        .describe(
          'Shards the class weights across workers (model parallelism), so their gradient needs no all-reduce. auto shards a head of at least 2^24 weights on several workers, and whenever sampleRate or proxy-anchor needs it.',
        ),
      sampleRate: z
        .number()
        .gt(0)
        .max(1)
        .default(1)
        .describe(
          'Fraction of the classes that each step samples (Partial FC). The classes in the batch are always included.',
        ),
      init: z
        .enum(['random', 'mean-embeddings'])
        .optional()
        .describe(
          "How the class weights start: at random, or along the mean embedding of each class's images, which suits a pretrained backbone. Default: random.",
        ),
      initImages: count.optional().describe('The most images of each class that mean-embeddings embeds. Default: 4.'),
    })
    .prefault({})
    .describe('The class weights that class-level losses train.'),
  data: dataSchema.prefault({}).describe('The dataset, its preprocessing and its sampler.'),
  batch: z
    .strictObject({
      global: count.describe('Global batch size: the number of images per optimizer step, over all workers.'),
      shardSize: optionalCount.describe(
        'Micro-batch size. A worker with several micro-batches uses gradient accumulation. null gives all workers equal shares of the batch, also when workers join or leave. A share is one micro-batch, or several if a GPU is too small.',
      ),
      keepActivations: z
        .boolean()
        .default(false)
        .describe(
          'Runs all micro-batches of a worker at once, which avoids a second forward pass but keeps all their activations in memory. deterministic turns this off.',
        ),
      spreadClasses: z
        .boolean()
        .optional()
        .describe(
          "Deals each class's K images to different micro-batches, so that batch norm sees as many classes as possible. false keeps them side by side. Default: true for a new run with a P×K sampler, unless it has a plugin's class-level loss. A resumed run keeps its order.",
        ),
      shuffle: z
        .boolean()
        .optional()
        .describe(
          "Shuffles the classes of each P×K batch, and each class's images, so that every micro-batch is a fair sample of the batch. Default: true for a new run with sampler.cameras, sampler.everyImage or weighted data sets. Other batches are already in random order. A resumed run keeps its order.",
        ),
      shardAnchors: z
        .boolean()
        .nullable()
        .default(null)
        .describe(
          'Each worker computes pair-level losses only for its own anchors, against the global batch. null turns this on from 1,024 × 1,024 pairs per step.',
        ),
    })
    .describe('The batch size, and how a batch is split among workers.'),
  optimizer: optimizerSchema.describe('The optimizer.'),
  schedule: scheduleSchema.prefault({ kind: 'constant' }).describe('The learning rate schedule.'),
  epochs: positive.describe('Number of epochs to train. It may be a fraction.'),
  maxSteps: optionalCount.describe(
    'Stops training after this many steps. The learning rate schedule still spans all epochs.',
  ),
  precision: z
    .enum(['auto', 'fp32', 'bf16', 'fp16'])
    .default('fp32')
    .describe(
      'Precision of convolutions and matrix products (mixed precision). auto picks bf16 if all workers support it and otherwise fp32, and a resumed run keeps its choice. fp16 uses dynamic loss scaling, for GPUs without bf16.',
    ),
  tf32: z
    .boolean()
    .default(false)
    .describe(
      'Lets NVIDIA GPUs from Ampere on round the operands of float32 convolutions and matrix products to a 10-bit mantissa, those of the losses included. Other devices ignore it.',
    ),
  xla: z
    .boolean()
    .optional()
    .describe(
      'Whether XLA compiles the training step, like torch.compile. By default it does on a GPU, unless the run is deterministic. If this key is absent and XLA fails in the first step, the run continues as with false.',
    ),
  timestampedAllocator: z
    .boolean()
    .optional()
    .describe(
      "true lets summed gradients return to a GPU while its backward pass still runs, through TensorFlow's experimental timestamped allocator. It loosens the order between CUDA streams, so use it only if doctor --gpus recommends it. CPUs ignore it.",
    ),
  seed: nonNegativeInt
    .max(2 ** 31 - 1)
    .default(1)
    .describe('Seed of the initial weights, the data order and the augmentation.'),
  movingAverage: z
    .strictObject({
      decay: z.number().gt(0).lt(1).describe('Decay of the average per step, such as 0.999.'),
      warmup: z
        .boolean()
        .optional()
        .describe(
          'Limits the decay to (1 + step) / (10 + step), so that the average soon forgets the initial weights. Default: false in a recipe file, and true if --set adds the EMA.',
        ),
      buffers: z
        .boolean()
        .optional()
        .describe(
          "Also averages batch norm's running statistics, so that they match the averaged weights. Default: as for warmup.",
        ),
    })
    .nullable()
    .default(null)
    .describe('Keeps an exponential moving average (EMA) of the weights, and evaluates with it.'),
  freezeBackbone: z
    .strictObject({
      steps: nonNegativeInt.default(0).describe('Number of initial steps in which only the head is trained.'),
      except: z
        .array(z.string().min(1))
        .optional()
        .describe('Layers that train from the first step, as prefixes of parameter names. A BNNeck is bottleneck.'),
      keepStatistics: z
        .boolean()
        .optional()
        .describe(
          'Frozen batch norms use their running statistics and leave them unchanged, as after eval() in PyTorch. Default: false.',
        ),
    })
    .prefault({})
    .describe('Freezes the backbone at the start of training.'),
  validation: validationSchema.prefault({}).describe('Evaluation on held-out data during training.'),
  checkpoints: z
    .strictObject({
      everySteps: nonNegativeInt
        .default(0)
        .describe(
          'Saves a checkpoint every this many steps. 0 saves at the end of an epoch, unless the last checkpoint is younger than 2.5 s for each million parameters (at most 5 minutes).',
        ),
      everyMinutes: nonNegative
        .optional()
        .describe('Also saves a checkpoint when the last one is this many minutes old. 0 turns that off. Default: 5.'),
      keep: count.default(3).describe('Number of recent checkpoints to keep.'),
      keepEverySteps: nonNegativeInt
        .default(0)
        .describe('Also saves a permanent checkpoint every this many steps. 0 turns that off.'),
      keepEveryEpochs: nonNegativeInt
        .default(0)
        .describe('Also saves a permanent checkpoint every this many epochs. 0 turns that off.'),
    })
    .prefault({})
    .describe('When checkpoints are saved, and which are kept.'),
  collective: z
    .strictObject({
      bucketMegabytes: positive
        .default(4)
        .describe(
          'Size of a gradient bucket, like bucket_cap_mb in DistributedDataParallel. The last buckets are smaller, because little computation hides them.',
        ),
      firstBucketMegabytes: positive
        .default(1)
        .describe('Size of the first bucket. It is small so that communication starts early in the backward pass.'),
      wire: z.enum(['fp32', 'bf16']).default('fp32').describe('Data type in which gradients are sent between workers.'),
      algorithm: z
        .enum(['auto', 'ring', 'halving-doubling', 'two-level'])
        .default('auto')
        .describe(
          'All-reduce algorithm. auto uses the ring within a node. Across nodes it chooses by bucket size and measured link speed, so results may differ in the last bit between runs.',
        ),
      chunkKilobytes: count
        .max(16_384)
        .nullable()
        .default(null)
        .describe('Largest payload of one network frame, in KiB. null chooses it automatically.'),
      streams: optionalCount.describe(
        'Number of parallel connections between two workers. null chooses it automatically.',
      ),
      bf16Buckets: z
        .strictObject({
          megabytes: positive
            .default(BF16_BUCKET_MEGABYTES)
            .describe('The size of a bfloat16 bucket, in MiB. It replaces bucketMegabytes.'),
        })
        .nullable()
        .optional()
        .describe(
          'Packs gradients as bfloat16 on the device and adds them in float32, like bf16_compress_hook in PyTorch. This halves the copies to the host and the network traffic. {} turns it on and null turns it off. By default it is on for a new run in bf16 on GPUs, unless deterministic, powerSGD or wire: fp32 is set. It then takes its size from bucketMegabytes, if that is set.',
        ),
      nccl: z
        .boolean()
        .optional()
        .describe(
          'true lets the GPUs of each node exchange directly, through NCCL, and not through the host. On several nodes, it carries only the gradients. It needs XLA. A run in which NCCL fails its test says so and uses the host.',
        ),
      powerSGD: z
        .strictObject({
          rank: count
            .max(32)
            .default(7)
            .describe('Rank of the approximation of each gradient matrix. A higher rank sends more and loses less.'),
          startStep: nonNegativeInt
            .nullable()
            .default(null)
            .describe(
              'Steps before this one all-reduce uncompressed gradients, like start_powerSGD_iter in PyTorch. With null, that is the first tenth of the run, and at most 1,000 steps.',
            ),
        })
        .nullable()
        .optional()
        .describe(
          'Compresses gradients between workers by PowerSGD with error feedback, for slow networks. {} turns it on. Its factors travel in fp32, whatever wire says.',
        ),
    })
    .prefault({})
    .describe('The gradient all-reduce.'),
  threads: optionalCount.describe('Number of CPU threads per worker. null divides the cores among the workers.'),
  deterministic: z
    .boolean()
    .default(false)
    .describe(
      'Makes training bitwise reproducible for any number of workers, across failures and resizes. It needs batch.microBatchSize, threads and identical nodes.',
    ),
});

/** Validates a recipe, which is a training configuration in YAML, and fills in its defaults. */
export const recipeSchema: z.ZodType<WrittenRecipe> = recipe;

/** Returns the schema of a recipe that has plugins. It takes any names; `resolvePlugins` checks them and their options. */
export function recipeSchemaWithPlugins(): z.ZodType<WrittenRecipe> {
  return recipe.extend({
    model: modelSchemaWithPlugins(),
    losses: z.array(pluginLossSchema),
    data: dataSchemaWithPlugins().prefault({}),
  });
}
