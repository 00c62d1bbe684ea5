import { applyOverrides, type LossRecipe, type OverrideValue, type Recipe } from '@circlet/recipe';

/** One training run that `circlet figures` needs to reproduce the Circle loss paper's figures. */
export interface PlannedRun {
  /** The run's folder name, made of the loss and its hyperparameters. */
  readonly name: string;
  /** The run's label, such as `Circle, γ 80, m 0.4`. */
  readonly title: string;
  readonly recipe: Recipe;
}

/** The runs to train, and the names of those that each figure uses. */
export interface FigurePlan {
  /** Each run is listed once. Those of `panels` come first, because that figure needs only a few runs. */
  readonly runs: readonly PlannedRun[];
  /** Each sweep plots Recall@1 over one hyperparameter, with a line for each loss. */
  readonly sweeps: readonly PlannedSweep[];
  /** Each panel of the paper's Fig. 4 plots the positive and negative similarities, s_p and s_n, during training. */
  readonly panels: readonly { readonly level: Level; readonly runs: readonly string[] }[];
}

export interface PlannedSweep {
  readonly parameter: 'gamma' | 'margin';
  /** The first is Circle loss. */
  readonly lines: readonly PlannedLine[];
}

export interface PlannedLine {
  readonly name: string;
  readonly points: readonly { readonly value: number; readonly run: string }[];
}

/** Whether s_p and s_n are cosines to class weights or between pairs of images. */
export type Level = 'class' | 'pair';

export interface PlanOptions {
  /** The effective recipe. Its losses are replaced in each run. */
  readonly recipe: Recipe;
  /** The level of the losses whose γ and m are swept. */
  readonly level: Level;
  readonly gammas: readonly number[];
  /** The margins of Circle loss. */
  readonly margins: readonly number[];
}

type Hyperparameters = Readonly<Record<string, number>>;

interface LossVariant {
  readonly kind: LossRecipe['kind'];
  readonly title: string;
  /** The paper's γ and m for this loss, under their recipe keys. */
  readonly hyperparameters: Hyperparameters;
}

/** Circle loss with the paper's γ and m for faces and for retrieval (section 4.1). */
const CIRCLE: Readonly<Record<Level, LossVariant>> = {
  class: { kind: 'class-circle', title: 'Circle', hyperparameters: { gamma: 256, margin: 0.25 } },
  pair: { kind: 'pair-circle', title: 'Circle', hyperparameters: { gamma: 80, margin: 0.4 } },
};

/** The paper's baseline: AM-Softmax, whose pair-level form is the unified loss (Eq. 1 and 2). */
const BASELINE: Readonly<Record<Level, LossVariant>> = {
  class: { kind: 'am-softmax', title: 'AM-Softmax', hyperparameters: { scale: 64, margin: 0.35 } },
  pair: { kind: 'unified', title: 'Unified', hyperparameters: { gamma: 80, margin: 0.35 } },
};

const TRIPLET: LossVariant = { kind: 'triplet', title: 'Triplet', hyperparameters: { margin: 0.3 } };

/** Plans the runs, each with one loss in place of the recipe's. @throws RecipeInvalidError if one does not fit */
export function planFigures({ recipe, level, gammas, margins }: PlanOptions): FigurePlan {
  const runs = new Map<string, PlannedRun>();
  /** Adds a run and returns its name. The recipe's other options for that loss are kept. */
  const addRun = ({ kind, title: lossTitle, hyperparameters }: LossVariant): string => {
    const name = [kind, ...Object.entries(hyperparameters).map(([key, value]) => `${key}${value}`)].join('-');
    const loss = { ...(recipe.losses.find((configured) => configured.kind === kind) ?? { kind }), ...hyperparameters };
    const labels = Object.entries(hyperparameters).map(([key, value]) => `${key === 'margin' ? 'm' : 'γ'} ${value}`);
    const title = [lossTitle, ...labels].join(', ');
    runs.set(name, { name, title, recipe: applyOverrides(recipe, { losses: [loss as OverrideValue] }) });
    return name;
  };
  const circle = withRecipeValues(CIRCLE[level], recipe);
  const baseline = withRecipeValues(BASELINE[level], recipe);
  const baselineGammaKey = level === 'class' ? 'scale' : 'gamma';
  const addSweepRuns = (loss: LossVariant, key: string, values: readonly number[]): PlannedLine => ({
    name: loss.title,
    points: sortedUnique(values).map((value) => ({
      value,
      run: addRun({ ...loss, hyperparameters: { ...loss.hyperparameters, [key]: value } }),
    })),
  });
  const panels = [
    { level: 'pair', runs: [TRIPLET, BASELINE.pair, CIRCLE.pair] },
    { level: 'class', runs: [BASELINE.class, CIRCLE.class] },
  ] as const;
  return {
    panels: panels.map((panel) => ({
      level: panel.level,
      runs: panel.runs.map((loss) => addRun(withRecipeValues(loss, recipe))),
    })),
    sweeps: [
      {
        parameter: 'gamma',
        lines: [addSweepRuns(circle, 'gamma', gammas), addSweepRuns(baseline, baselineGammaKey, gammas)],
      },
      {
        parameter: 'margin',
        lines: [
          addSweepRuns(circle, 'margin', margins),
          // The baseline's margin is not swept, so its line has a single point.
          addSweepRuns(baseline, 'margin', [baseline.hyperparameters['margin'] ?? NaN]),
        ],
      },
    ],
    // This field must come last, because computing `panels` and `sweeps` adds the runs.
    runs: [...runs.values()],
  };
}

/** Uses the recipe's γ and m if it has this loss. */
function withRecipeValues(loss: LossVariant, { losses }: Recipe): LossVariant {
  const configured = losses.find(({ kind }) => kind === loss.kind);
  if (configured === undefined) return loss;
  const recipeValues = configured as unknown as Hyperparameters;
  const hyperparameters = Object.fromEntries(
    Object.entries(loss.hyperparameters).map(([key, value]) => [key, recipeValues[key] ?? value]),
  );
  return { ...loss, hyperparameters };
}

function sortedUnique(values: readonly number[]): readonly number[] {
  return [...new Set(values)].sort((a, b) => a - b);
}
