import { UsageError } from '@circlet/common';
import { type DeviceChoice, isDeviceChoice } from '@circlet/tensorflow/hardware';

/** Of one run: more are a mistake. */
export const MOST_WORKERS = 1_024;

/** @throws UsageError unless the text is a whole number of at least `min` */
export function wholeNumber(flag: string, text: string, min: number, max: number = Number.MAX_SAFE_INTEGER): number {
  const value = Number(text);
  if (text.trim() === '' || !Number.isInteger(value) || value < min || value > max) {
    const range = max === Number.MAX_SAFE_INTEGER ? `of at least ${min}` : `from ${min} to ${max}`;
    throw new UsageError(`${flag}: expected an integer ${range}, got '${text}'`);
  }
  return value;
}

/** Parses `--device`. @throws UsageError */
export function deviceChoice(text = 'auto'): DeviceChoice {
  if (isDeviceChoice(text)) return text;
  throw new UsageError(`--device: expected auto, cpu or gpu, got '${text}'`);
}

/** An address to listen on: ZeroMQ itself takes port 99999 for 34463. @throws UsageError */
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
