import { type Tensor1D, type Tensor2D, tidy } from '@tensorflow/tfjs-core';
import { callable } from './callable.ts';
import type { EmbeddingMemory, Labels, LossResult, MemoryLoss } from './contract.ts';
import { checkedLabels } from './inputs.ts';

/**
 * Turns a formula over embeddings [B, D] into a loss function that checks its inputs and frees intermediate tensors.
 * `memory` holds embeddings of earlier batches, with which the batch is also compared.
 */
export function pairLoss(
  name: string,
  evaluate: (embeddings_BD: Tensor2D, labels_B: Tensor1D, memory?: EmbeddingMemory) => LossResult,
): MemoryLoss {
  const loss = (embeddings_BD: Tensor2D, labels: Labels, memory?: EmbeddingMemory): LossResult =>
    tidy(() => evaluate(embeddings_BD, checkedLabels(name, 'embeddings', embeddings_BD, labels), memory));
  return callable(loss, { kind: 'pair' as const, name });
}
