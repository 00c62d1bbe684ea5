import { CircletError } from '@circlet/common';

/** The base class of this package's errors. docs/reference/errors.md has the remedy for each code. */
export abstract class SecurityError extends CircletError {
  abstract override readonly code: `CIRCLET_SECURITY_${string}`;
}

/** A join token is malformed. The message never quotes it, because it is a secret. */
export class JoinTokenError extends SecurityError {
  readonly code = 'CIRCLET_SECURITY_JOIN_TOKEN';

  constructor(problem: string, options?: ErrorOptions) {
    super(`${problem}; copy the complete token that the coordinator wrote for this job`, options);
  }
}

/** An HTTP server cannot start with the given options. */
export class PageOptionsError extends SecurityError {
  readonly code = 'CIRCLET_SECURITY_PAGE';

  constructor(problem: string, options?: ErrorOptions) {
    super(problem, options);
  }
}
