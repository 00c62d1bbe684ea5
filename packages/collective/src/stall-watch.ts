// Ranks that wait in different collective ops may never exchange a frame, for example if the ops run on different lanes.
// No mismatch is seen then. So a rank whose op has stalled sends a survey around the ring. Each rank adds where it is,
// and the sender warns if the ranks wait for each other. It only warns, because a rank may still start the missing op.
import { readable } from '@circlet/protocol';
import type { CollectiveActivity } from './activity.ts';
import type { Transport } from './edge.ts';

/** For each rank from the sender on, the ops in which it has stalled. The text is empty if there are none. */
type Survey = [sender: number, ...places: string[]];

const MAX_WARNING_CHARACTERS = 4_000;

/** Notices when this rank's ops stall, and takes part in the surveys of all ranks. */
export class StallWatch {
  readonly #transport: Transport;
  readonly #stallMs: number | null;
  /** Each stalled op's description, and its `movedMs` when it was found stalled. */
  readonly #stalled = new Map<CollectiveActivity, { readonly place: string; readonly movedMs: number }>();

  constructor(transport: Transport, stallMs: number | null) {
    this.#transport = transport;
    this.#stallMs = Number.isFinite(stallMs) ? stallMs : null;
    transport.onNote((note) => this.#receive(note));
  }

  /** Watches a running op, of which `kind` is the method's name. Returns the function to call when the op ends. */
  watch(activity: CollectiveActivity, kind: string): () => void {
    if (this.#stallMs === null) return () => undefined;
    let { movedMs } = activity;
    const timer = setInterval(() => {
      if (activity.movedMs !== movedMs) {
        movedMs = activity.movedMs;
      } else if (this.#stalled.get(activity)?.movedMs !== movedMs) {
        const { name, sequence, lane } = activity;
        this.#stalled.set(activity, { place: `${kind} '${name}' (op ${sequence + 1} of the lane ${lane})`, movedMs });
        this.#send([this.#transport.rank, this.#place()]);
      } else {
        timer.unref(); // The survey is over, so the timer need not keep the process alive.
      }
    }, this.#stallMs);
    return () => {
      clearInterval(timer);
      this.#stalled.delete(activity);
    };
  }

  #place(): string {
    const stalled = [...this.#stalled].filter(([activity, { movedMs }]) => activity.movedMs === movedMs);
    return stalled.map(([, { place }]) => place).sort().join(' and '); // prettier-ignore
  }

  #send(survey: Survey): void {
    this.#transport.sendNote(JSON.stringify(survey));
  }

  #receive(note: string): void {
    const { rank, size } = this.#transport;
    const [sender, ...places] = JSON.parse(note) as Survey;
    if (places.length < size) return this.#send([sender, ...places, this.#place()]);
    // The survey is outdated if the op has moved on meanwhile.
    if (sender !== rank || places[0] !== this.#place()) return;
    const placeOfRank = places.map((_, other) => places[(other - rank + size) % size] as string);
    // If some ranks wait in the same op and the others in none, those others are merely slow.
    const isDeadlock = !places.includes('') || new Set(places).size > 2;
    if (isDeadlock) console.warn(readable(deadlockWarning(placeOfRank), MAX_WARNING_CHARACTERS));
  }
}

function deadlockWarning(placeOfRank: readonly string[]): string {
  const sentences = [...new Set(placeOfRank)].map((place) => {
    const ranks = [...placeOfRank.keys()].filter((rank) => placeOfRank[rank] === place);
    const subject = ranks.length === 1 ? `rank ${ranks.join()} waits` : `ranks ${ranks.join(', ')} wait`;
    return `${subject} in ${place === '' ? 'no collective op' : place}`;
  });
  return (
    `The ranks wait for each other: ${sentences.join('; ')}. All ranks must call the same collective ops, in the same ` +
    'order and with the same root. If they have different numbers of batches, give each the same number of steps.'
  );
}
