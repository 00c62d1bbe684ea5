import type { Marker } from '@circlet/dashboard';
import { describeEvent, type EventDescription } from '../output/event-text.ts';

/**
 * Turns a run's events into the dashboard's sentences and the markers on its curves. A generation is one process group,
 * which lasts until a worker joins or leaves.
 */
export interface Milestones {
  /** Records an event that happened after `step` steps. Returns its description, or null if it is not shown. */
  record(event: string, fields: Readonly<Record<string, unknown>>, step: number): EventDescription | null;
  readonly markers: readonly Marker[];
  /** The step of the last checkpoint, or null. */
  readonly lastCheckpointStep: number | null;
}

const MAX_MARKERS = 100;

const MARKED: Readonly<Record<string, Marker['kind']>> = {
  'worker joined': 'joined',
  'worker lost': 'lost',
  'generation committed': 'changed',
};

export function milestones(): Milestones {
  let markers: readonly Marker[] = [];
  let lastCheckpointStep: number | null = null;
  /** Whether a generation was abandoned and no new one has started yet. */
  let isRecovering = false;
  return {
    record(event, fields, step) {
      const description = describeEvent(event, { ...fields, isHealed: isRecovering });
      if (event === 'generation abandoned') isRecovering = true;
      if (event === 'generation committed') isRecovering = false;
      if (event === 'checkpoint saved') lastCheckpointStep = Number(fields['step']);
      const kind = MARKED[event];
      if (kind !== undefined && step > 0) {
        markers = [...markers, { step, kind, text: description?.text ?? event }].slice(-MAX_MARKERS);
      }
      return description;
    },
    get markers() {
      return markers;
    },
    get lastCheckpointStep() {
      return lastCheckpointStep;
    },
  };
}
