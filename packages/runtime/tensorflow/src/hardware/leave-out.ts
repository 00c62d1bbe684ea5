import { hostname } from 'node:os';

/** Returns a sentence on how to do without a GPU. `others` are the entries of CUDA_VISIBLE_DEVICES for the rest of its host. */
export function howToLeaveOut(others: readonly string[]): string {
  return others.length === 0
    ? `To leave it out, name another GPU in CUDA_VISIBLE_DEVICES, or do without ${hostname()}.`
    : `To leave it out, set CUDA_VISIBLE_DEVICES=${others.join()} on ${hostname()}, and lower --workers if you have set it.`;
}
