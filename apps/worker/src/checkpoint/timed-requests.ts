// Only rank 0 knows how its checkpoints are doing, and clocks differ. So it alone asks for a checkpoint by the time, and
// says when newcomers may enter. Its requests reach the other ranks with the gradients.
import type { Recipe } from '@circlet/recipe';
import type { StepRequests, Trainer } from '@circlet/training';
import type { Progress } from '../loop/progress.ts';
import type { BackgroundSaves } from './background-saves.ts';

const DEFAULT_EVERY_MINUTES = 5;

interface RequestSources {
  readonly recipe: Pick<Recipe, 'checkpoints'>;
  readonly rank: number;
  readonly trainer: Pick<Trainer, 'step'>;
  readonly progress: Pick<Progress, 'owedCheckpoint' | 'begunCheckpoint'>;
  readonly saves: Pick<BackgroundSaves, 'ageMs' | 'isReady' | 'isFetching' | 'isLost'>;
  /** Tells whether the recipe asks for a checkpoint or a validation after this step. */
  readonly isScheduled: (step: number) => boolean;
  /** Returns what the coordinator has asked for. */
  readonly readRequests: () => StepRequests;
  /** Tells whether the workers must change because one is about to be killed. */
  readonly hasLeaver: () => boolean;
}

/**
 * Returns a function that reads this rank's requests in one generation. Newcomers wait until one checkpoint that is owed,
 * due or under way has its rows, while training goes on. So neither can keep the other out for good.
 */
export function timedRequests(sources: RequestSources): () => StepRequests {
  const { recipe, rank, trainer, progress, saves, isScheduled, readRequests, hasLeaver } = sources;
  const { everyMinutes = DEFAULT_EVERY_MINUTES } = recipe.checkpoints;
  const isOwed = (): boolean =>
    progress.owedCheckpoint !== null ||
    (progress.begunCheckpoint !== null && saves.isLost(progress.begunCheckpoint.step));
  const isOverdue = (): boolean => everyMinutes > 0 && saves.ageMs >= 60_000 * everyMinutes;
  let awaitedStep: number | undefined;
  const mayGrow = (willSave: boolean): boolean => {
    if (isOwed()) return false;
    const fetchingStep = saves.isFetching ? progress.begunCheckpoint?.step : undefined;
    const nextStep = trainer.step + 1;
    awaitedStep ??= fetchingStep ?? (willSave || isScheduled(nextStep) ? nextStep : undefined);
    return awaitedStep === undefined || (awaitedStep !== nextStep && awaitedStep !== fetchingStep);
  };
  return () => {
    const { stop, regroup, save: isAsked } = readRequests();
    const save = isAsked || (rank === 0 && saves.isReady && (isOwed() || isOverdue()));
    return { stop, save, regroup: regroup && (hasLeaver() || (rank === 0 && mayGrow(save))) };
  };
}
