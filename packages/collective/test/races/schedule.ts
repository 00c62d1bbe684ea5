/** Something that happens outside the event loop, such as a frame's arrival. It waits for `isReady`, if it has that. */
export interface Step {
  readonly run: () => void;
  readonly isReady?: () => boolean;
}

/** Queues a step of one socket, thread or caller. Its steps run in order. */
export type Actor = (step: Step) => void;

/**
 * Runs the steps of all actors one at a time, in an order that depends only on the seed. Their speeds differ by orders of
 * magnitude and change now and then, so each of them is sometimes overtaken by everything that does not wait for it
 * (Burckhardt et al. 2010). The event loop gets no turn meanwhile, so neither timers nor the machine's load play a part.
 */
export class Schedule {
  /** The rules that were seen broken. The first one ends the run. */
  readonly problems: string[] = [];
  /** Whether a rank has aborted or failed. From then on, frames may be left unread. */
  hasFailed = false;
  numTicks = 0;
  readonly #busy = new Set<{ speed: number; readonly steps: Step[] }>();
  #state: number;
  #failure: { readonly atTick: number; readonly cause: () => void } | undefined;

  constructor(seed: number) {
    this.#state = seed;
  }

  /** Returns a number from 0 up to 1, by the generator Mulberry32. */
  random(): number {
    let bits = (this.#state = (this.#state + 0x6d2b79f5) | 0);
    bits = Math.imul(bits ^ (bits >>> 15), bits | 1);
    bits ^= bits + Math.imul(bits ^ (bits >>> 7), bits | 61);
    return ((bits ^ (bits >>> 14)) >>> 0) / 2 ** 32;
  }

  below(end: number): number {
    return Math.floor(this.random() * end);
  }

  pick<const T>(choices: readonly T[]): T {
    return choices[this.below(choices.length)]!;
  }

  check(holds: boolean, problem: string): void {
    if (!holds) this.problems.push(problem);
  }

  actor(): Actor {
    const actor = { speed: this.#anySpeed(), steps: [] as Step[] };
    return (step) => {
      actor.steps.push(step);
      this.#busy.add(actor);
    };
  }

  /** Causes a failure after this many further ticks, whatever the actors are doing then. */
  failAfter(numTicks: number, cause: () => void): void {
    this.#failure = { atTick: this.numTicks + numTicks, cause };
  }

  /** Counts a moment at which the failure may come. Each step is one. */
  tick(): void {
    if (this.numTicks++ !== this.#failure?.atTick) return;
    this.hasFailed = true;
    this.#failure.cause();
  }

  /** Runs steps until none is left. Throws if a rule was broken, or if `work` would wait forever. */
  async finish<T>(work: Promise<T>): Promise<T> {
    let hasSettled = false;
    void Promise.allSettled([work]).then(() => (hasSettled = true));
    // A tick comes after all pending reactions to promises.
    do await new Promise((resolve) => process.nextTick(resolve));
    while (this.problems.length === 0 && this.#step());
    if (this.problems.length > 0) throw new Error(this.problems[0]);
    if (!hasSettled) throw new Error('the ranks wait forever');
    return await work;
  }

  #step(): boolean {
    const ready = [...this.#busy].filter(({ steps }) => steps[0]!.isReady?.() ?? true);
    let lot = this.random() * ready.reduce((sum, { speed }) => sum + speed, 0);
    const actor = ready.find(({ speed }) => (lot -= speed) < 0) ?? ready.at(-1);
    if (actor === undefined) return false;
    const step = actor.steps.shift()!;
    if (actor.steps.length === 0) this.#busy.delete(actor);
    if (this.random() < 0.05) actor.speed = this.#anySpeed();
    step.run();
    this.tick();
    return true;
  }

  #anySpeed(): number {
    return 2 ** (20 * this.random());
  }
}
