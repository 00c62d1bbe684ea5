// Follows a run through its resumes as its user would, and keeps what the user has seen.
import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { applyOverrides, parseWrittenRecipe, type WrittenRecipe } from '@circlet/recipe';
import { expect } from 'vitest';
import type { Place } from '../support/place.ts';
import { abridged } from '../support/program.ts';
import { checkpointsOf, launch } from '../support/runs.ts';
import type { Leg } from './chains.ts';

interface SeenValidation {
  readonly scores: Readonly<Record<string, number>>;
  /** Whether the final model must be as good. It need not be once a run has said that the best starts again. */
  competes: boolean;
  /** The hash of the tensors that were scored, if their checkpoint was seen. */
  bits?: string;
}

/** What is known of the steps that are in a run's weights. */
export interface Life {
  /** The newest run's folder, and the number of commands so far. */
  run: string;
  numCommands: number;
  /** The batch size of each step. */
  batches: number[];
  validations: Map<number, SeenValidation>;
  /** Whether a warning has said that `audit` will fail. */
  isAuditForetold: boolean;
  /** The commands and their messages, for the report of a failure. */
  story: string[];
}

interface Outcome {
  readonly code: number | null;
  /** The notes, warnings and errors. */
  readonly said: string;
  readonly error: string;
}

export function newLife(): Life {
  return { run: '', numCommands: 0, batches: [], validations: new Map(), isAuditForetold: false, story: [] };
}

export function recipeOf(place: Place, run: string): WrittenRecipe {
  return parseWrittenRecipe(readFileSync(join(place.path, run, 'recipe.yaml'), 'utf8'));
}

/** Hashes the model that safetensors files hold together. A tensor's EMA replaces it. */
export function modelBits(...files: readonly string[]): string {
  const tensors = new Map<string, Buffer>();
  for (const bytes of files.map((file) => readFileSync(file))) {
    const dataStart = 8 + Number(bytes.readBigUInt64LE());
    const header = JSON.parse(bytes.toString('utf8', 8, dataStart)) as Record<string, { data_offsets?: number[] }>;
    for (const [name, { data_offsets: range }] of Object.entries(header)) {
      if (range === undefined || /^(optimizer|memory)\//.test(name)) continue;
      tensors.set(name.replace(/^average\//, ''), bytes.subarray(dataStart).subarray(...range));
    }
  }
  const hash = createHash('sha256');
  for (const name of [...tensors.keys()].toSorted()) hash.update(name).update(tensors.get(name) as Buffer);
  return hash.digest('hex');
}

const stepOf = (checkpoint: string): number => Number(checkpoint.slice('step-'.length));

function savedCheckpoints(place: Place, run: string): string[] {
  return existsSync(join(place.path, run, 'checkpoints')) ? checkpointsOf(place, run) : [];
}

function microBatchSize(place: Place, run: string, checkpoint: string): number {
  const state = readFileSync(join(place.path, run, 'checkpoints', checkpoint, 'state.json'), 'utf8');
  return (JSON.parse(state) as { sampler: { plan: { shardSize: number } } }).sampler.plan.shardSize;
}

async function command(place: Place, life: Life, flags: string[], signal: Leg['signal'] = null): Promise<Outcome> {
  life.numCommands++;
  await using program = launch(place, ['--skip-embeddings', ...flags]);
  if (signal !== null) {
    // A run that is refused, or has nothing to train, ends before the signal.
    await program.logged({ event: 'step' }).then(
      () => program.child.kill(signal),
      () => undefined,
    );
  }
  const { code, stderr } = await program.ended;
  const said = [...program.log.flatMap(({ text }) => text ?? []), stderr].join('\n');
  const error = program.log.find(({ event }) => event === 'failed')?.text ?? stderr;
  life.story.push(`$ launch ${flags.join(' ')} (${signal ?? 'no signal'}, exit ${code})`, abridged(said));
  return { code: program.child.signalCode === null ? code : 0, said, error };
}

/** Adds what a command has trained from `firstStep` on. */
function record(place: Place, life: Life, run: string, firstStep: number, { said }: Outcome): void {
  const { batch, validation } = recipeOf(place, run);
  const checkpoints = savedCheckpoints(place, run);
  expect(checkpoints, 'a run that has trained can be resumed by itself').not.toEqual([]);
  const lastStep = stepOf(checkpoints.at(-1) ?? '');
  life.run = run;
  life.batches = [...life.batches.slice(0, firstStep), ...new Array<number>(lastStep - firstStep).fill(batch.global)];
  life.isAuditForetold ||= said.includes('circlet audit will report');
  for (const [step, seen] of life.validations) {
    if (step > firstStep) life.validations.delete(step);
    else if (said.includes('start again')) seen.competes = false;
  }
  for (const { event, what, step = 0, scores, threshold } of place.events(run)) {
    const isValidation = event === 'evaluation' && (what === 'validation' || what === 'unseen') && threshold == null;
    if (!isValidation || step <= firstStep || step > lastStep) continue;
    const list = scores as readonly { name: string; value: number }[];
    const seen: SeenValidation = {
      scores: Object.fromEntries(list.map(({ name, value }) => [name, value])),
      // With `keepPretrained`, a validation counts only if it beats the pretrained model.
      competes: validation.bestCheckpoint && validation.keepPretrained !== true,
    };
    const folder = checkpoints.find((name) => stepOf(name) === step);
    const file = (name: string): string => join(place.path, run, 'checkpoints', folder ?? '', `${name}.safetensors`);
    if (folder !== undefined) seen.bits = modelBits(file('model'), file('optimizer'));
    life.validations.set(step, seen);
  }
}

/** Starts a run that does not resume, and so begins the life anew. */
export async function begin(place: Place, life: Life, flags: readonly string[]): Promise<void> {
  const run = `run-${life.numCommands}`;
  const outcome = await command(place, life, [...flags, '--steps=4', `--run-dir=${run}`]);
  expect(outcome.code, 'a new run trains').toBe(0);
  life.isAuditForetold = false;
  record(place, life, run, 0, outcome);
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
  const { workers = 1, steps = 2, from = 'newest', isInPlace = false } = leg;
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
  const run = isInPlace ? earlier : `run-${life.numCommands}`;
  const source = from === 'newest' ? earlier : `${earlier}/checkpoints/${checkpoint}`;
  const where = [`--resume=${source}`, `--run-dir=${run}`, `--steps=${firstStep + steps}`];
  const outcome = await command(place, life, [...where, ...rate, ...flags], leg.signal);
  const { code, said, error } = outcome;

  if (code !== 0) {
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
    if (advice !== undefined) return await begin(place, life, [...advice.split(' '), ...flags]);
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
