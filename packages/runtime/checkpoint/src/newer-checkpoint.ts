// A job writes the run's model when it ends. One that was killed, or still trains, has left only checkpoints, beside
// the model of an earlier job.
import { existsSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { decodeState } from './checkpoint-state.ts';
import { checkpointName } from './checkpoint-folder.ts';
import { readModelMetadata } from './model-threshold.ts';
import { MODEL_FILE } from './transfer/messages.ts';

/** A checkpoint's recipe is always formatted in the same way, so this package needs no YAML parser. */
const KEEPS_BEST = /^validation:\n(?: .*\n)*? {2}bestCheckpoint: true$/m;

interface StoredReport {
  readonly steps?: number;
  readonly candidates?: unknown;
}

interface StoredChoice {
  readonly best?: { readonly step: number } | null;
  readonly firstModel?: unknown;
}

/**
 * Returns the checkpoint that a stop would have made the run's model, or null if the model file is up to date.
 * @param latest - The folder of the run's latest checkpoint.
 */
export function newerCheckpoint(run: string, latest: string): string | null {
  const latestStep = Number(/^step-(\d+)$/.exec(basename(latest))?.[1]);
  const modelStep = Number(ifReadable(() => readModelMetadata(join(run, MODEL_FILE))['step']));
  // The model may be that of an earlier step, so the report says how far the run had come when it was saved.
  const report = ifReadable(() => JSON.parse(readFileSync(join(run, 'report.json'), 'utf8')) as StoredReport);
  if (!(latestStep > Math.max(modelStep, report?.steps ?? 0))) return null;
  const path = join(latest, 'state.json');
  const { recipe = '', metadata } = ifReadable(() => decodeState(path, readFileSync(path, 'utf8')).state) ?? {};
  const { best = null, firstModel } = (metadata?.['progress'] ?? {}) as StoredChoice;
  if (best === null) return firstModel === undefined ? latest : null;
  if (!KEEPS_BEST.test(recipe)) return latest;
  const hasCompeted = report?.candidates !== undefined && best.step <= (report.steps ?? 0);
  if (best.step === modelStep || hasCompeted) return null;
  const ofBest = join(latest, '..', checkpointName(best.step));
  return existsSync(ofBest) ? ofBest : latest;
}

/** A file that cannot be read here is reported when the model is opened, if that needs it. */
function ifReadable<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
