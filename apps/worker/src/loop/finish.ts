import { join } from 'node:path';
import { CheckpointWriteError, type LocalCheckpoint } from '@circlet/checkpoint';
import { isStorageOutage, messageOf } from '@circlet/common';
import { countTrainedClasses } from '@circlet/data';
import { calibrateOnImages, keepForSummary } from '@circlet/inference';
import { type ControlBodies, LEFT_OUT, SELECTION } from '@circlet/protocol';
import { copyState } from '@circlet/training';
import { restoreEvaluatedModel } from '@circlet/training/internal';
import { isLostCheckpoint, openBestCheckpoint } from '../checkpoint/best-score.ts';
import { saveTrainingRecord } from '../run-record.ts';
import { type Choice, chooseModel, NATIVE_SIZE_KEY } from '../selection/choose-model.ts';
import { scoreStartingModel } from '../selection/starting-model.ts';
import { choiceMessage, scoresMessage } from '../telemetry/score-messages.ts';
import { broadcastFlag, isSetOnAnyRank } from './broadcast-scalar.ts';
import {
  type EvaluationContext,
  evaluateRawPixels,
  evaluateStep,
  type HeldOutScores,
  skipEvaluation,
  stepKey,
  untilStopped,
} from './evaluation.ts';
import { interruptibly } from './failed-reads.ts';
import type { Progress } from './progress.ts';
import { METRIC_NAMES, metricOf, ValidationStopped } from './validation.ts';
import type { Verifier } from './verification.ts';
import { MODEL_FILE, writeModel } from './write-model.ts';

export interface FinishContext extends EvaluationContext {
  readonly progress: Progress;
  readonly verification: Verifier;
  /** This is false if the run was stopped. The model is then saved but not evaluated. */
  readonly complete: boolean;
  /** Is called before other weights are loaded, because training cannot continue from those. */
  readonly onRestore: () => void;
  /** Is called on rank 0 with the final model's metrics. */
  readonly onEvaluated: (scores: HeldOutScores) => Promise<void>;
}

/** The run's model file, and the weights that it holds. Only rank 0 knows the path and the scores. */
type SavedModel = NonNullable<ControlBodies['finished']['model']> & { readonly path: string };
type Best = NonNullable<Progress['best']>;

/**
 * Saves the run's model, after its last checkpoint. Every rank must call it. The run is not `complete` if a stop has
 * interrupted the final evaluation, which a resume then repeats.
 * @throws CheckpointWriteError on rank 0, if the run is stopped before the model could be written.
 */
export async function finishTraining(context: FinishContext): Promise<SavedModel & { readonly complete: boolean }> {
  const best = context.recipe.validation.bestCheckpoint ? context.progress.best : null;
  const bestStep = best?.step ?? 0;
  try {
    if (context.complete)
      return { bestStep, ...(await finishComplete({ ...context, isFinal: true }, best)), complete: true };
  } catch (error) {
    if (!(error instanceof ValidationStopped)) throw error;
  }
  const model = await finishStopped(context, best);
  const verification = context.verification.scored.get(model.step);
  return { bestStep, ...model, ...(verification && { verification }), complete: false };
}

/**
 * 1. Saves the last weights at once, so that a failed evaluation cannot lose them.
 * 2. Replaces them with the best checkpoint, if that has a higher validation score.
 * 3. If the recipe has other candidates, such as the pretrained or whitened model, keeps the best of them all.
 * 4. Reports that model's scores on the held-out (`unseen`) classes, beside those of the pretrained model and of raw pixels.
 * 5. Returns its accuracies on the verification sets.
 *
 * @throws ValidationStopped
 */
async function finishComplete(context: FinishContext, best: Best | null): Promise<Omit<SavedModel, 'bestStep'>> {
  const { trainer, group, data, recipe, link } = context;
  const interruptible = { ...context, isStopped: () => link.stopRequested };
  const hasCandidates =
    data.validation !== null && (recipe.model.whitening === true || recipe.validation.keepPretrained === true);
  const path = (await keepFirstModel(context)) ?? (await writeModel(context));
  await retrySkipped(interruptible);
  if ((data.validation ?? data.test) === null) return { path, step: trainer.step, ...(await verifyModel(context)) };
  if (best !== null && !(await holdsBest(context, best))) {
    const last = best.step === trainer.step ? null : await evaluateStep(interruptible, data.validation);
    const isBestKept = last === null || best.score > scoreOf(context, last);
    const outcome = await restoreBest(context, best, { isWanted: isBestKept, mayDownload: true });
    if (outcome === 'restored') await writeModel(context);
  }
  const starting = await scoreStartingModel(interruptible, context.progress.pretrained);
  if (hasCandidates && (await broadcastFlag(group, 'stop', link.stopRequested))) throw new ValidationStopped();
  // `chooseModel` overwrites the trainer's weights, so no training can follow.
  if (hasCandidates) context.onRestore();
  const choice: Choice = hasCandidates
    ? await chooseModel(interruptible, context.progress)
    : { step: trainer.step, candidates: [], chosen: await evaluateStep(interruptible, data.test) };
  const evaluation = await reportChoice(context, { ...choice, pretrained: choice.pretrained ?? starting });
  const verified = await verifyModel(context, hasCandidates ? choice : undefined);
  return { path, step: choice.step, ...(evaluation && { evaluation }), ...verified };
}

