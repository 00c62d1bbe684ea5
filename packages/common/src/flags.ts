import { expandArgument } from './home-path.ts';

/** One flag of a command. The parser, the help and the library's options are all made from it. */
export interface Flag {
  readonly name: string;
  /** The placeholder after the equals sign. A flag without one is a switch. */
  readonly value?: string;
  /** The flag may also be given without its value. */
  readonly isValueOptional?: true;
  readonly help: string;
  /** The heading under which the help lists the flag. */
  readonly section?: string;
  /** The value of an absent flag. A default that depends on other things is described in `help` instead. */
  readonly default?: string;
  /** Keeps a `false` given through the library API, to turn off an inherited setting. By default it is dropped. */
  readonly keepsFalse?: true;
  readonly isRepeatable?: true;
  readonly isRequired?: true;
  /** Checks a value from the command line or from a program, and returns it in its type. Without it, the value is text. */
  parse?(flag: string, value: unknown): unknown;
}

/** Puts flags under a heading of the help. */
export function section(title: string, flags: readonly Flag[]): Flag[] {
  return flags.map((flag) => ({ ...flag, section: title }));
}

/** Returns a flag as commander spells it: `--model <FILE>`. */
export function flagSyntax({ name, value, isValueOptional }: Flag): string {
  return `--${name}${value === undefined ? '' : isValueOptional === true ? ` [${value}]` : ` <${value}>`}`;
}

/** Returns the key of a flag's option: `maxBatch` for `--max-batch`. */
export function optionKey({ name }: Flag): string {
  return name.replace(/-(.)/g, (_match, letter: string) => letter.toUpperCase());
}

/** Fills in the defaults of these flags and gives each value its type. A leading `~` in a text becomes the home folder. */
export function typedOptions<Options>(flags: readonly Flag[], values: Readonly<Record<string, unknown>>): Options {
  const entries = flags.flatMap((flag) => {
    const value = values[optionKey(flag)] ?? flag.default;
    if (value === undefined) return [];
    return [[optionKey(flag), flag.parse?.(`--${flag.name}`, value) ?? plainValue(flag, value)] as const];
  });
  return Object.fromEntries(entries) as Options;
}

/** Returns the value of a flag that has no `parse`: a boolean, a text, or a list of texts. */
function plainValue({ isRepeatable }: Flag, value: unknown): boolean | string | string[] {
  if (typeof value === 'boolean') return value;
  const text = (one: unknown): string => expandArgument(String(one));
  return isRepeatable === true ? [value].flat().map(text) : text(value);
}

/** Returns a check that accepts an integer in a range, as a number or as text, and otherwise throws the given kind of error. */
export function integerParser(
  ErrorClass: new (message: string) => Error,
): (flag: string, value: unknown, min: number, max?: number) => number {
  return (flag, value, min, max = Number.MAX_SAFE_INTEGER) => {
    const text = String(value);
    const integer = Number(text);
    if (text.trim() !== '' && Number.isInteger(integer) && integer >= min && integer <= max) return integer;
    const range = max === Number.MAX_SAFE_INTEGER ? `of at least ${min}` : `from ${min} to ${max}`;
    throw new ErrorClass(`${flag}: expected an integer ${range}, got '${text}'`);
  };
}
