import { nearest } from './nearest.ts';

export interface OptionWarnings {
  /** The keys that lead to nested options, such as `augment.`. */
  readonly prefix?: string;
  /** The option that is meant by each name from recipes or other libraries. */
  readonly synonyms?: Readonly<Record<string, string>>;
  /** Default: `console.warn`. A function that runs in every step passes {@link distinctWarnings}. */
  readonly warn?: (message: string) => void;
}

/** Warns of each option that `known` lacks, and names the nearest known one. Its type makes the caller list all options. */
export function warnOfUnknownOptions<Options extends object>(
  caller: string,
  options: Options,
  known: NoInfer<Record<keyof Options, unknown>>,
  { prefix = '', synonyms = {}, warn = (message) => console.warn(message) }: OptionWarnings = {},
): void {
  const names = Object.keys(known);
  if (typeof options !== 'object') {
    const given = `${prefix.replace(/\.$/, ': ')}${String(options)}`;
    return warn(`${caller}: ${given} is ignored. Pass one object with any of ${names.join(', ')}.`);
  }
  for (const [key, value] of Object.entries(options)) {
    if (names.includes(key) || value === undefined) continue;
    // A shorter or longer form, such as `width` for `widthMultiplier`, is many edits away.
    const meant =
      names.find((name) => name === synonyms[key]) ??
      nearest(key, names) ??
      names.find((name) => name.toLowerCase().includes(key.toLowerCase()) || key.startsWith(name));
    const suggestion = meant === undefined ? '' : ` Did you mean "${meant}"?`;
    warn(
      `${caller}: the unknown option "${prefix}${key}" is ignored.${suggestion} The options are ${names.join(', ')}.`,
    );
  }
}

/** Returns a `console.warn` that prints each message only once. */
export function distinctWarnings(): (message: string) => void {
  const printed = new Set<string>();
  return (message) => {
    if (!printed.has(message)) console.warn(message);
    printed.add(message);
  };
}
