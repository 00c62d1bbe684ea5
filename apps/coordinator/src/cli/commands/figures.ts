import { join, resolve } from 'node:path';
import { duration, EXIT, progressDisplay, type ProgressStream, UsageError } from '@circlet/common';
import { leftOutSuffix } from '@circlet/common/format';
import { makeOutputFolder } from '@circlet/common/internal';
import { applyOverrides, microBatchCount } from '@circlet/recipe';
import { claims, composeFigures, type FigureFacts, type RunFacts } from '@circlet/report';
import { chooseGpus, type DeviceChoice } from '@circlet/tensorflow/hardware';
import type { Command } from '../command.ts';
import { defaultRecipe } from '../../cluster/settings/built-in-recipe.ts';
import { autoPrecision, numWorkersOf } from '../../cluster/settings/defaults.ts';
import { assertNamesWeights, effectiveRecipe, recipeText } from '../../cluster/settings/effective-recipe.ts';
import type { RecipeFlags } from '../../cluster/settings/recipe-overrides.ts';
import { deviceChoice, MAX_WORKERS, wholeNumber } from '../../cluster/settings/parse-values.ts';
import { DEVICE, SET, THREADS } from '../shared-flags.ts';
import { taskCommand } from '../task-command.ts';
import { runTask } from '../../operations/use-model.ts';
import { figureFacts } from '../../operations/figures/figure-data.ts';
import { GRADIENTS_FILE, readGradients } from '../../operations/figures/gradients-file.ts';
import { type FigurePlan, type Level, planFigures, type PlannedRun } from '../../operations/figures/plan.ts';
import { type RunStatus, recipeOfAnyRun, runStatusOf } from '../../operations/figures/run-status.ts';
import { trainRun } from '../../operations/figures/train-run.ts';
import { readRun } from '../../cluster/report/read-run.ts';
import { pageStyle, writePage } from '../../cluster/report/write-report.ts';
import { recipeWithPretrained } from '../../operations/pretrained/fill-recipe.ts';

/** Flags of `figures`, as text. */
export interface FigureFlags extends Pick<RecipeFlags, 'data' | 'epochs' | 'threads' | 'set'> {
  readonly out: string;
  readonly recipe?: string;
  readonly level: string;
  readonly gammas: string;
  readonly margins: string;
  readonly workers?: string;
  readonly device?: string;
  readonly skipTraining?: boolean;
}

export const command: Command<FigureFlags> = {
  group: 'Look at runs',
  summary: 'Draw the paper’s figures from runs of your own',
  description:
    'Draws the paper’s figures: the gradients of the losses, Recall@1 over γ and m, and s_p and s_n during training. It trains the runs that they need, which takes a quarter of an hour or more. After an interruption, the same command resumes (docs/train/paper.md).',
  flags: [
    {
      name: 'out',
      value: 'FOLDER',
      help: 'Folder that receives the runs and report/index.html',
      default: 'runs/figures',
    },
    {
      name: 'recipe',
      value: 'NAME|FILE',
      help: 'Recipe whose loss is varied; default: emoji-quickstart, or photos-quickstart with --data',
    },
    { name: 'data', value: 'PATH', help: 'Training images; default: the recipe’s' },
    { name: 'epochs', value: 'N', help: 'Number of epochs of each run' },
    SET,
    {
      name: 'level',
      value: 'pair|class',
      help: 'Whether the varied losses compare pairs of images, or images with class weights',
      default: 'pair',
    },
    {
      name: 'gammas',
      value: 'LIST',
      help: 'Values of the scale γ for Circle loss and its baselines',
      default: '32,80,256,1024',
    },
    { name: 'margins', value: 'LIST', help: 'Values of Circle loss’s relaxation m', default: '-0.2,0,0.2,0.4' },
    { name: 'workers', value: 'N', help: 'Number of workers of each run; default: as for launch' },
    THREADS,
    { name: 'skip-training', help: 'Draw the figures from the runs that exist, without training' },
    DEVICE,
  ],
  examples: ['figures --epochs=5'],
  run: figures,
};

