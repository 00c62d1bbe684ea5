const MOST = 8;

/** The first of some names and how many more there are, so that no sentence grows with the hosts. */
export function few(names: readonly string[]): string {
  const shown = names.slice(0, MOST).join(', ');
  return names.length > MOST ? `${shown} and ${names.length - MOST} more` : shown;
}
