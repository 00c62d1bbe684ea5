import { existsSync, realpathSync, statSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { readModelThreshold } from '@circlet/checkpoint';
import { readTextFile, UsageError } from '@circlet/common';
import type { Threshold } from '@circlet/common/threshold';
import { phaseWords } from '@circlet/dashboard';
import { MAX_PROFILE_BYTES, parseProfile } from '@circlet/prediction';
import { MAX_RECIPE_BYTES, missingWeights, parseStoredRecipe, withoutGraph } from '@circlet/recipe';
import type { Curves, RunFacts, WorkFacts } from '@circlet/report';
import { HISTORY_FILE } from '../run-folder/file-names.ts';
import { parseHistory, type RunHistory } from '../telemetry/history/history-format.ts';
import { MAX_HISTORY_BYTES } from '../telemetry/history/limits.ts';
import { clusterHistory } from './cluster-history.ts';
import { type LoggedEvent, readEvents } from '../run-folder/run-events.ts';
import { listSettings } from './run-settings.ts';
import { readStoredReport, readStoredStart, type StoredReport } from './run-files-format.ts';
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
  const runJson = readStoredStart(file('run.json'));
  const report = readStoredReport(file('report.json'));
  const events = readEvents(file('events.jsonl'));
  // recipe.yaml may say `head.sharded: auto`. The event shows whether the class weights were split over the ranks.
  const stored = parseStoredRecipe(recipeYaml);
  const wasSharded = events.some(({ event }) => event === 'head sharded');
  const recipe = wasSharded ? { ...stored, head: { ...stored.head, sharded: true } } : stored;
  const curveHistory = existsSync(file(HISTORY_FILE))
    ? parseHistory(readTextFile('the history of a run', file(HISTORY_FILE), MAX_HISTORY_BYTES), file(HISTORY_FILE))
    : null;
  const steps = report?.steps ?? curveHistory?.steps.columns.step.at(-1) ?? 0;
  if (steps === 0) {
    throw new UsageError(
      `expected a run that has trained at least one step, found neither report.json nor ${HISTORY_FILE} of one in ${run}; name another run`,
    );
  }
  const startedAt = runJson?.startedAt ?? '';
  const startedMs = Date.parse(startedAt);
  const weightsWarning = missingWeights(recipe);
  const trainingStartEvent = events.find(({ event }) => event === 'training');
  return {
    name: basename(realpathSync(folder)),
    recipe: {
      name: recipe.name,
      description: recipe.description,
      // An imported model's encoded graph is unreadable for people, so the report leaves it out.
      text: recipeYaml.replace(/^ +graph: \S+\n/m, ''),
      values: withoutGraph(recipe),
    },
    outcome: outcomeOf(report, events),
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
    epochs: report?.epochs ?? epochsOf(steps, recipe.epochs, trainingStartEvent),
    curves: curvesOf(curveHistory),
    scores: report?.scores ?? null,
    margins: report?.margins,
    pretrained: report?.pretrained ?? null,
    trained: report?.trained ?? null,
    rawPixels: report?.rawPixels ?? null,
    verification: report?.verification,
    threshold: thresholdOfModel(file('model.safetensors')) ?? report?.threshold ?? null,
    conventions: report?.conventions ?? [],
    work: workOf(report, curveHistory),
    history: clusterHistory(
      events,
      Number.isFinite(startedMs) ? startedMs : (events[0]?.timeMs ?? 0),
      stepAt(curveHistory, trainingStartEvent?.timeMs ?? null),
    ),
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

function outcomeOf(report: StoredReport | null, events: readonly LoggedEvent[]): RunFacts['outcome'] {
  if (report !== null) return { kind: report.complete ? 'complete' : 'stopped', text: '' };
  const failed = events.findLast(({ event }) => event === 'failed');
  if (failed !== undefined) return { kind: 'failed', text: textOf(failed.fields['message']) ?? '' };
  return { kind: 'unfinished', text: 'it is still training, or its coordinator was killed' };
}

function textOf(value: unknown): string | null {
  return typeof value === 'string' ? value : null;
}

function machineOf(path: string): string | null {
  if (!existsSync(path)) return null;
  return parseProfile(readTextFile('a step profile', path, MAX_PROFILE_BYTES), path).measured.machine;
}

function epochsOf(steps: number, totalEpochs: number, trainingStartEvent: LoggedEvent | undefined): number | null {
  const totalSteps = trainingStartEvent?.fields['totalSteps'];
  if (typeof totalSteps !== 'number' || totalSteps <= 0) return null;
  const stepOffset = Number(trainingStartEvent?.fields['stepOffset']) || 0;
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
    steps: Object.fromEntries(names.map((name) => [name, steps?.columns[name] ?? none])) as Curves['steps'],
    validations: Object.fromEntries(
      scores.map((name) => [name, validations?.columns[name] ?? none]),
    ) as Curves['validations'],
  };
}

/** Sums up the run's compute cost. `limitPerWorker` is one worker's measured peak FLOP/s. */
function workOf(report: StoredReport | null, curveHistory: RunHistory | null): WorkFacts {
  const { work } = curveHistory ?? {};
  const trainSeconds = report?.trainSeconds ?? curveHistory?.steps.columns.seconds.at(-1) ?? 0;
  return {
    images: work?.images ?? Math.round((report?.imagesPerSecond ?? 0) * trainSeconds),
    trainSeconds,
    workerSeconds: work?.workerSeconds ?? (report === null ? null : report.workers * trainSeconds),
    processorSeconds: work?.processorSeconds ?? null,
    flops: work?.flops ?? null,
    limitPerWorker: work?.limitPerWorker ?? null,
    phases: Object.entries(work?.phaseSeconds ?? {}).map(([phase, seconds]) => ({ phase: phaseWords(phase), seconds })),
  };
}

/** Returns a function that looks up how many steps had been trained by a given time. */
function stepAt(curveHistory: RunHistory | null, trainingStartMs: number | null): (timeMs: number) => number | null {
  const { step, seconds } = curveHistory?.steps.columns ?? { step: [], seconds: [] };
  return (timeMs) => {
    if (trainingStartMs === null || step.length === 0) return null;
    const row = seconds.findLastIndex((at) => trainingStartMs + 1000 * at <= timeMs);
    return row < 0 ? 0 : (step[row] ?? null);
  };
}