/** The checked options, and the runs that they call for. */
interface Settings {
  readonly out: string;
  readonly numWorkers: number;
  readonly device: DeviceChoice;
  readonly plan: FigurePlan;
  /** The status of each planned run, by name. A finished run is `kept`, and is not trained again. */
  readonly statuses: ReadonlyMap<string, RunStatus>;
}

/** A sweep has at most this many values of γ or of the margin. */
const MAX_SWEEP_VALUES = 24;

/** Trains the missing runs and draws the figures. A failed run gives 1. @throws UsageError, RecipeInvalidError */
export async function figures(flags: FigureFlags): Promise<number> {
  const settings = await parseSettings(flags);
  const { out, plan } = settings;
  makeOutputFolder('--out', out);
  const gradients = join(out, GRADIENTS_FILE);
  const threads = flags.threads === undefined ? undefined : wholeNumber('--threads', flags.threads, 1);
  // A worker process computes each loss's gradients on a grid of positive and negative similarities (s_p, s_n).
  const code = await taskCommand((context) =>
    runTask('gradient-maps', { out: gradients, device: flags.device, threads }, context),
  );
  if (code !== EXIT.OK) return code;
  using progress = figureProgress(process.stdout, plan.runs);
  const end = flags.skipTraining === true ? { isStopped: false, hasFailed: false } : await trainAll(settings, progress);
  if (end.isStopped) {
    progress.print('The command was stopped. Run it again to train the remaining runs.');
    return EXIT.INTERRUPTED;
  }
  const facts = figureFacts(plan, readGradients(gradients), readFinishedRuns(settings));
  const page = await writePage(composeFigures(facts, pageStyle(new Date())), {
    folder: join(out, 'report'),
    withPng: true,
    files: { 'figures.json': plottedValuesJson(facts) },
  });
  progress.print(`Figures  ${page}`);
  return end.hasFailed ? EXIT.FAILURE : EXIT.OK;
}

/** Checks all options before anything is trained. @throws UsageError, RecipeInvalidError */
async function parseSettings(flags: FigureFlags): Promise<Settings> {
  const level = levelOf(flags.level);
  const gammas = parseSweepValues('--gammas', flags.gammas, (value) => value > 0, 'above 0');
  const margins = parseSweepValues('--margins', flags.margins, (value) => Math.abs(value) < 1, 'between -1 and 1');
  const device = deviceChoice(flags.device);
  const { gpus } = await chooseGpus(device, process.env);
  const workers = flags.workers === undefined ? undefined : wholeNumber('--workers', flags.workers, 1, MAX_WORKERS);
  const { value: numWorkers } = numWorkersOf(workers, null, gpus);
  const { value: autoDtype } = autoPrecision(null, gpus.slice(0, numWorkers));
  const out = resolve(flags.out);
  const recipeName = flags.recipe ?? defaultRecipe(flags, recipeOfAnyRun(out));
  // The runs store the commit of the Hub's weights and their preprocessing, so the plan must have them too.
  const written = await recipeWithPretrained(recipeText(recipeName), flags, {
    log: (_level, line) => void process.stderr.write(`${line}\n`),
    withWeights: flags.skipTraining !== true,
  });
  const baseRecipe = effectiveRecipe(written, { data: flags.data }, autoDtype);
  if (flags.skipTraining !== true) assertNamesWeights(baseRecipe, '--set=model.initialWeights');
  // A fixed micro-batch size gives all runs the same BatchNorm statistics with any number of workers.
  const recipe = applyOverrides(baseRecipe, {
    'batch.shardSize': baseRecipe.batch.global / microBatchCount(baseRecipe, numWorkers),
  });
  const plan = planFigures({ recipe, level, gammas, margins });
  const statuses = new Map(plan.runs.map((run) => [run.name, runStatusOf(join(out, run.name), run.recipe)]));
  const training = plan.runs.find(({ name }) => statuses.get(name) === 'training');
  if (training !== undefined && flags.skipTraining !== true) {
    throw new UsageError(
      `--out: a run is still training in ${join(out, training.name)}. Wait until it ends, stop it, ` +
        'or choose another folder.',
    );
  }
  return { out, numWorkers, device, plan, statuses };
}

