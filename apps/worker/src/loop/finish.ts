import { join } from 'node:path';
import type { LocalCheckpoint } from '@circlet/checkpoint';
import { countTrainedClasses } from '@circlet/data';
import { calibrateOnImages, keepForSummary } from '@circlet/inference';
import { type ControlBodies, SELECTION } from '@circlet/protocol';
import { restoreEvaluatedModel } from '@circlet/training/internal';
import { validationImages } from '../selection/candidates.ts';
import { type Choice, chooseModel, NATIVE_SIZE_KEY } from '../selection/choose-model.ts';
import { broadcastFlag } from './broadcast-scalar.ts';
import {
  type EvaluationContext,
  evaluateRawPixels,
  evaluateStep,
  type HeldOutScores,
  scoreList,
  scoresMessage,
  skipEvaluation,
  stepKey,
} from './evaluation.ts';
import type { Progress } from './progress.ts';
import { METRIC_NAMES, metricOf } from './validation.ts';
import { MODEL_FILE, writeModel } from './write-model.ts';

export interface FinishContext extends EvaluationContext {
  readonly progress: Progress;
  /** This is false if the run was stopped early. The model is then saved but not evaluated. */
  readonly complete: boolean;
  /** Is called before other weights are loaded, because training cannot continue from those. */
  readonly onRestore: () => void;
  /** Is called on rank 0 with the final model's metrics. */
  readonly onEvaluated: (scores: HeldOutScores) => Promise<void>;
}

/**
 * Saves and evaluates the run's final model. Every rank must call it, but scores are null on all ranks except rank 0.
 * 1. It saves the last weights at once, so that a failed evaluation cannot lose them.
 * 2. It replaces them with the best checkpoint, if that has a higher validation score.
 * 3. If the recipe has other candidates, such as the pretrained or whitened model, it keeps the best of them all.
 * 4. It reports that model's scores on the held-out (`unseen`) classes, beside a raw-pixel baseline.
 *
 * @returns The path of the model, which rank 0 has written.
 * @throws CheckpointWriteError on rank 0, if the run is stopped before the model could be written.
 */
export async function finishTraining(context: FinishContext): Promise<string> {
  const { trainer, data, recipe } = context;
  const hasCandidates = recipe.model.whitening === true || recipe.validation.keepPretrained === true;
  const modelPath = hasCandidates ? await writeUnlessFirstModelWins(context) : await writeModel(context);
  if (!context.complete || validationImages(context) === null) return modelPath;
  if (await restoreBest(context)) await writeModel(context);
  // `chooseModel` overwrites the trainer's weights, so `onRestore` marks them as unfit for further training.
  if (hasCandidates) context.onRestore();
  const choice: Choice = hasCandidates
    ? await chooseModel(context)
    : { step: trainer.step, candidates: [], chosen: await evaluateStep(context, data.test) };
  await reportChoice(context, choice);
  return modelPath;
}

/** The "first model" is the best pretrained candidate, saved before step 1. It stays until a validation beats it. */
async function writeUnlessFirstModelWins(context: FinishContext): Promise<string> {
  const { group, progress, memory: evaluationCache, runFolder, log } = context;
  // `progress.best` records only validations that beat the first model.
  const isUnbeaten = evaluationCache.firstModelScore !== undefined && progress.best === null;
  if (!(await broadcastFlag(group, 'first model', isUnbeaten))) return await writeModel(context);
  if (!context.complete && group.rank === 0)
    log('note', 'No validation has beaten the first model yet, so it is kept. The checkpoint has the steps so far.');
  return join(runFolder.path, MODEL_FILE);
}

