import { createRequire } from 'node:module';
import { setTimeout as sleep } from 'node:timers/promises';
import type * as ClientS3 from '@aws-sdk/client-s3';
import type * as LibStorage from '@aws-sdk/lib-storage';
import {
  StorageClientMissingError,
  StorageLocalDiskError,
  StorageRefusedError,
  StorageUnavailableError,
  StorageUsageError,
} from './errors.ts';

export interface Sdk {
  readonly client: ClientS3.S3Client;
  readonly commands: typeof ClientS3;
  readonly Upload: typeof LibStorage.Upload;
}

/**
 * Runs an operation with the SDK, and retries it through an outage.
 *
 * @param action - Completes "cannot …" in an error message.
 * @throws StorageError
 */
export type S3Request = <T>(action: string, operation: (sdk: Sdk) => Promise<T>) => Promise<T>;

const CONNECT_TIMEOUT_MS = 10_000;
const IDLE_TIMEOUT_MS = 30_000;
const FIRST_RETRY_MS = 250;
const MAX_RETRY_MS = 5_000;
/** This limit is below the SDK's 50 sockets, so that no request spends its connect timeout in the SDK's queue. */
const MAX_CONCURRENT = 32;
const DISK_ERRORS = ['EACCES', 'EDQUOT', 'EEXIST', 'EFBIG', 'EIO', 'EISDIR', 'ENOENT', 'ENOSPC', 'ENOTDIR', 'EROFS'];

/** Creates a client that is configured by the usual AWS variables and files. The SDK is loaded by the first request. */
export function s3Client(): S3Request {
  const retryTimeoutMs = 1000 * numberFromEnvironment('CIRCLET_S3_RETRY_SECONDS', 60);
  let sdk: Promise<Sdk> | undefined;
  // A server that has never answered is more likely a wrong endpoint than an outage, so that fails at once.
  let hasAnswered = false;
  let numRunning = 0;
  const waiting: (() => void)[] = [];

  const retried: S3Request = async (action, operation) => {
    const loaded = await (sdk ??= loadSdk());
    let deadlineMs: number | undefined;
    for (let delayMs = FIRST_RETRY_MS; ; delayMs = Math.min(MAX_RETRY_MS, 2 * delayMs)) {
      try {
        const result = await operation(loaded);
        hasAnswered = true;
        return result;
      } catch (cause) {
        const error = explain(action, cause);
        deadlineMs ??= performance.now() + retryTimeoutMs;
        if (!(error instanceof StorageUnavailableError) || !hasAnswered || performance.now() >= deadlineMs) throw error;
        await sleep(delayMs);
      }
    }
  };
  return async (action, operation) => {
    if (numRunning < MAX_CONCURRENT) numRunning++;
    else await new Promise<void>((resolve) => waiting.push(resolve));
    try {
      return await retried(action, operation);
    } finally {
      const next = waiting.shift();
      if (next === undefined) numRunning--;
      else next();
    }
  };
}

/** @throws StorageUsageError unless the variable is unset, empty or a number of at least 0 */
export function numberFromEnvironment(name: string, fallback: number): number {
  const text = process.env[name] ?? '';
  const value = text === '' ? fallback : Number(text);
  if (value >= 0 && Number.isFinite(value)) return value;
  throw new StorageUsageError(`${name}: expected a number of at least 0, got '${text}'`);
}

async function loadSdk(): Promise<Sdk> {
  // Bundlers do not follow this function, so the SDK stays out of the programs.
  const load = createRequire(import.meta.url);
  let commands: typeof ClientS3;
  let Upload: typeof LibStorage.Upload;
  try {
    commands = load('@aws-sdk/client-s3') as typeof ClientS3;
    ({ Upload } = load('@aws-sdk/lib-storage') as typeof LibStorage);
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code !== 'MODULE_NOT_FOUND') throw cause;
    throw new StorageClientMissingError({ cause });
  }
  const { env } = process;
  // That warning is about future versions of the SDK, and this one is pinned.
  env['AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED'] ??= 'true';
  const profileRegion = (): Promise<string> => new commands.S3Client({}).config.region().catch(() => 'us-east-1');
  const client = new commands.S3Client({
    region: env['AWS_REGION'] || env['AWS_DEFAULT_REGION'] || (await profileRegion()),
    followRegionRedirects: true,
    // A self-hosted server seldom has a DNS name for each bucket.
    forcePathStyle: Boolean(env['AWS_ENDPOINT_URL_S3'] || env['AWS_ENDPOINT_URL']),
    requestHandler: { connectionTimeout: CONNECT_TIMEOUT_MS, socketTimeout: IDLE_TIMEOUT_MS },
  });
  return { client, commands, Upload };
}

function explain(action: string, cause: unknown): Error {
  const { name, message, code = '', $metadata } = cause as NodeJS.ErrnoException & Partial<ClientS3.S3ServiceException>;
  const status = $metadata?.httpStatusCode ?? 0;
  const text = (message === '' ? code : message).replace(/\.$/, '');
  const reason = status >= 300 ? `${text} (${name}, HTTP ${status})` : text;
  if (DISK_ERRORS.includes(code)) return new StorageLocalDiskError(action, reason, { cause });
  const isTransient = status < 300 || status >= 500 || status === 408 || status === 429 || name === 'RequestTimeout';
  return isTransient && name !== 'CredentialsProviderError'
    ? new StorageUnavailableError(action, reason, { cause })
    : new StorageRefusedError(action, reason, { cause });
}
