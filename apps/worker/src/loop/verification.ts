import { CircletError } from '@circlet/common';
import { readsOf } from '@circlet/data/internal';
import type { VerificationSet } from '@circlet/inference';
import type { ControlBodies } from '@circlet/protocol';
import { isSetOnAnyRank } from './broadcast-scalar.ts';
import { embedOnAllRanks, type EvaluationContext, stepKey } from './evaluation.ts';
import { type Progress, scheduleStep } from './progress.ts';
import { isMultiple, type Validation, validationInterval, ValidationStopped } from './validation.ts';

/** A 95% confidence interval spans about this many standard errors to each side. */
const Z_95 = 1.96;

type Accuracies = ControlBodies['evaluation'];

/** Scores the verification sets, such as LFW, in one generation. Only rank 0 gets the accuracies. */
export interface Verifier {
  readonly hasSets: boolean;
  /** Scores the trainer's weights. Every rank must call it. After a stop, it returns null on all ranks. */
  score(isStopped?: () => boolean): Promise<Accuracies | null>;
  /** Works like `score`, and waits in full for unreadable images. It may reuse this step's result, unless that may lack any. */
  finalScore(mayReuse: boolean): Promise<Accuracies | null>;
  /** The results of `score` by step. All ranks have the same keys. */
  readonly scored: ReadonlyMap<number, Accuracies | null>;
}

export function verifier(sets: readonly VerificationSet[], context: EvaluationContext): Verifier {
  const scored = new Map<number, Accuracies | null>();
  const score = async (changes: Pick<EvaluationContext, 'isStopped' | 'isFinal'>): Promise<Accuracies | null> => {
    const { step } = context.trainer;
    scored.delete(step);
    try {
      scored.set(step, await verify(sets, { ...context, ...changes }));
    } catch (error) {
      // These scores decide nothing, so a stop drops them.
      if (!(error instanceof ValidationStopped)) throw error;
    }
    return scored.get(step) ?? null;
  };
  return {
    hasSets: sets.length > 0,
    score: (isStopped = context.isStopped) => score({ isStopped }),
    async finalScore(mayReuse) {
      const known = mayReuse ? scored.get(context.trainer.step) : undefined;
      const hasSkipped = sets.some(({ dataset }) => readsOf(dataset).lastSkip() !== undefined);
      if (known !== undefined && !(await isSetOnAnyRank(context.group, 'skipped images', hasSkipped))) return known;
      return (await score({ isFinal: true })) ?? known ?? null;
    },
    scored,
  };
}

/** Makes a validation also score the verification sets: at its interval, or else after each epoch, and after the last step. */
export function withVerification(
  validation: Validation,
  verification: Verifier,
  { trainer, data, recipe, group, link, isStopped }: EvaluationContext,
  progress: Progress,
): Validation {
  if (!verification.hasSets) return validation;
  const { stepsPerEpoch } = data.sampler;
  const hasInterval = validationInterval(recipe.validation, stepsPerEpoch) > 0;
  const isEpochEnd = (step: number): boolean => isMultiple(scheduleStep(progress, step), stepsPerEpoch);
  return {
    isDue: (step) => (hasInterval ? validation.isDue(step) : isEpochEnd(step)) || step === data.totalSteps,
    async run() {
      const accuracies = await verification.score(isStopped);
      const isInterrupted = !verification.scored.has(trainer.step);
      if (isInterrupted && !(await isSetOnAnyRank(group, 'stop', link.stopRequested))) throw new ValidationStopped();
      // No score is reported until both parts are done, because an interrupted validation is repeated.
      if (validation.isDue(trainer.step)) await validation.run();
      if (accuracies !== null) link.send('evaluation', accuracies);
    },
  };
}

/** Embeds each set on all ranks, and scores it on rank 0. A set that cannot be scored does not end the run. */
async function verify(sets: readonly VerificationSet[], context: EvaluationContext): Promise<Accuracies | null> {
  const { trainer, group, log } = context;
  const { step } = trainer;
  const scores: Accuracies['scores'][number][] = [];
  const fingerprints: string[] = [];
  let numImages = 0;
  for (const set of sets) {
    const images = { dataset: set.dataset, items: set.items };
    const purpose = `images of ${set.name} to score ${stepKey(step)}`;
    const embedded = await embedOnAllRanks(context, images, purpose, (items, options) =>
      set.embed(trainer, items, options),
    );
    if (embedded === null || group.rank !== 0) continue;
    try {
      const { accuracy, accuracyStandardError } = await set.score(embedded);
      scores.push({ name: set.name, value: accuracy, margin: Z_95 * accuracyStandardError });
      fingerprints.push(set.fingerprint ?? '');
      numImages += embedded.items_N.length;
    } catch (error) {
      if (!(error instanceof CircletError)) throw error;
      log('warn', `${set.name} was not scored at step ${step}: ${error.message}`);
    }
  }
  if (scores.length === 0) return null;
  const conventions = ['embedding: of the image plus that of its mirror image'];
  return { step, what: 'verification', scores, fingerprints, conventions, numImages, numClasses: 0 };
}
