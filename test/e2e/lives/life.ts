// Follows a run through its resumes as its user would, and keeps what the user has seen.
import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { applyOverrides, parseWrittenRecipe, type WrittenRecipe } from '@circlet/recipe';
import { expect } from 'vitest';
import type { RunEvent } from '../support/events.ts';
import type { Place } from '../support/place.ts';
import { abridged } from '../support/program.ts';
import { checkpointsOf, launch, reportOf } from '../support/runs.ts';
import { checkpointBits } from './bits.ts';
import type { Leg } from './chains.ts';

/** A run that is to be stopped or killed has this many steps, so that the signal comes before its end. */
const STEPS_UNTIL_SIGNAL = 60;

interface SeenValidation {
  readonly scores: Readonly<Record<string, number>>;
  /** Whether the final model must be as good. It need not be once a run has said that the best starts again. */
  competes: boolean;
  /** The hash of the tensors that were scored, if their checkpoint was seen. */
  bits?: string;
  /** Whether `evaluate` scores the same images as the validation did. */
  readonly isOfTestImages: boolean;
}

/** What is known of the steps that are in a run's weights. */
export interface Life {
  /** The newest run's folder, and the number of commands so far. */
  run: string;
  numCommands: number;
  /** The batch size of each step. */
  batches: number[];
  validations: Map<number, SeenValidation>;
  /** The scores of the untouched initial weights, as long as they compete on the same images. */
  pretrained: Readonly<Record<string, number>> | null;
  /** How the newest run has ended. A signal may come too late. */
  ending: 'complete' | 'stopped' | 'killed' | 'failed';
  /** Whether the newest run's recipe makes every batch overflow. */
  overflows: boolean;
  /** Whether a warning has said that `audit` will fail. */
  isAuditForetold: boolean;
  /** The commands and their messages, for the report of a failure. */
  story: string[];
}

interface Outcome {
  readonly code: number | null;
  readonly ending: Life['ending'];
  /** The lines that the command has added to events.jsonl. */
  readonly events: readonly RunEvent[];
  /** The notes, warnings and errors. */
  readonly said: string;
  readonly error: string;
}

export function newLife(): Life {
  return {
    run: '',
    numCommands: 0,
    batches: [],
    validations: new Map(),
    pretrained: null,
    ending: 'complete',
    overflows: false,
    isAuditForetold: false,
    story: [],
  };
}

export function recipeOf(place: Place, run: string): WrittenRecipe {
  return parseWrittenRecipe(readFileSync(join(place.path, run, 'recipe.yaml'), 'utf8'));
}

export const stepOf = (checkpoint: string): number => Number(checkpoint.slice('step-'.length));

export function savedCheckpoints(place: Place, run: string): string[] {
  return existsSync(join(place.path, run, 'checkpoints')) ? checkpointsOf(place, run) : [];
}

interface SavedState {
  readonly recipe: string;
  readonly sampler: { readonly plan: { readonly shardSize: number } };
  readonly metadata: { readonly progress: { readonly best: { readonly step: number } | null } };
}

export function stateOf(place: Place, run: string, checkpoint: string): SavedState {
  return JSON.parse(readFileSync(join(place.path, run, 'checkpoints', checkpoint, 'state.json'), 'utf8')) as SavedState;
}

function microBatchSize(place: Place, run: string, checkpoint: string): number {
  const { shardSize } = stateOf(place, run, checkpoint).sampler.plan;
  const { shards } = JSON.parse(readFileSync(join(place.path, run, 'run.json'), 'utf8')) as { shards: number };
  // Unequal micro-batches are cut from one whole batch of the sampler.
  return shardSize === recipeOf(place, run).batch.global ? Math.floor(shardSize / shards) : shardSize;
}

