/** The worker that a fault targets, by its index, which stays the same across restarts. `any` picks one by the seed. */
export type Victim = number | 'any';

/** A fault that `circlet chaos` can inject into a run. */
export type Fault =
  | { readonly kind: 'kill'; readonly victim: Victim }
  /** Suspends the worker with SIGSTOP. A null duration lasts until a `continue` fault. */
  | { readonly kind: 'stop'; readonly victim: Victim; readonly forMs: number | null }
  | { readonly kind: 'continue'; readonly victim: Victim }
  /** Lets the worker run for only a fraction of the time. */
  | { readonly kind: 'slow'; readonly victim: Victim; readonly share: number; readonly forMs: number }
  /** Flips one bit of the worker's next message to another rank. */
  | { readonly kind: 'corrupt'; readonly victim: Victim }
  /** Closes a connection from another rank to the worker. */
  | { readonly kind: 'drop'; readonly victim: Victim }
  /** Kills the coordinator with SIGKILL, and starts its successor. */
  | { readonly kind: 'coordinator' }
  /** Leaves no free space on the run's disk. */
  | { readonly kind: 'fill'; readonly forMs: number };

export type FaultKind = Fault['kind'];

/**
 * One line of a fault schedule: a fault `at` one step, one `every` so many steps, or `count` faults at random steps.
 */
export type Entry = {
  /** The line number, counted from 1. */
  readonly line: number;
} & (
  | { readonly when: 'at'; readonly step: number; readonly fault: Fault }
  | { readonly when: 'every'; readonly steps: number; readonly from: number; readonly fault: Fault }
  | {
      readonly when: 'random';
      readonly count: number;
      readonly from: number;
      /** No fault starts at or after this step, which leaves the last ones time to end. */
      readonly to: number;
      readonly kinds: readonly FaultKind[];
    }
);

export type Schedule = readonly Entry[];

/** Formats a fault in the syntax of a schedule. */
export function describeFault(fault: Fault): string {
  switch (fault.kind) {
    case 'kill':
    case 'continue':
      return `${fault.kind} ${fault.victim}`;
    case 'stop':
      return `stop ${fault.victim}${fault.forMs === null ? '' : ` for ${fault.forMs / 1000} s`}`;
    case 'slow':
      return `slow ${fault.victim} to ${Math.round(100 * fault.share)} % for ${fault.forMs / 1000} s`;
    case 'corrupt':
      return `corrupt a frame of ${fault.victim}`;
    case 'drop':
      return `drop a link of ${fault.victim}`;
    case 'coordinator':
      return 'kill the coordinator';
    case 'fill':
      return `fill the disk for ${fault.forMs / 1000} s`;
  }
}
