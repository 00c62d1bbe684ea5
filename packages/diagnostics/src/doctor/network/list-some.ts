const MAX_NAMES = 8;

/** Lists the first few names and counts the rest, so that a message does not grow with the cluster. */
export function listSome(names: readonly string[]): string {
  const shown = names.slice(0, MAX_NAMES).join(', ');
  return names.length > MAX_NAMES ? `${shown} and ${names.length - MAX_NAMES} more` : shown;
}
