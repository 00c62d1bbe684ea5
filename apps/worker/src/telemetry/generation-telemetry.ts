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
  readonly log: (level: 'note', text: string) => void;
}

/** Reports each step to the coordinator, to profile.json and to the dashboard's similarity histogram. */
export function generationTelemetry(
  { worker, trainer, link, observers, runFolder, group, log }: ObservedGeneration,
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
  const { steps: numFrozenSteps } = recipe.freezeBackbone;
  if (group.rank === 0 && trainer.step < numFrozenSteps)
    log('note', `The backbone is frozen for the first ${numFrozenSteps} steps, which are faster than the later ones.`);
  const onStep: StepReporting['onStep'] = (result) => {
    if (group.rank === 0 && result.step > 0 && result.step === numFrozenSteps)
      log('note', `The frozen start has ended, and the backbone trains from step ${numFrozenSteps + 1} on.`);
    reporting.onStep(result);
    // A frozen step has neither the backbone's backward pass nor its all-reduce, so it predicts nothing.
    if (result.step >= numFrozenSteps) profile.add(result);
    density.step(result.step, result.pending);
  };
  return { reporting: { ...reporting, onStep }, profile };
}
