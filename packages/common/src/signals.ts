import { isatty } from 'node:tty';
import { HAS_SIGNALS } from './system/features.ts';

/** These signals ask a Circlet process to stop cleanly. Schedulers announce a preemption with any of the last three. */
export const STOP_SIGNALS = ['SIGINT', 'SIGHUP', 'SIGTERM', 'SIGUSR1', 'SIGUSR2'] as const;

/**
 * Whether this process keeps running when its terminal closes. Node forgets that `nohup` has ignored SIGHUP. But `nohup`
 * also redirects all output away from the terminal, so a process that writes to none ignores the signal. Windows kills a
 * process soon after the signal in any case.
 */
export const IGNORES_HANGUP: boolean = HAS_SIGNALS && !isatty(1) && !isatty(2);

const ignore = (): void => undefined;

/** Makes SIGUSR1 and SIGHUP act as they do in programs other than Node. Every program calls it first. */
export function resetSignals(): void {
  // Node opens its debugger at SIGUSR1. Removing the last listener restores the system's default action instead.
  process.on('SIGUSR1', ignore).off('SIGUSR1', ignore);
  if (IGNORES_HANGUP) process.on('SIGHUP', ignore);
}

/** Listens for the signals that ask this process to stop, and returns a function that stops listening. */
export function onStopSignals(listener: (signal: NodeJS.Signals) => void): () => void {
  const signals = STOP_SIGNALS.filter((signal) => signal !== 'SIGHUP' || !IGNORES_HANGUP);
  signals.forEach((signal) => process.on(signal, listener));
  return () => signals.forEach((signal) => process.off(signal, listener));
}
