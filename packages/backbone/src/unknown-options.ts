import { nearest } from '@circlet/common/internal';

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
    // A recipe's `width` is `widthMultiplier` here, which is many edits away.
    const meant = nearest(key, names) ?? names.find((name) => name.toLowerCase().includes(key.toLowerCase()));
    const suggestion = meant === undefined ? '' : ` Did you mean "${meant}"?`;
    console.warn(
      `${caller}: the unknown option "${key}" is ignored.${suggestion} The options are ${names.join(', ')}.`,
    );
  }
}
