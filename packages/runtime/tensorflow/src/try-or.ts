/** Returns the result of `action`, or `fallback` if it throws. It is meant for files that may be missing. */
export function tryOr<T, F>(action: () => T, fallback: F): T | F {
  try {
    return action();
  } catch {
    return fallback;
  }
}
