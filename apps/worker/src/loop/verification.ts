import { CircletError } from '@circlet/common';
import type { VerificationSet } from '@circlet/inference';
import type { ControlBodies } from '@circlet/protocol';
import { embedOnAllRanks, type EvaluationContext } from './evaluation.ts';
import { type Progress, scheduleStep } from './progress.ts';
import { isMultiple, unlessStopped, type Validation, validationInterval } from './validation.ts';

/** A 95% confidence interval spans about this many standard errors to each side. */
const Z_95 = 1.96;

/** Makes a validation also score the verification sets: at its interval, or else after each epoch, and after the last step. */
export function withVerification(
  validation: Validation,
  sets: readonly VerificationSet[],
  context: EvaluationContext,
  progress: Progress,
): Validation {
  if (sets.length === 0) return validation;
  const { trainer, data, recipe } = context;
  const { stepsPerEpoch } = data.sampler;
  const hasInterval = validationInterval(recipe.validation, stepsPerEpoch) > 0;
  const isEpochEnd = (step: number): boolean => isMultiple(scheduleStep(progress, step), stepsPerEpoch);
  return {
    isDue: (step) => (hasInterval ? validation.isDue(step) : isEpochEnd(step)) || step === data.totalSteps,
    async run() {
      if (validation.isDue(trainer.step)) await validation.run();
      // These scores decide nothing, so a stop drops them. Postponing them would count the validation twice.
      await unlessStopped(verify(sets, context));
    },
    isBestAt: (step) => validation.isBestAt(step),
    get hasStalled() {
      return validation.hasStalled;
    },
  };
}

/** Embeds each set on all ranks, and sends the accuracies from rank 0. A set that cannot be scored does not end the run. */
async function verify(sets: readonly VerificationSet[], context: EvaluationContext): Promise<void> {
  const { trainer, group, link, log } = context;
  const { step } = trainer;
  const scores: ControlBodies['evaluation']['scores'][number][] = [];
  let numImages = 0;
  for (const set of sets) {
    const embedded = await embedOnAllRanks(context, set.items, (items, options) => set.embed(trainer, items, options));
    if (embedded === null || group.rank !== 0) continue;
    try {
      const { accuracy, accuracyStandardError } = await set.score(embedded);
      scores.push({ name: set.name, value: accuracy, margin: Z_95 * accuracyStandardError });
      numImages += embedded.items_N.length;
    } catch (error) {
      if (!(error instanceof CircletError)) throw error;
      log('warn', `${set.name} was not scored at step ${step}: ${error.message}`);
    }
  }
  if (scores.length === 0) return;
  const conventions = ['embedding: of the image plus that of its mirror image'];
  link.send('evaluation', { step, what: 'verification', scores, conventions, numImages, numClasses: 0 });
}
