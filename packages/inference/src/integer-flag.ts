import { integerParser, WorkerUsageError } from '@circlet/common';

/** Returns an option as an integer, which may be given as text. @throws WorkerUsageError unless it lies in the range */
export const whole: ReturnType<typeof integerParser> = integerParser(WorkerUsageError);

/** Works like {@link whole} on an option that may be absent. */
export function optionalInteger(flag: string, value: number | string | undefined, min: number): number | undefined {
  return value === undefined ? undefined : whole(flag, value, min);
}