/** Repeats or forgets all that may lack an image which the disk has withheld during training. @throws ValidationStopped */
async function retrySkipped(context: FinishContext): Promise<void> {
  const { data, group, memory, signal, log } = context;
  // Any other record stays as it is stored, because an earlier job may have known more of the model's ancestors.
  const saveRecord = group.rank === 0 ? () => saveTrainingRecord(context, /* hasChanged */ true) : undefined;
  const isRepeated = await interruptibly(context, () =>
    data
      .retrySkipped({ signal, onShare: untilStopped(context) }, saveRecord)
      .catch(skipEvaluation(({ message }) => log('warn', `the skipped images were not read again: ${message}`))),
  );
  if (!(await isSetOnAnyRank(group, 'skipped images', isRepeated !== false))) return;
  // The keys stay, because they show which steps this generation has validated.
  for (const key of memory.features.keys()) memory.features.set(key, {});
}

/**
 * Returns the accuracies of the saved model, which the trainer holds. It is scored again unless the training loop has
 * scored the same weights. `choice` is set if the model was chosen from several candidates.
 */
async function verifyModel(
  { trainer, group, verification }: FinishContext,
  choice?: Choice,
): Promise<Pick<SavedModel, 'verification'>> {
  if (!verification.hasSets) return {};
  if (choice !== undefined) {
    // The trainer cannot embed at another input size.
    if (await broadcastFlag(group, 'input size', choice.winner?.backbone === NATIVE_SIZE_KEY)) return {};
    // Only rank 0 has the winner's projection.
    await copyState(trainer, group, 0);
  }
  const accuracies = await verification.finalScore(/* mayReuse */ choice === undefined);
  return accuracies === null ? {} : { verification: accuracies };
}

/** Saves the best model that has been validated, or else the last weights. There is no time to evaluate or download. */
async function finishStopped(
  context: FinishContext,
  best: Best | null,
): Promise<Omit<SavedModel, 'bestStep'> & { bestStep?: 0 }> {
  const { trainer, group, progress, log } = context;
  if (progress.isValidationOwed) {
    const text =
      "The model has the last step's weights, because the checkpoint of the best validation was not finished.";
    if (group.rank === 0) log('note', text);
    return { path: await writeModel(context), step: trainer.step, bestStep: 0 };
  }
  const firstModelPath = await keepFirstModel(context);
  if (firstModelPath !== null) return { path: firstModelPath, step: 0 };
  // Without the download, the trainer's weights would bear the best step's number, and may not be those that it scored.
  const mayDownload = best?.step === trainer.step;
  const needsRestore = best !== null && !(await holdsBest(context, best));
  const outcome = needsRestore ? await restoreBest(context, best, { isWanted: true, mayDownload }) : 'restored';
  const model = { path: await writeModel(context), step: trainer.step };
  // The report must not name a checkpoint that is gone, nor call other weights of its step the best ones.
  if (outcome === 'lost' || (outcome === 'skipped' && mayDownload)) return { ...model, bestStep: 0 };
  if (best === null || outcome !== 'restored') return model;
  return { ...model, best: { metric: metricOf(context.recipe.validation), score: best.score } };
}

/** The best score was broadcast in float32, so other scores are rounded likewise. */
function scoreOf({ recipe }: FinishContext, scores: HeldOutScores): number {
  return Math.fround(scores[metricOf(recipe.validation)]);
}

/** Makes the first model the run's model, and returns its path. Returns null if there is none, or training has beaten it. */
async function keepFirstModel({ group, progress, runFolder, signal, log }: FinishContext): Promise<string | null> {
  // `progress.best` records only validations that beat the first model.
  if (progress.firstModel === null || progress.best !== null) return null;
  let path: string | null = join(runFolder.path, MODEL_FILE);
  if (group.rank === 0) {
    path = await runFolder.restoreFirstModel(progress.firstModel.sha256, signal).catch((error: unknown) => {
      signal.throwIfAborted();
      if (error instanceof CheckpointWriteError) {
        // The first model is in place, and only its upload to object storage has failed.
        log('warn', error.message);
        return error.path;
      }
      log('warn', `no validation has beaten the first model, but it cannot be kept: ${messageOf(error)}`);
      return null;
    });
  }
  return (await broadcastFlag(group, 'first model', path !== null)) ? path : null;
}

