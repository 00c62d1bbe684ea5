/**
 * Tells whether XLA is known to move fewer bytes in the forward and backward passes: for an IResNet in 16 bits, whose
 * batch norms it fuses. SyncBatchNorm would cut the passes at every layer.
 */
export function gainsFromCompiledPasses(
  { backbone, batchNorm }: Readonly<Record<'backbone' | 'batchNorm', string | undefined>>,
  precision: string | undefined,
): boolean {
  return backbone === 'iresnet' && batchNorm === 'per-shard' && (precision === 'bf16' || precision === 'fp16');
}
