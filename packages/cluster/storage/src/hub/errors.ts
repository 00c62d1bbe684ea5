import { CircletError, readable } from '@circlet/common';

/** Messages quote names and server responses, which may have any length. */
const MAX_MESSAGE_CHARACTERS = 2_000;

/** A model could not be fetched from the Hugging Face Hub. */
abstract class HubError extends CircletError {
  /** What went wrong, as a clause without names or a remedy, for a caller that gives its own. */
  abstract readonly fault: string;

  constructor(message: string, options?: ErrorOptions) {
    super(readable(message, MAX_MESSAGE_CHARACTERS), options);
  }
}

export class HubCacheError extends HubError {
  readonly code = 'CIRCLET_HUB_CACHE';
  readonly fault = 'the cache (HF_HUB_CACHE) cannot be written';
}

export class HubChecksumError extends HubError {
  readonly code = 'CIRCLET_HUB_CHECKSUM';
  readonly fault = 'the file arrived with a wrong checksum';
}

export class HubNotFoundError extends HubError {
  readonly code = 'CIRCLET_HUB_NOT_FOUND';
  readonly fault = 'the Hub lacks or refuses the file';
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
  readonly fault = 'the file is not in the cache, and HF_HUB_OFFLINE or TRANSFORMERS_OFFLINE forbids a download';
}

export class HubUnavailableError extends HubUnreachableError {
  readonly code = 'CIRCLET_HUB_UNAVAILABLE';
  readonly fault = 'the Hub (HF_ENDPOINT) is unavailable';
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
