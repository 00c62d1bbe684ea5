import { join } from 'node:path';
import type { ObservedRun } from '../failover/durable-state.ts';
import { type LoggedEvent, readEvents } from '../run-folder/run-events.ts';
import type { RunHistory } from '../telemetry/history/history-format.ts';
import { earlierHistory } from '../telemetry/history/keep-history.ts';
import { keptPictures } from './keep-pictures.ts';
import type { PagePictures } from './pictures-format.ts';

/** What the live page shows from before this coordinator. */
export interface EarlierRun {
  /** Null: of another run, which this one resumes from a checkpoint. */
  readonly observed: ObservedRun | null;
  readonly curves: Pick<RunHistory, 'steps' | 'validations'> | null;
  readonly events: readonly LoggedEvent[];
  readonly pictures: PagePictures;
}

/** The run in a folder, whose weights another one goes on with. */
export function resumedRun(folder: string, warn: (text: string) => void): EarlierRun {
  return { observed: null, curves: earlierHistory(folder, warn), events: [], pictures: keptPictures(folder, warn) };
}

/** A run whose coordinator was killed. */
export function takenOverRun(
  folder: string,
  observed: ObservedRun,
  curves: EarlierRun['curves'],
  warn: (text: string) => void,
): EarlierRun {
  return { observed, curves, events: earlierEvents(folder, warn), pictures: keptPictures(folder, warn) };
}

/** The milestones in a run's folder. None where they cannot be read: the page begins anew then, the run goes on. */
function earlierEvents(folder: string, warn: (text: string) => void): readonly LoggedEvent[] {
  try {
    return readEvents(join(folder, 'events.jsonl'));
  } catch (error) {
    warn(`${(error as Error).message}. The dashboard will not show earlier events.`);
    return [];
  }
}

/**
 * With how many steps were trained by then. Not every event says it: one that does not was shortly before the next that does, as a lost
 * worker before the generation that follows.
 *
 * @param step how many are trained now
 */
export function withSteps(events: readonly LoggedEvent[], step: number): (LoggedEvent & { readonly step: number })[] {
  let next = step;
  const backwards = events.toReversed().map((logged) => {
    const { event, fields } = logged;
    if (typeof fields['step'] === 'number') next = fields['step'];
    if (event === 'training started') next = 0;
    return { ...logged, step: next };
  });
  return backwards.toReversed();
}
