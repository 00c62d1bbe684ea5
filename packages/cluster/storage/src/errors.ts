import { CircletError } from '@circlet/common';

const CHECK_CREDENTIALS =
  "Check the URL, the bucket's permissions, and your credentials (AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE)";
const CHECK_NETWORK = 'Check the network, the server, AWS_ENDPOINT_URL, HTTPS_PROXY and AWS_CA_BUNDLE';

/** The base of all errors of object storage. */
export abstract class StorageError extends CircletError {
  abstract override readonly code: `CIRCLET_STORAGE_${string}`;
}

/** A URL, an environment variable or an AWS setting is malformed. */
export class StorageUsageError extends StorageError {
  readonly code = 'CIRCLET_STORAGE_USAGE';
}

/** Another job is writing to the same prefix. */
export class StorageLockedError extends StorageError {
  readonly code = 'CIRCLET_STORAGE_LOCKED';
}

/** The optional AWS SDK is not installed. */
export class StorageClientMissingError extends StorageError {
  readonly code = 'CIRCLET_STORAGE_CLIENT_MISSING';

  constructor(options: ErrorOptions) {
    super(
      's3:// URLs need the AWS SDK, an optional dependency that is not installed. Install it with: npm install @aws-sdk/client-s3 @aws-sdk/lib-storage',
      options,
    );
  }
}

/** The server rejected a request, or there are no credentials to sign it with. A retry would not help. */
export class StorageRefusedError extends StorageError {
  readonly code = 'CIRCLET_STORAGE_REFUSED';

  constructor(action: string, reason: string, options: ErrorOptions, remedy: string = CHECK_CREDENTIALS) {
    super(`cannot ${action}: ${reason}. ${remedy}`, options);
  }
}

/** The server could not be reached, or kept failing. */
export class StorageUnavailableError extends StorageError {
  readonly code = 'CIRCLET_STORAGE_UNAVAILABLE';

  constructor(action: string, reason: string, options: ErrorOptions, remedy: string = CHECK_NETWORK) {
    super(`cannot ${action}: ${reason}. ${remedy}`, options);
  }
}

/** The local end of a transfer failed. */
export class StorageLocalDiskError extends StorageError {
  readonly code = 'CIRCLET_STORAGE_LOCAL_DISK';

  constructor(action: string, reason: string, options: ErrorOptions) {
    const remedy = 'Free some space, or choose another disk with --runs or XDG_CACHE_HOME';
    super(`cannot ${action}: ${reason}. ${remedy}`, options);
  }
}
