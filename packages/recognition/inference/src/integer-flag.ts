import { integerParser, WorkerUsageError } from '@circlet/common';

/** Parses a flag's value, number or text, as an integer within the given bounds. @throws WorkerUsageError */
export const whole: ReturnType<typeof integerParser> = integerParser(WorkerUsageError);

/** Works like {@link whole} on an option that may be absent. */
export function optionalInteger(flag: string, value: number | string | undefined, min: number): number | undefined {
  return value === undefined ? undefined : whole(flag, value, min);
}
