import { existsSync, realpathSync, statSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { readModelThreshold } from '@circlet/checkpoint';
import { locateModel } from '@circlet/checkpoint/internal';
import { readTextFile, UsageError } from '@circlet/common';
import type { Threshold } from '@circlet/common/threshold';
import { phaseWords } from '@circlet/dashboard';
import { MAX_PROFILE_BYTES, parseProfile } from '@circlet/prediction';
import { numLeftOut } from '@circlet/protocol';
import { MAX_RECIPE_BYTES, missingWeights, parseStoredRecipe, withoutGraph } from '@circlet/recipe';
import type { Curves, RunFacts, WorkFacts } from '@circlet/report';
import { ifMeasured, listParts } from '../run-folder/step-time.ts';
import { HISTORY_FILE } from '../run-folder/file-names.ts';
import type { RunHistory } from '../telemetry/history/history-format.ts';
import { coversWholeRun, readHistory } from '../telemetry/history/read-history.ts';
import { clusterHistory } from './cluster-history.ts';
import { type LoggedEvent, readRunEvents, withSteps } from '../run-folder/run-events.ts';
import { listSettings } from './run-settings.ts';
import { readStoredReport, readStoredStart, type StoredReport } from './run-files-format.ts';
import { scoredImages } from './scored-images.ts';
import { readSummary } from './summary-file.ts';

/** Reads what the HTML report needs from a run folder. @throws UsageError if it has no steps or an invalid file */
export function readRun(run: string): RunFacts {
  const folder = resolve(run);
  const file = (name: string): string => join(folder, name);
  if (!existsSync(folder) || !statSync(folder).isDirectory() || !existsSync(file('recipe.yaml'))) {
    throw new UsageError(
      `expected a run's folder with recipe.yaml, found none at ${run}. Runs are saved in runs/, ` +
        'and the newest with a checkpoint is runs/latest',
    );
  }
  const recipeYaml = readTextFile('a recipe', file('recipe.yaml'), MAX_RECIPE_BYTES);
  const lastStart = readStoredStart(file('run.json'));
  const model = locateModel(folder);
  // The results of an earlier job are not those of a run that has trained on.
  const report = model.newer === undefined ? readStoredReport(file('report.json')) : null;
  const events = readRunEvents(folder);
  // recipe.yaml may say `head.sharded: auto`. The event shows whether the class weights were split over the ranks.
  const stored = parseStoredRecipe(recipeYaml);
  const wasSharded = events.some(({ event }) => event === 'head sharded');
  const recipe = wasSharded ? { ...stored, head: { ...stored.head, sharded: true } } : stored;
  const curveHistory = readHistory(folder);
  const lastJob = lastJobOf(report, events);
  const steps = lastJob.steps ?? curveHistory?.steps.columns.step.at(-1) ?? report?.steps ?? 0;
  if (steps === 0) {
    throw new UsageError(
      `expected a run that has trained at least one step, found neither report.json nor ${HISTORY_FILE} of one in ${run}; name another run`,
    );
  }
  // run.json has the start of the last job, and the events reach back to the first.
  const lastStartMs = Date.parse(lastStart?.startedAt ?? '');
  const firstEventMs = events[0]?.timeMs ?? lastStartMs;
  const startedMs = lastStartMs <= firstEventMs ? lastStartMs : firstEventMs;
  const startedAt = Number.isNaN(startedMs) ? (lastStart?.startedAt ?? '') : new Date(startedMs).toISOString();
  const runJson = lastStart && { ...lastStart, startedAt };
  const weightsWarning = missingWeights(recipe);
  const trainingStartEvent = events.findLast(({ event }) => event === 'training');
  return {
    name: basename(realpathSync(folder)),
    recipe: {
      name: recipe.name,
      description: recipe.description,
      // An imported model's encoded graph is unreadable for people, so the report leaves it out.
      text: recipeYaml.replace(/^ +graph: \S+\n/m, ''),
      values: withoutGraph(recipe),
    },
    outcome: lastJob.outcome,
    startedAt,
    facts: listSettings(
      recipe,
      runJson,
      report,
      textOf(trainingStartEvent?.fields['engine']),
      machineOf(file('profile.json')),
    ),
    notes: [...(weightsWarning === null ? [] : [weightsWarning]), ...(report?.data.notes ?? [])],
    steps,
    epochs: report?.steps === steps ? report.epochs : epochsOf(steps, recipe.epochs, trainingStartEvent),
    curves: curvesOf(curveHistory),
    scores: report?.scores ?? null,
    scoredImages: scoredImages(recipe, report, events),
    codeHash: lastStart?.codeHash,
    forkedFrom: lastStart?.forkedFrom,
    keepsParentWeights: (report?.modelStep ?? Infinity) <= (lastStart?.forkedAtStep ?? -1),
    margins: report?.margins,
    cmc: report?.cmc,
    pretrained: report?.pretrained ?? null,
    trained: report?.trained ?? null,
    rawPixels: report?.rawPixels ?? null,
    verification: report?.verification,
    lastVerification: report?.lastVerification,
    threshold: thresholdOfModel(model.path) ?? report?.threshold ?? null,
    conventions: report?.conventions ?? [],
    leftOutQueries: numLeftOut(report?.conventions ?? []),
    work: workOf(report, curveHistory, runJson?.resumedFrom != null),
    history: clusterHistory(withSteps(events, steps), startedMs),
    summary: readSummary(folder),
  };
}

/** Reads the model's same-class cosine threshold, which may be newer than report.json's. Any failure gives null. */
function thresholdOfModel(path: string): Threshold | null {
  try {
    return readModelThreshold(path);
  } catch {
    return null;
  }
}

/** Says how the run's last job has ended, and at which step. If it was killed, report.json is that of the job before. */
function lastJobOf(
  report: StoredReport | null,
  events: readonly LoggedEvent[],
): { readonly outcome: RunFacts['outcome']; readonly steps?: number } {
  const last = (name: string): number => events.findLastIndex(({ event }) => event === name);
  const [began, ended, failed] = [last('training'), last('ended'), last('failed')];
  if (report?.complete === true) return { outcome: { kind: 'complete', text: '' }, steps: report.steps };
  if (ended >= began && (report !== null || ended >= 0)) {
    const steps = Number(events[ended]?.fields['steps'] ?? report?.steps);
    return { outcome: { kind: 'stopped', text: '' }, ...(Number.isInteger(steps) && { steps }) };
  }
  if (failed > began) return { outcome: { kind: 'failed', text: textOf(events[failed]?.fields['message']) ?? '' } };
  return { outcome: { kind: 'unfinished', text: 'it is still training, or its coordinator was killed' } };
}

function textOf(value: unknown): string | null {
  return typeof value === 'string' ? value : null;
}

function machineOf(path: string): string | null {
  if (!existsSync(path)) return null;
  return parseProfile(readTextFile('a step profile', path, MAX_PROFILE_BYTES), path).measured.machine;
}

function epochsOf(steps: number, totalEpochs: number, trainingStartEvent: LoggedEvent | undefined): number | null {
  const { totalSteps, stepsPerEpoch } = trainingStartEvent?.fields ?? {};
  if (typeof totalSteps !== 'number' || totalSteps <= 0) return null;
  const stepOffset = Number(trainingStartEvent?.fields['stepOffset']) || 0;
  if (typeof stepsPerEpoch === 'number') return (steps + stepOffset) / stepsPerEpoch;
  return ((steps + stepOffset) / (totalSteps + stepOffset)) * totalEpochs;
}

/** Selects the curves. `positive5` is the 5th percentile of positive similarities. A point merges `stride` steps. */
function curvesOf(curveHistory: RunHistory | null): Curves {
  const none: readonly number[] = [];
  const { steps, validations } = curveHistory ?? {};
  const names = [
    ...(['step', 'loss', 'lossLeast', 'lossMost', 'learningRate', 'gradientNorm', 'imagesPerSecond'] as const),
    ...(['meanPositive', 'meanNegative'] as const),
    ...(['positive5', 'positive25', 'positive50', 'positive75', 'positive95'] as const),
    ...(['negative5', 'negative25', 'negative50', 'negative75', 'negative95'] as const),
  ];
  const scores = ['step', 'recallAt1', 'recallAt8', 'mapAtR'] as const;
  return {
    stride: steps?.stride ?? 1,
    hasValidationClasses: curveHistory?.hasValidationClasses === true,
    steps: Object.fromEntries(names.map((name) => [name, steps?.columns[name] ?? none])) as Curves['steps'],
    validations: Object.fromEntries(
      scores.map((name) => [name, validations?.columns[name] ?? none]),
    ) as Curves['validations'],
  };
}

/** Sums up the run's compute cost. `limitPerWorker` is one worker's measured peak FLOP/s. */
function workOf(report: StoredReport | null, curveHistory: RunHistory | null, isResumed: boolean): WorkFacts {
  const { work } = curveHistory ?? {};
  const trainSeconds = Math.max(work?.trainSeconds ?? 0, report?.trainSeconds ?? 0);
  const stepTime = ifMeasured(work?.stepTime);
  const ofJob = work?.jobStepTime?.steps === stepTime?.steps ? null : ifMeasured(work?.jobStepTime);
  // `gradients` mixes computing with the waits for other ranks, so it is left out even where there is no account.
  const isShown = (phase: string): boolean => stepTime === null && phase !== 'gradients';
  const phases = Object.entries(work?.phaseSeconds ?? {}).filter(([phase]) => isShown(phase));
  return {
    isPartial: curveHistory === null ? isResumed : !coversWholeRun(curveHistory),
    images: work?.images ?? Math.round((report?.imagesPerSecond ?? 0) * trainSeconds),
    repeatedImages: work?.repeatedImages ?? 0,
    trainSeconds,
    workerSeconds: work?.workerSeconds ?? (report === null ? null : report.workers * trainSeconds),
    processorSeconds: work?.processorSeconds || null,
    flops: work?.flops || null,
    limitPerWorker: work?.limitPerWorker ?? null,
    stepTime: stepTime && { steps: stepTime.steps, parts: listParts(stepTime) },
    jobStepTime: ofJob && { steps: ofJob.steps, parts: listParts(ofJob) },
    phases: phases.map(([phase, seconds]) => ({ phase: phaseWords(phase), seconds })),
  };
}
