import { join } from 'node:path';
import type { ObservedRun } from '../failover/durable-state.ts';
import { type LoggedEvent, readEvents } from '../run-folder/run-events.ts';
import { readStatus } from '../run-folder/status-file.ts';
import type { RunHistory } from '../telemetry/history/history-format.ts';
import { loadPlots } from './plot-saver.ts';
import type { DashboardPlots } from './plots-format.ts';

/** The curves, events and plots from before this coordinator started, which the dashboard continues. */
export interface EarlierRun {
  /** The previous coordinator's observations after a failover. It is null when another run is resumed. */
  readonly observed: ObservedRun | null;
  readonly curves: Pick<RunHistory, 'steps' | 'validations' | 'verifications' | 'hasValidationClasses'> | null;
  /** The curve's last score leaves out this many queries. */
  readonly leftOutQueries?: number | undefined;
  readonly events: readonly LoggedEvent[];
  /** The similarity histograms and the gallery of example retrievals. */
  readonly plots: DashboardPlots;
}

/** Loads the plots of the run that this one resumes. */
export function resumedRun(folder: string, curves: EarlierRun['curves'], warn: (text: string) => void): EarlierRun {
  const curveName = curves?.hasValidationClasses === true ? 'validation' : 'held-out';
  const leftOutQueries = readStatus(folder)?.scores.find(({ on }) => on === curveName)?.leftOutQueries;
  return { observed: null, curves, leftOutQueries, events: [], plots: loadPlots(folder, warn) };
}

/** Loads the events and plots of a run whose coordinator was killed. */
export function takenOverRun(
  folder: string,
  observed: ObservedRun,
  curves: EarlierRun['curves'],
  warn: (text: string) => void,
): EarlierRun {
  return { ...resumedRun(folder, curves, warn), observed, events: earlierEvents(folder, warn) };
}

/** Reads the run's events. An unreadable file only gives a warning, because training must continue. */
function earlierEvents(folder: string, warn: (text: string) => void): readonly LoggedEvent[] {
  try {
    return readEvents(join(folder, 'events.jsonl'));
  } catch (error) {
    warn(`${(error as Error).message}. The dashboard will not show earlier events.`);
    return [];
  }
}