/** @param end - How the command is ended, and after which step. */
async function command(
  place: Place,
  life: Life,
  run: string,
  flags: readonly string[],
  end: { readonly ending: NonNullable<Leg['ending']>; readonly step: number } = { ending: 'complete', step: 0 },
): Promise<Outcome> {
  life.numCommands++;
  const numEarlierEvents = place.events(run).length;
  await using program = launch(place, ['--skip-embeddings', `--run-dir=${run}`, ...flags]);
  const isDue = ({ event, step = 0, text = '' }: RunEvent): boolean =>
    end.ending === 'stop while not finite' ? text.includes('not finite') : event === 'step' && step >= end.step;
  if (end.ending.startsWith('stop') || end.ending === 'kill') {
    // A run that is refused, or has nothing to train, ends before the signal.
    await program.logged(isDue).then(
      () => program.child.kill(end.ending === 'kill' ? 'SIGKILL' : 'SIGTERM'),
      () => undefined,
    );
  }
  // The workers of a killed coordinator would wait for another one, and keep its output open.
  if (end.ending === 'kill') await program[Symbol.asyncDispose]();
  const { code, stderr } = await program.ended;
  const said = [...program.log.flatMap(({ text }) => text ?? []), stderr].join('\n');
  const error = program.log.find(({ event }) => event === 'failed')?.text ?? stderr;
  let ending: Life['ending'] = reportOf(program)?.['complete'] === true ? 'complete' : 'stopped';
  if (code !== 0) ending = code === null ? 'killed' : 'failed';
  life.story.push(`$ launch --run-dir=${run} ${flags.join(' ')} (${ending}, exit ${code})`, abridged(said));
  return { code: code ?? 0, ending, events: place.events(run).slice(numEarlierEvents), said, error };
}

function scoresOf({ scores }: RunEvent): SeenValidation['scores'] {
  const list = scores as readonly { name: string; value: number }[];
  return Object.fromEntries(list.map(({ name, value }) => [name, value]));
}

/** Adds what a command has trained from `firstStep` on. */
function record(place: Place, life: Life, run: string, firstStep: number, { said, ending, events }: Outcome): void {
  const { batch, validation } = recipeOf(place, run);
  const checkpoints = savedCheckpoints(place, run);
  expect(checkpoints, 'a run that has trained can be resumed by itself').not.toEqual([]);
  const lastStep = stepOf(checkpoints.at(-1) ?? '');
  Object.assign(life, { run, ending });
  life.batches = [...life.batches.slice(0, firstStep), ...new Array<number>(lastStep - firstStep).fill(batch.global)];
  life.isAuditForetold ||= said.includes('circlet audit will report');
  if (said.includes('start again') || validation.keepPretrained !== true) life.pretrained = null;
  for (const [step, seen] of life.validations) {
    if (step > firstStep) life.validations.delete(step);
    else if (said.includes('start again')) seen.competes = false;
  }
  for (const each of events) {
    const { event, what, step = 0, threshold } = each;
    const isValidation = event === 'evaluation' && (what === 'validation' || what === 'unseen') && threshold == null;
    // A run begins with a validation of `firstStep` if a stop has put it off.
    if (!isValidation || step < firstStep || step > lastStep) continue;
    const seen: SeenValidation = {
      scores: scoresOf(each),
      // With `keepPretrained`, a validation counts only if it beats the pretrained model.
      competes: what === 'validation' && validation.bestCheckpoint && validation.keepPretrained !== true,
      isOfTestImages: what === 'unseen' && validation.maxImages?.test === undefined,
    };
    const folder = checkpoints.find((name) => stepOf(name) === step);
    // The checkpoint of `firstStep` is the earlier run's, unless this validation has made it the best.
    const isOwn =
      folder !== undefined && (step > firstStep || stateOf(place, run, folder).metadata.progress.best?.step === step);
    if (isOwn) seen.bits = checkpointBits(join(place.path, run, 'checkpoints', folder));
    life.validations.set(step, seen);
  }
}

/** Starts a run that does not resume, and so begins the life anew. */
export async function begin(place: Place, life: Life, flags: readonly string[]): Promise<void> {
  const run = `run-${life.numCommands}`;
  const outcome = await command(place, life, run, [...flags, '--steps=4']);
  expect(outcome.code, 'a new run trains').toBe(0);
  Object.assign(life, { isAuditForetold: false, overflows: false, pretrained: null });
  record(place, life, run, 0, outcome);
  const pretrained = outcome.events.find(({ what }) => what === 'pretrained');
  life.pretrained = pretrained === undefined ? null : scoresOf(pretrained);
}

/** Returns the changes that the schema takes for a recipe. A batch size goes through its flag, which adapts the sampler. */
function changeFlags(recipe: WrittenRecipe, { changes = [] }: Leg): Map<string, string> {
  const accepted: Record<string, string> = {};
  const flags = new Map<string, string>();
  for (const [key, value] of changes) {
    try {
      if (key !== 'batch.global') applyOverrides(recipe, { ...accepted, [key]: value });
    } catch {
      continue;
    }
    if (key !== 'batch.global') accepted[key] = value;
    flags.set(key, key === 'batch.global' ? `--batch-size=${value}` : `--set=${key}=${value}`);
  }
  return flags;
}

