import { countTrainedClasses, type DatasetSplit } from '@circlet/data';
import type { RetrievalScores } from '@circlet/evaluation';
import { type ControlBodies, SCORE_NAMES, TRAINED_CLASSES } from '@circlet/protocol';
import { type Choice, NATIVE_SIZE_KEY } from '../selection/choose-model.ts';

/**
 * Builds the `evaluation` message for the coordinator. Its `conventions` are footnotes to the scores.
 *
 * @param what - `unseen` (the test images) and `validation` are scores of the run's model. The rest are baselines on
 * the test images, of which `trained` is the fine-tuned model of a run that kept the pretrained backbone instead.
 */
export function scoresMessage(
  what: 'unseen' | 'validation' | 'pretrained' | 'trained' | 'raw-pixels',
  step: number,
  scores: RetrievalScores,
  split: DatasetSplit,
): ControlBodies['evaluation'] {
  const overlap = classOverlapNote(split, split.unseen?.classes.length ?? 0);
  const conventions = { ...(overlap !== null && { [TRAINED_CLASSES]: overlap }), ...scores.conventions };
  return {
    step,
    what,
    scores: scoreList(scores),
    conventions: Object.entries(conventions).map(([name, text]) => `${name}: ${text}`),
    numImages: scores.numQueries,
    // Distractors, and the classes outside a sample, have no query.
    numClasses: scores.perClass.map.counts.filter(Boolean).length,
    cmc: scores.cmcCurve,
  };
}

/** Returns a footnote if the evaluated classes may have been trained on, which inflates the scores. */
function classOverlapNote(split: DatasetSplit, numClasses: number): string | null {
  const numTrained = countTrainedClasses(split);
  const how = (split.trainedBefore?.size ?? 0) > 0 ? 'by the starting model' : 'on other images';
  if (numTrained > 0) return `${numTrained} of the ${numClasses} evaluated classes were also trained, ${how}`;
  if (split.hasUnknownAncestor !== true) return null;
  return 'It is unknown whether the starting model was trained on the evaluated classes';
}

function scoreList(scores: RetrievalScores): ControlBodies['evaluation']['scores'] {
  const names = SCORE_NAMES.filter((name) => name in scores);
  return names.map((name) => ({ name, value: scores[name] as number, margin: scores.margins[name] as number }));
}

/** Describes the candidates for the run's model, and which of them has won. */
export function choiceMessage({ candidates, winner }: Choice): NonNullable<ControlBodies['evaluation']['choice']> {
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
