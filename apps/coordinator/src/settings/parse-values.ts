import { integerParser, UsageError } from '@circlet/common';
import { type DeviceChoice, isDeviceChoice } from '@circlet/tensorflow/hardware';

/** A run with more workers than this is taken for a mistake. */
export const MOST_WORKERS = 1_024;

/** Returns a number or its text as an integer. @throws UsageError unless it lies in the range */
export const wholeNumber: ReturnType<typeof integerParser> = integerParser(UsageError);

/** Parses `--device`. @throws UsageError */
export function deviceChoice(text = 'auto'): DeviceChoice {
  if (isDeviceChoice(text)) return text;
  throw new UsageError(`--device: expected auto, cpu or gpu, got '${text}'`);
}

/** Checks an address to listen on, because ZeroMQ would take port 99999 for 34463. @throws UsageError */
export function listenAddress(flag: string, text: string): string {
  const [, port] = /^tcp:\/\/.+:(\*|\d+)$/.exec(text) ?? [];
  const isPort = port === '*' || (Number(port) >= 1 && Number(port) <= 65_535);
  if (!isPort) {
    throw new UsageError(
      `${flag}: expected tcp://HOST:PORT with a port from 1 to 65535, or * for a free one, got '${text}'`,
    );
  }
  return text;
}
