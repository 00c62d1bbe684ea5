/**
 * The maximum size of a recipe or of one `--set` value, because a recipe must fit into a control message. Exceeding it
 * raises `CIRCLET_RECIPE_INVALID`, or `CIRCLET_COORDINATOR_USAGE` for a file.
 */
export const MAX_RECIPE_BYTES = 65_536;

/** The maximum nesting depth of a recipe or of a `--set` value. Exceeding it raises `CIRCLET_RECIPE_INVALID`. */
export const MAX_RECIPE_DEPTH = 32;

/** The maximum number of nodes that YAML aliases may expand to. Exceeding it raises `CIRCLET_RECIPE_INVALID`. */
export const MAX_RECIPE_ALIASES = 100;

/** The maximum number of problems that one recipe error lists. Further problems are only counted. */
export const MAX_RECIPE_PROBLEMS = 20;
