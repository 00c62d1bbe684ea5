// Only rank 0 knows how its checkpoints are doing, and clocks differ. So it alone asks for a checkpoint by the time, and
// says when a sharded head may grow. Its requests reach the other ranks with the gradients.
import type { Recipe } from '@circlet/recipe';
import type { StepRequests } from '@circlet/training';
import type { BackgroundSaves } from './background-saves.ts';

const DEFAULT_EVERY_MINUTES = 5;

interface RequestSources {
  readonly recipe: Pick<Recipe, 'checkpoints' | 'head'>;
  readonly rank: number;
  readonly saves: Pick<BackgroundSaves, 'isOverdue' | 'isOwed' | 'fetchingStep'>;
  /** Returns what the coordinator has asked for. */
  readonly readRequests: () => StepRequests;
  /** Tells whether the workers must change because one is about to be killed. */
  readonly hasLeaver: () => boolean;
}

/**
 * Returns a function that reads this rank's requests in one generation. Newcomers wait until one checkpoint that is due
 * or under way has its rows, while training goes on. However often workers join, they therefore prevent no checkpoint.
 */
export function timedRequests({ recipe, rank, saves, readRequests, hasLeaver }: RequestSources): () => StepRequests {
  const { everyMinutes = DEFAULT_EVERY_MINUTES } = recipe.checkpoints;
  let awaitedStep: number | null = null;
  let hasAwaitedSave = false;
  const mayGrow = (isSaveDue: boolean): boolean => {
    awaitedStep ??= saves.fetchingStep;
    // A small checkpoint may get its rows between two steps, so any step that saves counts as awaited.
    const wasAwaited = hasAwaitedSave;
    hasAwaitedSave ||= isSaveDue;
    return awaitedStep === null ? wasAwaited || !isSaveDue : awaitedStep !== saves.fetchingStep;
  };
  return () => {
    const { stop, regroup, save: isAsked } = readRequests();
    const isDue = rank === 0 && (saves.isOwed() || (everyMinutes > 0 && saves.isOverdue(60_000 * everyMinutes)));
    const mayRegroup = (): boolean => !recipe.head.sharded || hasLeaver() || (rank === 0 && mayGrow(isAsked || isDue));
    return { stop, save: isAsked || isDue, regroup: regroup && mayRegroup() };
  };
}
