/** A program that calls a command, such as `train`, as a library function. The command throws and prints nothing. */
export interface Caller {
  /** Stops the command. */
  readonly signal: AbortSignal;
  /** Whether Ctrl-C and SIGTERM stop a training too, as they do on the command line. */
  readonly handlesSignals: boolean;
  /** Receives what `--log-format=json` would print, and the result. */
  emit(event: string, fields: object): void;
}
