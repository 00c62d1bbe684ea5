import { type Tensor1D, type Tensor2D, tidy } from '@tensorflow/tfjs-core';
import { callable } from './callable.ts';
import type { EmbeddingMemory, Labels, LossResult, MemoryLoss, PairLevelLoss } from './contract.ts';
import { checkedLabels } from './inputs.ts';
import { pairLabelWarnings, withoutLabelWarnings } from './label-warnings.ts';

interface PairLossProperties {
  readonly name: string;
  readonly acceptsMemory: boolean;
  readonly isPooled?: boolean;
}

/**
 * Turns a formula over embeddings [B, D] into a loss function that checks its inputs and frees intermediate tensors.
 * `memory` holds embeddings of earlier batches, with which the batch is also compared.
 */
export function pairLoss(
  { name, acceptsMemory, isPooled = false }: PairLossProperties,
  evaluate: (embeddings_BD: Tensor2D, labels_B: Tensor1D, memory?: EmbeddingMemory) => LossResult,
): MemoryLoss {
  const warnOfLabels = pairLabelWarnings(name);
  const loss = (embeddings_BD: Tensor2D, labels: Labels, memory?: EmbeddingMemory): LossResult =>
    tidy(() => {
      const labels_B = checkedLabels(name, 'embeddings', embeddings_BD, labels);
      // A loss of parts calls another loss several times for one batch, so only the outermost loss warns.
      const result = withoutLabelWarnings(() => evaluate(embeddings_BD, labels_B, memory));
      warnOfLabels(labels_B, acceptsMemory ? memory?.labels_M : undefined);
      return result;
    });
  return callable(loss, { kind: 'pair' as const, name, acceptsMemory, isPooled });
}

/** Returns the properties that a wrapper inherits. A user's own loss has no memory if it has just two parameters. */
export function propertiesOf(loss: PairLevelLoss): Required<PairLossProperties> {
  return { name: loss.name, acceptsMemory: loss.acceptsMemory ?? loss.length !== 2, isPooled: loss.isPooled ?? false };
}
