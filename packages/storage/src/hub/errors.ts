import { CircletError, readable } from '@circlet/common';

/** Messages quote names and server responses, which may have any length. */
const MAX_MESSAGE_CHARACTERS = 2_000;

/** A model could not be fetched from the Hugging Face Hub. */
abstract class HubError extends CircletError {
  constructor(message: string, options?: ErrorOptions) {
    super(readable(message, MAX_MESSAGE_CHARACTERS), options);
  }
}

export class HubCacheError extends HubError {
  readonly code = 'CIRCLET_HUB_CACHE';
}

export class HubChecksumError extends HubError {
  readonly code = 'CIRCLET_HUB_CHECKSUM';
}

export class HubNotFoundError extends HubError {
  readonly code = 'CIRCLET_HUB_NOT_FOUND';
}

/** The Hub cannot be asked for the model at `url`, which another host may be able to fetch. */
abstract class HubUnreachableError extends HubError {
  readonly url: string;

  constructor(url: string, message: string, options?: ErrorOptions) {
    super(message, options);
    this.url = url;
  }
}

export class HubOfflineError extends HubUnreachableError {
  readonly code = 'CIRCLET_HUB_OFFLINE';
}

export class HubUnavailableError extends HubUnreachableError {
  readonly code = 'CIRCLET_HUB_UNAVAILABLE';
}

/** One request failed. The caller turns this into a HubError that names the model and a way out. */
export class RequestFailure extends Error {
  /** The HTTP status, or null when no usable response arrived. */
  readonly status: number | null;
  /** The server asks for this many seconds before the next request, or null if it does not say. */
  readonly retryAfterSeconds: number | null;

  constructor(
    message: string,
    status: number | null = null,
    { retryAfterSeconds = null, ...options }: ErrorOptions & { readonly retryAfterSeconds?: number | null } = {},
  ) {
    super(message, options);
    this.status = status;
    this.retryAfterSeconds = retryAfterSeconds;
  }

  get isTransient(): boolean {
    return this.status === null || this.status === 408 || this.status === 429 || this.status >= 500;
  }
}
