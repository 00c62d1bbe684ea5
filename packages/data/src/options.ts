import { DataOptionsError } from './errors.ts';

/** This collects all problems with a set of options, so that one error can list them. */
export interface OptionCheck {
  integer(name: string, value: number, min: number, max?: number): void;
  fraction(name: string, value: number): void;
  that(condition: boolean, problem: string): void;
  /** @throws DataOptionsError if any check has failed */
  throwIfInvalid(): void;
}

export function checkOptions(): OptionCheck {
  const problems: string[] = [];
  return {
    integer(name, value, min, max = Number.MAX_SAFE_INTEGER) {
      if (Number.isSafeInteger(value) && value >= min && value <= max) return;
      const range = max === Number.MAX_SAFE_INTEGER ? `of at least ${min}` : `from ${min} to ${max}`;
      problems.push(`${name} must be an integer ${range}, got ${value}`);
    },
    fraction(name, value) {
      if (!(value >= 0 && value <= 1)) problems.push(`${name} must lie between 0 and 1, got ${value}`);
    },
    that(condition, problem) {
      if (!condition) problems.push(problem);
    },
    throwIfInvalid() {
      if (problems.length > 0) throw new DataOptionsError(problems);
    },
  };
}