/** Tells whether the trainer has the weights that the best validation scored. */
async function holdsBest(context: FinishContext, best: Best): Promise<boolean> {
  return best.step === context.trainer.step && (await isOfThisGeneration(context, best));
}

/** A validation from before a resume may have had other frozen layers, or an EMA of other layers, even at the same step. */
function isOfThisGeneration({ group, memory }: FinishContext, { step }: Best): Promise<boolean> {
  return broadcastFlag(group, 'best', memory.features.has(stepKey(step)));
}

/** Restores the model of the best validation. It is `lost` if its checkpoint is missing or damaged. Rank 0's options hold for all ranks. */
async function restoreBest(
  context: FinishContext,
  best: Best,
  { isWanted, mayDownload }: { readonly isWanted: boolean; readonly mayDownload: boolean },
): Promise<'restored' | 'skipped' | 'lost'> {
  const { trainer, group, data, runFolder, signal, log } = context;
  let isLost = false;
  const open = (): Promise<LocalCheckpoint | null> =>
    openBestCheckpoint(runFolder, best, { signal, mayDownload }).catch((error: unknown) => {
      signal.throwIfAborted();
      isLost = isLostCheckpoint(error);
      log('warn', `the saved model is from the last step, not from the best validation: ${messageOf(error)}`);
      return null;
    });
  await using checkpoint = group.rank === 0 && isWanted ? await open() : null;
  if (!(await broadcastFlag(group, 'best', checkpoint !== null)))
    return (await broadcastFlag(group, 'best', isLost)) ? 'lost' : 'skipped';
  context.onRestore();
  await restoreEvaluatedModel(trainer, group, checkpoint?.path ?? '');
  if (!(await isOfThisGeneration(context, best))) data.dropCachedFeatures();
  return 'restored';
}

/** Sends the metrics and the threshold to the coordinator, and returns those of the model. Only rank 0 has them. */
async function reportChoice(context: FinishContext, choice: Choice): Promise<ControlBodies['evaluation'] | null> {
  const { data, link, recipe, runFolder, log } = context;
  // These are the test scores of the chosen model, and of the two that it is compared with.
  const { step, chosen, pretrained = null, trained = null } = choice;
  const { test, split } = data;
  if (chosen === null || test === null) return null;
  await context.onEvaluated(chosen);
  if (pretrained !== null) link.send('evaluation', scoresMessage('pretrained', 0, pretrained, split));
  if (trained !== null) link.send('evaluation', scoresMessage('trained', trained.step, trained, split));
  const hasTrainedClasses = countTrainedClasses(split) > 0;
  const { embeddingDimension } = recipe.model;
  const dataset = { ...test.dataset, copyOf: chosen.copyOf };
  const threshold = calibrateOnImages(dataset, chosen.embedded, embeddingDimension, hasTrainedClasses);
  const evaluation = {
    ...scoresMessage('unseen', step, withSelectionNote(context, chosen, choice), split),
    ...(threshold !== null && { threshold: { json: JSON.stringify(threshold) } }),
    ...(choice.candidates.length > 0 && { choice: choiceMessage(choice) }),
  };
  link.send('evaluation', evaluation);
  using _guard = await runFolder.claim();
  await keepForSummary(runFolder.path, test.dataset, { final: chosen.embedded, pretrained: pretrained?.embedded });
  const skip = skipEvaluation((error) => log('warn', `the raw-pixel baseline was skipped: ${error.message}`));
  const raw = await evaluateRawPixels(context, test, chosen).catch((error: unknown) =>
    // A stop ends a wait for the disk.
    link.stopRequested && isStorageOutage(error) ? null : skip(error),
  );
  if (raw !== null) link.send('evaluation', scoresMessage('raw-pixels', step, raw, split));
  return evaluation;
}

function withSelectionNote({ recipe }: FinishContext, scores: HeldOutScores, choice: Choice): HeldOutScores {
  const leftOut = choice.winner?.scores.conventions[LEFT_OUT];
  const coverage = leftOut === undefined ? '' : `. Among them, ${leftOut}`;
  const note = `Other images chose the model, by ${METRIC_NAMES[metricOf(recipe.validation)]}${coverage}`;
  return choice.candidates.length > 1
    ? { ...scores, conventions: { ...scores.conventions, [SELECTION]: note } }
    : scores;
}
