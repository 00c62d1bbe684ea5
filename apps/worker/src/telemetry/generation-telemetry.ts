import type { RunFolder } from '@circlet/checkpoint';
import type { Group } from '@circlet/collective';
import { isPairLevel } from '@circlet/recipe';
import type { Trainer } from '@circlet/training';
import type { BuiltWorker } from '../build-worker.ts';
import type { ControlLink } from '../control/control-link.ts';
import { densityReporter } from './dashboard/density-reporter.ts';
import { recordSteps, type StepRecord } from './record-steps.ts';
import { type StepObservers, type StepReporting, stepReporting } from './step-reports.ts';

interface ObservedGeneration {
  readonly worker: BuiltWorker;
  readonly trainer: Trainer;
  readonly link: ControlLink;
  readonly observers: StepObservers;
  readonly runFolder: RunFolder;
  readonly group: Group;
}

/** Reports each step to the coordinator, to profile.json and to the dashboard's similarity histogram. */
export function generationTelemetry(
  { worker, trainer, link, observers, runFolder, group }: ObservedGeneration,
  imagesPerStep: number,
): { reporting: StepReporting; profile: StepRecord } {
  const { data, recipe, threads, engine } = worker;
  const workload = { images: imagesPerStep, rank: group.rank, flops: trainer.flopsPerStep ?? 0 };
  const reporting = stepReporting(link, observers, data, recipe, workload);
  const density = densityReporter({
    send: (message) => link.send('density', message),
    nowMs: () => performance.now(),
    isRankZero: group.rank === 0,
    betweenImages: recipe.losses.some(isPairLevel),
  });
  const profile = recordSteps({
    recipe,
    worldSize: group.size,
    runFolder,
    images: imagesPerStep,
    gradientShapes: trainer.gradientShapes,
    threads,
    engine: engine.description,
    now: () => new Date(),
  });
  const onStep: StepReporting['onStep'] = (result) => {
    reporting.onStep(result);
    profile.add(result);
    density.step(result.step, result.pending);
  };
  return { reporting: { ...reporting, onStep }, profile };
}