/** Restores the model of the best validation if it beats the last one, and returns whether it did. */
async function restoreBest(context: FinishContext): Promise<boolean> {
  const { trainer, group, progress, recipe, data, memory } = context;
  const best = recipe.validation.bestCheckpoint ? progress.best : null;
  if (best === null) return false;
  // A validation from before a resume may have had other frozen layers, or an EMA of other layers, even at the same step.
  const isOfThisGeneration = await broadcastFlag(group, 'best', memory.features.has(stepKey(best.step)));
  const isLastStep = best.step === trainer.step;
  if (isLastStep && isOfThisGeneration) return false;
  const last = isLastStep ? null : await evaluateStep(context, validationImages(context));
  // The best score was broadcast in float32, so the last one is rounded likewise.
  const isBestKept = last === null || best.score > Math.fround(last[metricOf(recipe.validation)]);
  await using checkpoint = group.rank === 0 && isBestKept ? await openBest(context, best) : null;
  if (!(await broadcastFlag(group, 'best', checkpoint !== null))) return false;
  context.onRestore();
  await restoreEvaluatedModel(trainer, group, checkpoint?.path ?? '');
  if (!isOfThisGeneration) data.dropCachedFeatures();
  return true;
}

/** Sends the metrics and the threshold to the coordinator. Only rank 0 has them. */
async function reportChoice(context: FinishContext, choice: Choice): Promise<void> {
  const { data, link, recipe, runFolder, log } = context;
  // These are the test scores of the chosen model, and of the two that it is compared with.
  const { step, chosen, pretrained = null, trained = null } = choice;
  const { test, split } = data;
  if (chosen === null || test === null) return;
  await context.onEvaluated(chosen);
  if (pretrained !== null) link.send('evaluation', scoresMessage('pretrained', 0, pretrained, split));
  if (trained !== null) link.send('evaluation', scoresMessage('trained', trained.step, trained, split));
  const selection = selectionNote(context, choice.candidates.length);
  const conventions = { ...chosen.conventions, ...(selection !== null && { [SELECTION]: selection }) };
  const hasTrainedClasses = countTrainedClasses(split) > 0;
  const { embeddingDimension } = recipe.model;
  const threshold = calibrateOnImages(test.dataset, chosen.embedded, embeddingDimension, hasTrainedClasses);
  link.send('evaluation', {
    ...scoresMessage('unseen', step, { ...chosen, conventions }, split),
    ...(threshold !== null && { threshold: { json: JSON.stringify(threshold) } }),
    ...(choice.candidates.length > 0 && { choice: choiceMessage(choice) }),
  });
  await keepForSummary(runFolder.path, test.dataset, { final: chosen.embedded, pretrained: pretrained?.embedded });
  const raw = await evaluateRawPixels(data, test).catch(
    skipEvaluation((error) => log('warn', `the raw-pixel baseline was skipped: ${error.message}`)),
  );
  if (raw !== null) link.send('evaluation', scoresMessage('raw-pixels', step, raw, split));
}

function choiceMessage({ candidates, winner }: Choice): NonNullable<ControlBodies['evaluation']['choice']> {
  return {
    candidates: candidates.map((each) => ({
      name: each.name,
      scores: scoreList(each.scores),
      isChosen: each === winner,
    })),
    // This is true if the pretrained backbone won at its native input size and crop.
    hasPretrainedInput: winner?.backbone === NATIVE_SIZE_KEY,
  };
}

/** Says whether the test images also served to select the model, which makes their metrics a little optimistic. */
function selectionNote({ data, progress, recipe }: FinishContext, numCandidates: number): string | null {
  const metric = METRIC_NAMES[metricOf(recipe.validation)];
  const hasBest = recipe.validation.bestCheckpoint && progress.best !== null;
  if (data.validation !== null) return numCandidates > 1 ? `Other images chose the model, by ${metric}` : null;
  if (!hasBest && numCandidates <= 1) return null;
  return `These images also picked the best ${numCandidates > 1 ? 'model' : 'checkpoint'}, by ${metric}, so the metrics are slightly optimistic`;
}

/** Opens the checkpoint of the best validation, or warns and returns null if it is corrupt or was never written. */
async function openBest(
  { runFolder, signal, log }: FinishContext,
  { step }: NonNullable<Progress['best']>,
): Promise<LocalCheckpoint | null> {
  try {
    return await runFolder.openCheckpoint(step, { signal });
  } catch (error) {
    signal.throwIfAborted();
    log('warn', `the saved model is from the last step, not from the best validation: ${(error as Error).message}`);
    return null;
  }
}
