import { LossOptionsError } from './errors.ts';

/** Returns a message for each option that is not a finite number. */
export function numberProblems(options: Readonly<Record<string, unknown>>): string[] {
  return Object.entries(options)
    .filter(([, value]) => !Number.isFinite(value))
    .map(([name, value]) => `${name} must be a finite number, got ${String(value)}`);
}

/** Returns a message for each option that is not a finite number above 0. */
export function positiveProblems(options: Readonly<Record<string, unknown>>): string[] {
  return Object.entries(options)
    .filter(([, value]) => !(Number.isFinite(value) && (value as number) > 0))
    .map(([name, value]) => `${name} must be a finite number greater than 0, got ${String(value)}`);
}

/** Returns a message for each option that is not a positive integer. */
export function countProblems(options: Readonly<Record<string, number>>): string[] {
  return Object.entries(options)
    .filter(([, value]) => !(Number.isInteger(value) && value > 0))
    .map(([name, value]) => `${name} must be a positive integer, got ${value}`);
}

export function seedProblems(seed: number): string[] {
  return Number.isInteger(seed) ? [] : [`seed must be an integer, got ${seed}`];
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
