import { isInstance } from './realms.ts';
import { withSourceStack } from './source-stack.ts';

/** The base of Circlet's errors. docs/reference/errors.md says what to do about each code. */
export abstract class CircletError extends Error {
  abstract readonly code: `CIRCLET_${string}`;

  constructor(message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = new.target.name;
  }
}

/** The user made a mistake. The command prints one sentence, exits with code 2 and leaves no files behind. */
export class UsageError extends CircletError {
  readonly code = 'CIRCLET_COORDINATOR_USAGE';
}

/** An option of a worker process is wrong. */
export class WorkerUsageError extends CircletError {
  readonly code = 'CIRCLET_WORKER_USAGE';
}

/** The base class of the errors of networks, whether built in or read from ONNX. */
export abstract class BackboneError extends CircletError {
  abstract override readonly code: `CIRCLET_BACKBONE_${string}`;
}

/** The options describe no network. `problems` lists everything that is wrong, not only the first. */
export class BackboneOptionsError extends BackboneError {
  readonly code = 'CIRCLET_BACKBONE_OPTIONS';
  readonly problems: readonly string[];

  constructor(network: string, problems: readonly string[]) {
    super(`${network}: ${problems.join('; ')}`);
    this.problems = problems;
  }
}

/** A server cannot listen on the requested address. */
export class PortInUseError extends CircletError {
  readonly code = 'CIRCLET_COORDINATOR_PORT_IN_USE';
  readonly address: string;

  constructor(what: string, address: string, options: ErrorOptions & { readonly reason?: string }) {
    const { code = '', message = '' } = (options.cause ?? {}) as { code?: string; message?: string };
    const reason =
      code === 'EADDRINUSE'
        ? 'the port is in use; choose another port or stop the program that uses it'
        : `${message || code}; choose an address of this host, for example 127.0.0.1`;
    super(`${what} cannot listen on ${address}: ${options.reason ?? reason}`, options);
    this.address = address;
  }
}

/** Exit codes of `circlet`. `PREEMPTED` is EX_TEMPFAIL of sysexits.h: the same command resumes the job. */
export const EXIT = { OK: 0, FAILURE: 1, USAGE: 2, PREEMPTED: 75, INTERRUPTED: 130 } as const;

/** Tells whether an error, or one of its causes, is an outage of object storage or of the data's disk. A restart may cure that, so it never exits with `USAGE`. */
export function isStorageOutage(error: unknown): boolean {
  if (!isInstance(error, Error)) return false;
  const { code, isOutage } = error as { code?: unknown; isOutage?: unknown };
  return code === 'CIRCLET_STORAGE_UNAVAILABLE' || isOutage === true || isStorageOutage(error.cause);
}

/** Returns the message of a thrown value, which need not be an `Error`. */
export function messageOf(error: unknown): string {
  return isInstance(error, Error) ? error.message : String(error);
}

/** Returns what a program prints for an error that ends it: the code and message of Circlet's own errors, and the stack of others. */
export function errorText(error: unknown): string {
  const { code, message } = error as { code?: unknown; message: string };
  if (typeof code === 'string' && code.startsWith('CIRCLET_')) return `error ${code}: ${message}`;
  return withSourceStack(error as Error).stack ?? message;
}
