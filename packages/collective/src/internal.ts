// Circlet's own programs take the planner, its thresholds and the windows from here, which loads no native code.
export { choiceFor, choosePlan } from './plan/plan.ts';
export { MAX_GATHERED_BYTES, MAX_RING_HOSTS, MIN_RING_STEP_BYTES } from './thresholds.ts';
export { createWindows, MAX_WINDOW_VALUES, type Piece, WINDOWS, type Windows, windowsOf } from './windows.ts';
