export const NETWORKS = ['r18', 'r34', 'r50', 'r100', 'r200', 'reid50', 'vit'] as const;

/**
 * `r18` to `r200` are IResNets at 112×112, by default with class-level Circle loss. `reid50` is a ResNet50 at 256×128
 * with the pair-level loss, and `vit` is DINOv2's ViT-S/14 at 224×224 with that loss and AdamW.
 */
export type NetworkName = (typeof NETWORKS)[number];

/** One row of the table. */
export interface StepConfiguration {
  readonly network: NetworkName;
  readonly precision: 'fp32' | 'bf16';
  /** The batch size. */
  readonly batch: number;
  /** Selects SyncBatchNorm. By default each rank uses the statistics of its own images. */
  readonly batchNorm?: 'synchronised';
  /** Trains an IResNet with the pair-level loss. */
  readonly pairLevel?: true;
  /** The number of micro-batches over all ranks. The default is one for each rank. */
  readonly shards?: number;
  /** Keeps the activations of all micro-batches, instead of caching gradients. */
  readonly keepActivations?: true;
  /** The stages that use activation checkpointing. */
  readonly recompute?: readonly number[];
  /** The rank at which PowerSGD compresses gradients. */
  readonly powerSGD?: number;
}

export function isPairLevel({ network, pairLevel }: { network: NetworkName; pairLevel?: true | undefined }): boolean {
  return network === 'reid50' || network === 'vit' || pairLevel === true;
}

/** Lists the reasons why a batch size does not suit a network. */
export function batchProblems({
  network,
  batch,
  pairLevel,
}: Pick<StepConfiguration, 'network' | 'batch' | 'pairLevel'>): string[] {
  return isPairLevel({ network, pairLevel }) && (batch < 8 || batch % 4 !== 0)
    ? [
        `--batch-size must be a multiple of 4, at least 8, for a pair-level loss (four images of each class), got ${batch}`,
      ]
    : [];
}

/** Returns a label such as `r100 b8 bf16` or `r18 b32 fp32 pair 4s kept`. */
export function nameOf(configuration: StepConfiguration): string {
  const { network, batch, precision, batchNorm, pairLevel, shards, keepActivations, recompute } = configuration;
  return [
    ...[network, `b${batch}`, precision],
    ...(batchNorm === undefined ? [] : ['sync']),
    ...(pairLevel === undefined ? [] : ['pair']),
    ...(shards === undefined ? [] : [`${shards}s`]),
    ...(keepActivations === undefined ? [] : ['kept']),
    ...(recompute === undefined ? [] : [`again${recompute.join('')}`]),
    ...(configuration.powerSGD === undefined ? [] : [`psgd${configuration.powerSGD}`]),
  ].join(' ');
}

export const PRECISIONS = ['fp32', 'bf16'] as const;

export const BF16_LEFT_OUT =
  'bf16 is left out: this processor has no arithmetic for it, and both sides would only emulate it. --precision=bf16 times it all the same.';

/** Drops the bf16 configurations on a CPU without bf16, where both sides would only emulate it. */
export function computedHere(configurations: readonly StepConfiguration[], hasBf16: boolean): StepConfiguration[] {
  return configurations.filter(({ precision }) => precision === 'fp32' || hasBf16);
}
