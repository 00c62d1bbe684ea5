import { engineSimilarity } from '@circlet/inference';
import type { EvaluationContext, HeldOutScores } from '../../loop/evaluation.ts';
import { retrievals } from './retrievals.ts';

/** Shows nearest neighbors of test images on the dashboard. They are optional, so a failure only warns. */
export async function showRetrievals(
  evaluation: EvaluationContext,
  { embedded, copyOf }: HeldOutScores,
): Promise<void> {
  const { trainer, data, link, log } = evaluation;
  const { unseen } = data.split;
  if (unseen === null) return;
  using similarityBlock = engineSimilarity();
  const dataset = { ...unseen, copyOf };
  const shown = await retrievals(trainer.step, embedded, dataset, data, similarityBlock).catch((error: Error) => {
    log('warn', `the dashboard will show no images: ${error.message}`);
    return null;
  });
  if (shown !== null) link.send('retrievals', shown);
}
