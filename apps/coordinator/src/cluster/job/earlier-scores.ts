import { messageOf } from '@circlet/common';
import type { ControlBodies } from '@circlet/protocol';
import { z } from 'zod';
import { readRunEvents } from '../run-folder/run-events.ts';

type Finished = ControlBodies['finished'];

/** JSON stores NaN as null. */
const NUMBER = z.union([z.number(), z.null().transform(() => NaN)]);

const EVALUATION = z.object({
  step: z.number(),
  what: z.string(),
  scores: z.array(z.object({ name: z.string(), value: NUMBER, margin: NUMBER.default(0) })),
  conventions: z.array(z.string()).default([]),
  numImages: z.number(),
  numClasses: z.number(),
  cmc: z.array(z.number()).default([]),
});

/**
 * Gives a stopped run's model the scores that its rank 0 does not remember, because an earlier job or a lost worker has
 * measured them. They come from the events of the run's `folder`.
 */
export function withEarlierScores(finished: Finished, folder: string, warn: (text: string) => void): Finished {
  const { model } = finished;
  if (model?.best === undefined) return finished;
  const { metric, score } = model.best;
  const ofStep = evaluationsIn(folder, warn).filter(({ step }) => step === model.step);
  // A run that went back to a checkpoint has validated other weights at the same step, so the score must match too.
  const isMatch = ({ scores }: ControlBodies['evaluation']): boolean =>
    scores.some(({ name, value }) => name === metric && Math.fround(value) === score);
  const found = new Map<string, ControlBodies['evaluation']>();
  let isOfModel = false;
  for (const evaluation of ofStep) {
    if (evaluation.what === 'validation') isOfModel = isMatch(evaluation);
    if (isOfModel) found.set(evaluation.what, evaluation);
  }
  const [evaluation, verification] = [found.get('unseen'), found.get('verification')];
  return { ...finished, model: { ...(evaluation && { evaluation }), ...(verification && { verification }), ...model } };
}

function evaluationsIn(folder: string, warn: (text: string) => void): ControlBodies['evaluation'][] {
  try {
    // A model that was chosen from several candidates, such as a whitened one, is not that of its step's checkpoint.
    const events = readRunEvents(folder).filter(
      ({ event, fields }) => event === 'evaluation' && fields['choice'] == null,
    );
    return events.flatMap(({ fields }) => EVALUATION.safeParse(fields).data ?? []);
  } catch (error) {
    warn(`The report may lack the scores that an earlier job has measured: ${messageOf(error)}`);
    return [];
  }
}
