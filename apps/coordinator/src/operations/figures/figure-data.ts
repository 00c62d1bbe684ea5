import type { BalancePanel, FigureFacts, GradientFacts, RunFacts, Sweep } from '@circlet/report';
import type { FigurePlan, PlannedRun, PlannedSweep } from './plan.ts';

/** These rows of a run's summary differ between the runs, so the figures' common summary omits them. */
const PER_RUN_SETTINGS = new Set(['Losses', 'Parameters', 'Started', 'Weights from step', 'Unreadable images']);

/**
 * Collects the data that the Circle loss paper's figures are drawn from. `robustness` is Recall@1 over the loss's scale
 * γ and margin, with raw pixels as a baseline. `balance` is the mean positive and negative similarity during training.
 * `plan` lists the training runs that the figures need, and `runs` holds the finished ones by name.
 */
export function figureFacts(
  plan: FigurePlan,
  gradients: GradientFacts,
  runs: ReadonlyMap<string, RunFacts>,
): FigureFacts {
  const planned = new Map(plan.runs.map((run) => [run.name, run]));
  const [first] = runs.values();
  const facts = (first?.facts ?? []).filter(({ name }) => !PER_RUN_SETTINGS.has(name));
  if (first?.leftOutQueries) facts.push({ name: 'Queries left out', value: String(first.leftOutQueries) });
  return {
    facts,
    gradients,
    robustness: plan.sweeps.map((sweep) => sweepOf(sweep, runs)),
    balance: plan.panels.map(({ level, runs: names }) => ({
      level,
      runs: names.flatMap((name) => balanceRun(planned.get(name), runs.get(name))),
    })),
    missing: plan.runs.filter(({ name }) => !runs.has(name)).map(({ title }) => title),
  };
}

function sweepOf({ parameter, lines }: PlannedSweep, runs: ReadonlyMap<string, RunFacts>): Sweep {
  const scored = lines.map(({ name, points }) => ({
    name,
    points: points.flatMap(({ value, run }) => {
      const recallAt1 = runs.get(run)?.scores?.['recallAt1'];
      return recallAt1 === undefined ? [] : [{ value, recallAt1 }];
    }),
  }));
  const rawPixels = [...runs.values()].map((run) => run.rawPixels?.['recallAt1']).find((score) => score !== undefined);
  return { parameter, lines: scored, rawPixels: rawPixels ?? null };
}

function balanceRun(planned: PlannedRun | undefined, run: RunFacts | undefined): BalancePanel['runs'] {
  if (planned === undefined || run === undefined) return [];
  // These are parallel arrays: the steps, and the mean positive and negative similarity at each.
  const { step, meanPositive, meanNegative } = run.curves.steps;
  return [
    {
      name: planned.title,
      isCircle: planned.title.startsWith('Circle'),
      ...{ step, meanPositive, meanNegative },
      recallAt1: run.scores?.['recallAt1'] ?? NaN,
      mapAtR: run.scores?.['mapAtR'] ?? NaN,
    },
  ];
}
