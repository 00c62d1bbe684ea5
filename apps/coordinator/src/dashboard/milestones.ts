import type { Marker } from '@circlet/dashboard';
import { eventWords, type EventWords } from '../output/event-text.ts';

/** What has happened in a run so far, as the page has it: sentences, and marks on the curves. */
export interface Milestones {
  /**
   * @param step how many steps were trained by then
   * @returns null for what others tell better
   */
  happened(event: string, fields: Readonly<Record<string, unknown>>, step: number): EventWords | null;
  readonly markers: readonly Marker[];
  /** That the last checkpoint has; null: there is none. */
  readonly lastCheckpointStep: number | null;
}

const MOST_MARKERS = 100;

const MARKED: Readonly<Record<string, Marker['kind']>> = {
  'worker joined': 'joined',
  'worker lost': 'lost',
  'generation committed': 'changed',
};

export function milestones(): Milestones {
  let markers: readonly Marker[] = [];
  let lastCheckpointStep: number | null = null;
  /** A generation was abandoned, and none has followed yet. */
  let isBroken = false;
  return {
    happened(event, fields, step) {
      const words = eventWords(event, { ...fields, isHealed: isBroken });
      if (event === 'generation abandoned') isBroken = true;
      if (event === 'generation committed') isBroken = false;
      if (event === 'checkpoint saved') lastCheckpointStep = Number(fields['step']);
      const kind = MARKED[event];
      if (kind !== undefined && step > 0) {
        markers = [...markers, { step, kind, text: words?.text ?? event }].slice(-MOST_MARKERS);
      }
      return words;
    },
    get markers() {
      return markers;
    },
    get lastCheckpointStep() {
      return lastCheckpointStep;
    },
  };
}
