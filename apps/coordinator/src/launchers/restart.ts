import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join, resolve } from 'node:path';
import { CIRCLET_VERSION, UsageError } from '@circlet/common';
import { hostAndPort } from '@circlet/protocol';
import type { Recipe, WrittenRecipe } from '@circlet/recipe';
import { recipeDifference } from '@circlet/report';
import { readStoredRecipe } from '../cli/effective-recipe.ts';
import { type ResumePoint, resumePoint } from '../cli/options.ts';
import { readState } from '../failover/state-file.ts';

// Under a launcher, the same command with the same --run-dir resumes the run in that folder.

const LENGTH_KEYS = ['epochs', 'maxSteps'];
/** These settings follow the hardware, which may differ after a restart. */
const HARDWARE_KEYS = ['threads', 'data.decoders'];
const PROBE_TIMEOUT_MS = 2_000;

/** Returns the step of the newest checkpoint in a run folder, 0 for a finished run without one, and -1 otherwise. */
export function savedStepOf(folder: string): number {
  const checkpoints = join(folder, 'checkpoints');
  const names = existsSync(checkpoints) ? readdirSync(checkpoints) : [];
  return Math.max(
    finishedReport(folder) === null ? -1 : 0,
    ...names.map((name) => Number(/^step-(\d+)$/.exec(name)?.[1] ?? -1)),
  );
}

/** An earlier attempt at a run, in the folder that `--run-dir` names. */
export interface EarlierAttempt {
  readonly folder: string;
  /** Null when it has no checkpoint, so that training begins anew. */
  readonly resume: ResumePoint | null;
  /** Its report, if it has trained all steps and written the model. */
  readonly finished: { readonly complete: true } | null;
}

/** Returns null when the folder holds no run. @throws UsageError when the run still has a coordinator. */
export async function earlierAttempt(runDir: string | undefined): Promise<EarlierAttempt | null> {
  if (runDir === undefined || !existsSync(join(runDir, 'run.json'))) return null;
  const folder = resolve(runDir);
  await mustNotBeRunning(folder);
  const finished = finishedReport(folder);
  // The checkpoints of a finished run may have been deleted.
  const hasCheckpoint = savedStepOf(folder) > (finished === null ? -1 : 0);
  return { folder, finished, resume: hasCheckpoint ? resumePoint(folder, folder) : null };
}

function finishedReport(folder: string): EarlierAttempt['finished'] {
  try {
    const report = JSON.parse(readFileSync(join(folder, 'report.json'), 'utf8')) as { complete?: unknown };
    return report.complete === true ? { ...report, complete: true } : null;
  } catch {
    return null;
  }
}

/**
 * Compares the recipe of a restarted command with that of the earlier attempt, and tells whether nothing is left to do.
 *
 * @param written - The recipe with every `auto` still open. What `auto` means depends on the nodes.
 * @throws UsageError when the recipes differ in more than their length.
 */
export function isAlreadyDone(
  { folder, resume, finished }: EarlierAttempt,
  recipe: Recipe,
  written: WrittenRecipe,
): boolean {
  if (resume === null && finished === null) return false;
  const open = [written.head.sharded === 'auto' && 'head.sharded', written.precision === 'auto' && 'precision'];
  const stored = readStoredRecipe(join(folder, 'recipe.yaml'));
  const differences = recipeDifference([stored, recipe]).filter(
    ({ key }) => ![...HARDWARE_KEYS, ...open].includes(key),
  );
  const refused = differences.filter(({ key }) => resume === null || !LENGTH_KEYS.includes(key));
  if (refused.length === 0) return finished !== null && differences.length === 0;
  const list = refused.map(({ key, values }) => `${key} ${values.map((value) => value ?? 'none').join(' → ')}`);
  const remedy =
    resume === null
      ? 'It has no checkpoint to continue from. Choose another --run-dir.'
      : 'A restart may change only --epochs and --steps. To change more, choose another --run-dir and name the old one with --resume.';
  throw new UsageError(`${folder} holds a run with another recipe (${list.join(', ')}). ${remedy}`);
}

/** Keeps a second submission of a job out of the folder that the first one still writes to. @throws UsageError */
async function mustNotBeRunning(folder: string): Promise<void> {
  let address: string;
  try {
    ({ address } = readState(folder, CIRCLET_VERSION).state.job);
  } catch {
    // A coordinator that has ended leaves no state.
    return;
  }
  const socket = connect(hostAndPort(address));
  const isListening = await once(socket, 'connect', { signal: AbortSignal.timeout(PROBE_TIMEOUT_MS) }).then(
    () => true,
    () => false,
  );
  socket.on('error', () => undefined).destroy();
  if (!isListening) return;
  throw new UsageError(
    `The run in ${folder} still has a coordinator, at ${address}. Stop that job, or choose another --run-dir.`,
  );
}
