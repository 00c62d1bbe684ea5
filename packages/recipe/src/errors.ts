import { CircletError, readable } from '@circlet/common';
import { MAX_RECIPE_PROBLEMS } from './limits.ts';

/** Each problem is cut to this length, because it may quote the user's text. */
const MAX_CHARACTERS = 400;

/** The base class of the errors about recipes, which are training configurations. */
export abstract class RecipeError extends CircletError {
  abstract override readonly code: `CIRCLET_RECIPE_${string}`;
}

/** A recipe does not fit the schema. The message lists its problems, up to `MAX_RECIPE_PROBLEMS`. */
export class RecipeInvalidError extends RecipeError {
  readonly code = 'CIRCLET_RECIPE_INVALID';
  readonly problems: readonly string[];

  constructor(problems: readonly string[], options?: ErrorOptions) {
    const shown = problems.slice(0, MAX_RECIPE_PROBLEMS).map((problem) => readable(problem, MAX_CHARACTERS));
    const rest = problems.length > shown.length ? `\n  and ${problems.length - shown.length} more` : '';
    super(
      problems.length === 1
        ? `the recipe needs correcting: ${shown[0]}`
        : `the recipe needs correcting in ${problems.length} places:\n${shown.map((problem) => `  ${problem}`).join('\n')}${rest}`,
      options,
    );
    this.problems = shown;
  }
}

/** There is no preset of that name. */
export class RecipeNotFoundError extends RecipeError {
  readonly code = 'CIRCLET_RECIPE_NOT_FOUND';

  constructor(name: string, presets: readonly string[], meant?: string) {
    const hint = meant === undefined ? '' : `; did you mean ${meant}?`;
    super(`expected a recipe file or one of ${presets.join(', ')}, got "${readable(name, MAX_CHARACTERS)}"${hint}`);
  }
}

/** The global batch cannot be cut into equal micro-batches, at least one for each worker. */
export class RecipeBatchError extends RecipeError {
  readonly code = 'CIRCLET_RECIPE_BATCH';

  constructor(problem: string) {
    super(problem);
  }
}