/** Trains one run at a time, so that each has the whole machine. A failed run is reported, and the rest continue. */
async function trainAll(
  { out, numWorkers, device, plan, statuses }: Settings,
  progress: FigureProgress,
): Promise<{ readonly isStopped: boolean; readonly hasFailed: boolean }> {
  let hasFailed = false;
  for (const run of plan.runs) {
    const folder = join(out, run.name);
    if (statuses.get(run.name) === 'kept') {
      progress.kept(run, readRun(folder));
      continue;
    }
    const onStep = (done: number, total: number): void => progress.step(run, done, total);
    const end = await trainRun(run, { out, numWorkers, device, onStep });
    if (end.kind === 'stopped') return { isStopped: true, hasFailed };
    if (end.kind === 'trained') progress.trained(run, readRun(folder));
    else progress.failed(run, end.reason);
    hasFailed ||= end.kind === 'failed';
  }
  return { isStopped: false, hasFailed };
}

function readFinishedRuns({ out, plan }: Settings): ReadonlyMap<string, RunFacts> {
  const complete = plan.runs.filter((run) => runStatusOf(join(out, run.name), run.recipe) === 'kept');
  return new Map(complete.map(({ name }) => [name, readRun(join(out, name))]));
}

/** Returns the plotted values as JSON (null if unknown). Of the gradient maps, it has only marked points. */
function plottedValuesJson({ gradients, ...facts }: FigureFacts): string {
  const { states: markedPoints, losses } = gradients;
  const gradientsByLoss = losses.map(({ name, atStates: gradientsAtPoints }) => ({ name, ...gradientsAtPoints }));
  // `claims` checks the paper's claims against these runs.
  const statements = claims(facts.robustness, facts.balance);
  return `${JSON.stringify({ format: 1, gradients: { states: markedPoints, losses: gradientsByLoss }, ...facts, claims: statements }, null, 1)}\n`;
}

function levelOf(text: string): Level {
  if (text === 'class' || text === 'pair') return text;
  throw new UsageError(`--level: expected class or pair, got '${text}'`);
}

/** Parses a list such as `32,80,256`. @throws UsageError */
function parseSweepValues(
  flag: string,
  text: string,
  fits: (value: number) => boolean,
  range: string,
): readonly number[] {
  const values = text.split(',').map((part) => (part.trim() === '' ? NaN : Number(part)));
  if (values.length <= MAX_SWEEP_VALUES && values.every((value) => Number.isFinite(value) && fits(value)))
    return values;
  throw new UsageError(`${flag}: expected at most ${MAX_SWEEP_VALUES} comma-separated numbers ${range}, got '${text}'`);
}

/** Prints a line for each training run of `circlet figures`: steps, then result. `kept` means trained earlier. */
interface FigureProgress extends Disposable {
  step(run: PlannedRun, done: number, total: number): void;
  trained(run: PlannedRun, result: RunFacts): void;
  kept(run: PlannedRun, result: RunFacts): void;
  failed(run: PlannedRun, reason: string): void;
  /** Prints any other line. */
  print(text: string): void;
}

export function figureProgress(stream: ProgressStream, runs: readonly PlannedRun[]): FigureProgress {
  const display = progressDisplay(stream);
  const width = Math.max(...runs.map(({ title }) => title.length));
  const lineOf = (run: PlannedRun, ...parts: readonly string[]): string => {
    const number = String(runs.indexOf(run) + 1).padStart(String(runs.length).length);
    return [`${number} of ${runs.length}`, run.title.padEnd(width), ...parts].join('  ');
  };
  return {
    step(run, done, total) {
      if (display.isTerminal) display.show(lineOf(run, `step ${done}/${total}`).slice(0, display.width));
    },
    trained: (run, result) =>
      display.print(lineOf(run, scoreOf(result), `trained in ${duration(result.work.trainSeconds)}`)),
    kept: (run, result) => display.print(lineOf(run, scoreOf(result), 'already trained')),
    failed: (run, reason) => display.print(lineOf(run, `failed: ${reason}`)),
    print: display.print,
    [Symbol.dispose]: display[Symbol.dispose],
  };
}

function scoreOf({ scores, leftOutQueries }: RunFacts): string {
  const recallAt1 = scores?.['recallAt1'];
  return recallAt1 === undefined ? 'not evaluated' : `Recall@1 ${recallAt1.toFixed(3)}${leftOutSuffix(leftOutQueries)}`;
}
