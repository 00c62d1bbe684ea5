import { LossOptionsError } from './errors.ts';

/** Returns a message for each named option that is not a finite number, or not above 0 if it must be positive. */
export function numberProblems(
  options: object,
  names: readonly string[],
  { positive = false }: { readonly positive?: boolean } = {},
): string[] {
  const values = options as Record<string, unknown>;
  return names
    .filter(
      (name) => !(typeof values[name] === 'number' && Number.isFinite(values[name]) && (!positive || values[name] > 0)),
    )
    .map((name) => `${name} must be a finite number${positive ? ' greater than 0' : ''}, got ${String(values[name])}`);
}

/** Returns a message if the option is none of the allowed values. */
export function enumProblems(name: string, value: unknown, allowed: readonly string[]): string[] {
  return allowed.includes(value as string)
    ? []
    : [`${name} must be one of ${allowed.join(', ')}, got ${String(value)}`];
}

export function throwIfAny(loss: string, problems: readonly string[]): void {
  if (problems.length > 0) {
    throw new LossOptionsError(loss, problems);
  }
}
