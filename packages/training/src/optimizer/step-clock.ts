/**
 * Steps always count the applied updates. A resume with another batch size or optimizer shifts the counts that follow
 * from them, and this records by how much.
 */
export type StepClock = {
  /** The position in the schedule is the step plus this, in steps of the present batch size. */
  readonly stepOffset: number;
  /** The images drawn so far are the position in the data times the batch size, plus this. */
  readonly sampleOffset: number;
  /** `schedule.warmupSteps` was set for an earlier batch size. Each of its steps counts as this many. */
  readonly warmupScale: number;
  /** Adam counts the updates of the class weights, and those of the backbone, from these steps. */
  readonly headStart: number;
  readonly backboneStart: number;
  /** The backbone's updates before `backboneStart`, if a resume has changed the length of the frozen start. */
  readonly earlierBackboneUpdates?: number;
};

export const UNSHIFTED_CLOCK: StepClock = {
  stepOffset: 0,
  sampleOffset: 0,
  warmupScale: 1,
  headStart: 0,
  backboneStart: 0,
};

/** Returns how many updates the backbone's optimizer state has had before a step. */
export function backboneUpdates(clock: StepClock, numFrozenSteps: number, step: number): number {
  const { backboneStart, earlierBackboneUpdates = 0 } = clock;
  return earlierBackboneUpdates + Math.max(0, step - Math.max(backboneStart, numFrozenSteps));
}
