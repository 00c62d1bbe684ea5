// This package depends on tfjs-core alone, so it cannot use the edit distance of @circlet/common.

/** The names that recipes, papers and other libraries have for an option. */
const SYNONYMS = new Map([
  ['scale', 'gamma'],
  ['s', 'gamma'],
  ['m', 'margin'],
  ['units', 'numClasses'],
  ['centers', 'weightsPerClass'],
]);

/** Warns of each option that `known` lacks. Its type makes the caller list all options. */
export function warnOfUnknownOptions<Options extends object>(
  caller: string,
  options: Options,
  known: NoInfer<Record<keyof Options, unknown>>,
): void {
  const names = Object.keys(known);
  if (typeof options !== 'object') {
    console.warn(`${caller}: ${String(options)} is ignored. Pass one object with any of ${names.join(', ')}.`);
    return;
  }
  for (const [key, value] of Object.entries(options)) {
    if (names.includes(key) || value === undefined) continue;
    const meant = names.find((name) => name === SYNONYMS.get(key)) ?? nearest(key, names);
    const suggestion = meant === undefined ? '' : ` Did you mean "${meant}"?`;
    console.warn(
      `${caller}: the unknown option "${key}" is ignored.${suggestion} The options are ${names.join(', ')}.`,
    );
  }
}

/** Returns the name that is fewest edits away, among those that are close, or that begin alike. */
function nearest(written: string, names: readonly string[]): string | undefined {
  const maxEdits = Math.max(2, written.length / 3);
  return names
    .map((name) => ({ name, edits: editDistance(written.toLowerCase(), name.toLowerCase()) }))
    .filter(({ name, edits }) => edits <= maxEdits || name.startsWith(written) || written.startsWith(name))
    .sort((a, b) => a.edits - b.edits)[0]?.name;
}

function editDistance(a: string, b: string): number {
  let row = Array.from({ length: b.length + 1 }, (_, j) => j);
  for (let i = 0; i < a.length; i++) {
    const next = [i + 1];
    for (let j = 0; j < b.length; j++)
      next.push(Math.min(row[j]! + Number(a[i] !== b[j]), row[j + 1]! + 1, next[j]! + 1));
    row = next;
  }
  return row[b.length]!;
}