/** Resumes the run. If that is refused, the refusal must name its cause, and its advice is followed. */
export async function resume(place: Place, life: Life, leg: Leg): Promise<void> {
  const { workers = 1, steps = 2, from = 'newest', isInPlace = false, ending = 'complete' } = leg;
  const { run: earlier } = life;
  if (leg.deletesEarlier === true) {
    const others = readdirSync(place.path).filter((name) => name.startsWith('run-') && name !== earlier);
    for (const name of others) rmSync(join(place.path, name), { recursive: true });
  }
  const before = recipeOf(place, earlier);
  const checkpoint = savedCheckpoints(place, earlier).at(from === 'newest' ? -1 : 0) ?? '';
  const [firstStep, sizeBefore] = [stepOf(checkpoint), microBatchSize(place, earlier, checkpoint)];
  const changes = changeFlags(before, leg);
  // A run in its own folder keeps its rate, so that it is not always refused.
  const rate = isInPlace ? [] : [`--lr=${leg.spoils === true ? 0.5 : 0.003}`];
  const flags = [...changes.values(), `--workers=${workers}`];
  const overflows = ending.includes('not finite');
  // This scale overflows float32. The recipe keeps it, so the next leg sets it back.
  const scale = [
    ['losses.0.gamma', overflows ? '3e38' : '16'],
    ['optimizer.maxRefused', ending === 'stop while not finite' ? '100000' : '3'],
  ] as const;
  const scaleFlags =
    (overflows || life.overflows) && !changes.has('losses')
      ? [...changeFlags(before, { changes: scale }).values()]
      : [];
  const lastStep = firstStep + (ending === 'stop' || ending === 'kill' ? STEPS_UNTIL_SIGNAL : steps);
  const run = isInPlace ? earlier : `run-${life.numCommands}`;
  const source = from === 'newest' ? earlier : `${earlier}/checkpoints/${checkpoint}`;
  const where = [`--resume=${source}`, `--steps=${lastStep}`];
  const outcome = await command(place, life, run, [...where, ...rate, ...flags, ...scaleFlags], {
    ending,
    step: firstStep + steps,
  });
  const { code, said, error } = outcome;

  if (code !== 0 && !(overflows && error.includes('not finite'))) {
    expect(code, 'a resume trains or is refused').toBe(2);
    if (isInPlace && /[Cc]hoose another --run-dir/.test(error))
      return await resume(place, life, { ...leg, isInPlace: false });
    const names = [...changes.keys(), '--workers', '--batch-size'];
    expect(
      names.filter((name) => error.includes(name)),
      'a refusal names the change',
    ).not.toEqual([]);
    expect(error, 'no chain changes the files').not.toContain('files were added');
    const advice = /replace --resume with ((?:--\S+?[^.\s] )*--\S+?)\.?(?:\s|$)/.exec(error)?.[1];
    if (advice !== undefined)
      return await begin(place, life, [
        ...advice.split(' '),
        ...flags,
        ...(life.overflows
          ? changeFlags(before, { changes: [['losses.0.gamma', '16'], ...(leg.changes ?? [])] }).values()
          : []),
      ]);
    const kept = /--set=(\S+?)=(\w+)/.exec(error);
    if (kept !== null && !changes.has(kept[1] as string)) {
      const advised = [kept[1], kept[2]] as [string, string];
      return await resume(place, life, { ...leg, changes: [advised, ...(leg.changes ?? [])] });
    }
    expect(changes.size + workers, 'the run resumes without the change').toBeGreaterThan(1);
    return await resume(place, life, { ...leg, changes: [], workers: 1 });
  }

  // Finished in its own folder, a run is left as it is.
  if (/The run in .* is finished/.test(said)) return;
  record(place, life, run, firstStep, outcome);
  life.overflows = overflows;
  const after = recipeOf(place, run);
  if (!changes.has('head.sharded')) expect(after.head.sharded, 'a stored recipe keeps auto').toBe(before.head.sharded);
  const sizeAfter = microBatchSize(place, run, savedCheckpoints(place, run).at(-1) ?? '');
  const hasStatistics = [before, after].every(({ model }) => model.batchNorm === 'per-shard' && !model.linearProbe);
  if (hasStatistics && sizeAfter !== sizeBefore) expect(said, 'batch norm keeps its size').toMatch(/batch ?norm/i);
  if (before.validation.keepPretrained === true)
    expect(said, 'a run needs no earlier model').not.toContain('without a comparison');
  if (from === 'newest' && before.validation.bestCheckpoint && !changes.has('validation.bestCheckpoint')) {
    expect(said, 'a run needs no earlier folder').not.toMatch(/is gone|not from the best/);
  }
}
