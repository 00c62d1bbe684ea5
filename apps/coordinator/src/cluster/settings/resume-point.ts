import { existsSync, readdirSync, realpathSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { followPointer } from '@circlet/checkpoint/internal';
import { readTextFile, UsageError } from '@circlet/common';
import { pathExists } from '@circlet/common/internal';
import { followLatest } from '@circlet/common/system';
import type { XlaFailure } from '../membership/settings.ts';
import { MAX_WORKERS } from './parse-values.ts';
import { TRAINED_RECIPE_FILE } from '../run-folder/file-names.ts';
import { MAX_REPORT_BYTES } from '../run-folder/limits.ts';

/** The checkpoint and settings that a resumed run takes from the earlier run. */
export interface ResumePoint {
  /** A checkpoint's folder, or a folder of checkpoints whose latest is meant. */
  readonly checkpoint: string;
  /** The run's folder. */
  readonly run: string;
  /** The effective recipe's file. */
  readonly recipe: string;
  /** The run's number of workers, or null if it is unknown. */
  readonly workers: number | null;
  /** The workers that the run had before its last job, if that job had too few GPUs for them. */
  readonly wantedWorkers?: number | undefined;
  /** The run's number of micro-batches in a step, or null if it is unknown. */
  readonly shards: number | null;
  readonly xlaFailure?: XlaFailure;
  /** The folder of the run from which this one was forked, and the step at which it was. */
  readonly forkedFrom?: string;
  readonly forkedAtStep?: number | undefined;
}

/**
 * Resolves `--resume`, which names a run's folder, a run within `runs`, or one checkpoint's folder. Links are resolved,
 * because `runs/latest` points to the new run from its first checkpoint on.
 * @throws UsageError if there is no checkpoint
 */
export function resumePoint(text: string, runs: string): ResumePoint {
  for (const path of [resolve(text), resolve(runs, text)].map(followLatest).map(followPointer)) {
    const isCheckpoint = pathExists(join(path, 'state.json'));
    const folder = isCheckpoint ? dirname(dirname(path)) : path;
    if (existsSync(join(folder, 'recipe.yaml')) && (isCheckpoint || holdsCheckpoints(join(folder, 'checkpoints')))) {
      const run = realpathSync(folder);
      const checkpoint = isCheckpoint ? realpathSync(path) : join(run, 'checkpoints');
      return { checkpoint, run, recipe: trainedRecipeFile(run), ...readRunJson(run) };
    }
  }
  const other = runWithCheckpoint(runs);
  const others = other === undefined ? `no run in ${runs} (--runs) has a checkpoint either` : `${other} has one`;
  throw new UsageError(`--resume: expected a run with a checkpoint, found none at ${text}; ${others}`);
}

/** If the pretrained model has won at its own input size, recipe.yaml describes that model and not the checkpoints. */
export function trainedRecipeFile(run: string): string {
  return join(run, existsSync(join(run, TRAINED_RECIPE_FILE)) ? TRAINED_RECIPE_FILE : 'recipe.yaml');
}

/** Prefers `latest`, and then the last name, because the default names begin with the time. */
function runWithCheckpoint(runs: string): string | undefined {
  const names = existsSync(runs) ? readdirSync(runs).sort().reverse() : [];
  return ['latest', ...names]
    .map((name) => join(runs, name))
    .find((run) => holdsCheckpoints(join(followLatest(run), 'checkpoints')));
}

/** A checkpoint's folder has a leading dot while it is written or replaced. */
function holdsCheckpoints(folder: string): boolean {
  return existsSync(folder) && readdirSync(folder).some((name) => /^\.?step-\d+/.test(name));
}

/** Reads the run's run.json. It gives only defaults, so a damaged file is ignored. */
function readRunJson(run: string): Omit<ResumePoint, 'checkpoint' | 'run' | 'recipe'> {
  const count = (value: unknown): number | null =>
    Number.isInteger(value) && Number(value) > 0 ? Number(value) : null;
  try {
    const text = readTextFile("a run's run.json", join(run, 'run.json'), MAX_REPORT_BYTES);
    const start = JSON.parse(text) as Record<string, unknown>;
    const workers = count(start['workers']);
    const { platform, error } = (start['xlaFailure'] ?? {}) as Record<string, unknown>;
    return {
      workers: (workers ?? 0) <= MAX_WORKERS ? workers : null,
      wantedWorkers: count(start['wantedWorkers']) ?? undefined,
      shards: count(start['shards']),
      ...(typeof start['forkedFrom'] === 'string' && {
        forkedFrom: start['forkedFrom'],
        forkedAtStep: count(start['forkedAtStep']) ?? undefined,
      }),
      ...(typeof platform === 'string' && typeof error === 'string' ? { xlaFailure: { platform, error } } : {}),
    };
  } catch {
    return { workers: null, shards: null };
  }
}
