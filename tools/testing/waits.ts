/** This is shorter than the timeout of a test, so that a wait fails with its own message. It only ends what hangs. */
const DEADLINE_MS = 120_000;

/**
 * Awaits `promise`, and rejects if it has not settled by the deadline. Fake timers do not affect the deadline.
 * @param what - Names the awaited event. A function is called when the deadline has passed, so it can report what was seen.
 * @example
 * await beforeDeadline(ended, () => `the end of the child, which printed: ${output}`);
 */
export function beforeDeadline<T>(promise: Promise<T>, what: string | (() => string)): Promise<T> {
  const deadline = AbortSignal.timeout(DEADLINE_MS);
  return new Promise<T>((resolve, reject) => {
    const giveUp = (): void =>
      reject(new Error(`Waited ${DEADLINE_MS / 1000} s for ${typeof what === 'string' ? what : what()}`));
    deadline.addEventListener('abort', giveUp);
    void promise.then(resolve, reject).finally(() => deadline.removeEventListener('abort', giveUp));
  });
}
