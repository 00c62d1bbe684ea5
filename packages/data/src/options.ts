import type { ImageShape } from './contract.ts';
import { DataOptionsError } from './errors.ts';

/** This collects all problems with a set of options, so that one error can list them. */
export interface OptionCheck {
  integer(name: string, value: number, min: number, max?: number): void;
  between(name: string, value: number, min: number, max: number): void;
  imageShape(name: string, shape: ImageShape): void;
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
    between(name, value, min, max) {
      if (!(value >= min && value <= max)) problems.push(`${name} must lie between ${min} and ${max}, got ${value}`);
    },
    imageShape(name, { height, width, channels }) {
      this.integer(`${name}.height`, height, 1, 16384);
      this.integer(`${name}.width`, width, 1, 16384);
      this.that(channels === 1 || channels === 3, `${name}.channels must be 1 or 3, got ${channels as number}`);
    },
    that(condition, problem) {
      if (!condition) problems.push(problem);
    },
    throwIfInvalid() {
      if (problems.length > 0) throw new DataOptionsError(problems);
    },
  };
}
