const PHASE_WORDS: ReadonlyMap<string, string> = new Map([
  ['building', 'building the model'],
  ['restoring', 'loading a checkpoint'],
  ['forming the group', 'forming the process group'],
  ['passing the state on', 'sending the state'],
  ['gradients', 'computing gradients'],
  ['sums not hidden', 'exposed all-reduce'],
  ['apply', 'updating the weights'],
  ['validation', 'validating'],
  ['evaluation', 'evaluating'],
  ['replica audit', 'checking replica consistency'],
  ['checkpoint', 'saving a checkpoint'],
]);

/** Returns the words that a user sees for a worker's phase. Metrics and JSON keep the phase's identifier. */
export function phaseWords(phase: string): string {
  return PHASE_WORDS.get(phase) ?? phase;
}
