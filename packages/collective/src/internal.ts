// Circlet's own programs take the planner from here, which loads no native code.
export { choiceFor, choosePlan } from './plan/plan.ts';
