import { copyState } from '@circlet/training';
import { scoreFingerprint } from '../checkpoint/best-score.ts';
import type { EvaluationContext } from '../loop/evaluation.ts';
import type { FirstModel } from '../loop/progress.ts';
import { metricOf } from '../loop/validation.ts';
import { writeModel } from '../loop/write-model.ts';
import {
  bestCandidate,
  type Candidate,
  describeCandidate,
  finalProjection,
  loadMildestWhitening,
  pretrainedCandidates,
} from './candidates.ts';

/**
 * Saves the best model that needs no gradient step, so that a run which is stopped leaves a usable one. Every rank must
 * call it, after the pretrained weights are loaded and only when the run does not resume. Only rank 0 gets a result.
 * A run without validation images only whitens its pretrained embeddings.
 */
export async function saveFirstModel(context: EvaluationContext): Promise<FirstModel | null> {
  const { trainer, group, data, recipe, runFolder, signal, onProgress, log } = context;
  if (recipe.model.whitening !== true) return null;
  if (data.validation === null && (recipe.model.initialWeights === null || recipe.data.unlabeled === true)) {
    if (group.rank === 0) log('warn', 'No whitening is computed, because the run has no validation images.');
    return null;
  }
  if (data.validation !== null && recipe.validation.keepPretrained !== true) return null;
  if (trainer.stem !== undefined) {
    // This starts to cache the output of the frozen layers, so that training reuses what is embedded below. A position
    // at the run's end computes no batch ahead of time.
    const options = { position: data.totalSteps, signal, onShare: onProgress, isStopped: () => false };
    await data.cacheFeatures(trainer.stem, options);
  }
  if (data.validation === null) {
    await loadMildestWhitening(context);
    await copyState(trainer, group, 0);
    return null;
  }
  const candidates = await pretrainedCandidates(context);
  const best = bestCandidate(context, candidates);
  if (best !== undefined) trainer.loadWeights(await finalProjection(best));
  const path = await writeModel(context);
  let firstModel: FirstModel | null = null;
  if (best !== undefined) {
    const scored = candidates.map((candidate) => describeCandidate(context, candidate)).join('; ');
    log('note', `Validated without training: ${scored}. The best is saved as ${path}, and Ctrl-C keeps it.`);
    // Training starts from a whitening that has not seen the validation images.
    trainer.loadWeights(best.projection);
    const scoreOf = ({ scores }: Candidate): number => scores[metricOf(recipe.validation)];
    // Validations during training keep this whitening, which underrates the trained weights. So early stopping accepts
    // a score halfway to that of the untouched model, which is the first candidate.
    const promisingScore = (scoreOf(best) + scoreOf(candidates[0] ?? best)) / 2;
    const sha256 = await runFolder.copyFirstModel(log, signal);
    firstModel = { sha256, score: scoreOf(best), promisingScore, fingerprint: scoreFingerprint(recipe, data) };
  }
  await copyState(trainer, group, 0);
  return firstModel;
}
