import { integerParser, UsageError } from '@circlet/common';
import { type DeviceChoice, isDeviceChoice } from '@circlet/tensorflow/hardware';

/** The limit of `--workers`. A larger value is taken for a typing mistake. */
export const MAX_WORKERS = 1_024;

/** Returns a number or its text as an integer. @throws UsageError unless it lies in the range */
export const wholeNumber: ReturnType<typeof integerParser> = integerParser(UsageError);

/** Returns the choice that a flag's text names. @throws UsageError */
export function oneOf<Choice extends string>(flag: string, text: string, choices: readonly Choice[]): Choice {
  const found = choices.find((choice) => choice === text);
  if (found === undefined) throw new UsageError(`${flag}: expected ${choices.join(', ')}, got '${text}'`);
  return found;
}

/** Parses `--device`. @throws UsageError */
export function deviceChoice(text = 'auto'): DeviceChoice {
  if (isDeviceChoice(text)) return text;
  throw new UsageError(`--device: expected auto, cpu or gpu, got '${text}'`);
}

/** Checks an address to listen on, because ZeroMQ would take port 99999 for 34463. @throws UsageError */
export function listenAddress(flag: string, text: string): string {
  const [, port] = /^tcp:\/\/.+:(\*|\d+)$/.exec(text) ?? [];
  if (port === '*' || (Number(port) >= 1 && Number(port) <= 65_535)) return text;
  throw new UsageError(
    `${flag}: expected tcp://HOST:PORT with a port from 1 to 65535, or * for a free one, got '${text}'`,
  );
}
