import { createRequire } from 'node:module';
import { setTimeout as sleep } from 'node:timers/promises';
import type * as ClientS3 from '@aws-sdk/client-s3';
import type * as LibStorage from '@aws-sdk/lib-storage';
import type * as SmithyConfig from '@smithy/core/config';
import type * as SmithyProtocols from '@smithy/core/protocols';
import { backOffMs } from '@circlet/common/internal/waiting';
import { awsSettings, DEFAULT_REGION } from './aws-settings.ts';
import {
  StorageClientMissingError,
  StorageError,
  StorageLocalDiskError,
  StorageRefusedError,
  StorageUnavailableError,
  StorageUsageError,
} from './errors.ts';
import { requestHandlerOf } from './s3-transport.ts';

export interface Sdk {
  readonly client: ClientS3.S3Client;
  readonly commands: typeof ClientS3;
  readonly Upload: typeof LibStorage.Upload;
  /** The fallback for a server that wants the bucket in the host name. It is absent if the user chose a style. */
  readonly virtualHosted?: Sdk;
}

/** Makes one attempt. A long operation tells of its progress, from which the time for retries counts. */
export type Operation<T> = (
  sdk: Sdk,
  retries: {
    readonly onProgress: () => void;
    /** Retries one request by itself. Its success is progress for the others that run beside it. @throws StorageError */
    readonly retry: <Part>(request: Operation<Part>) => Promise<Part>;
  },
) => Promise<T>;

/**
 * Runs an operation with the SDK, and retries it through an outage.
 *
 * @param action - Completes "cannot …" in an error message.
 * @param signal - Ends the retries.
 * @throws StorageError
 */
export type S3Request = <T>(action: string, operation: Operation<T>, signal?: AbortSignal) => Promise<T>;

const FIRST_RETRY_MS = 250;
const MAX_RETRY_MS = 5_000;
/** This limit is below the SDK's 50 sockets, so that no request spends its connect timeout in the SDK's queue. */
const MAX_CONCURRENT = 32;
const DISK_ERRORS = ['EACCES', 'EDQUOT', 'EEXIST', 'EFBIG', 'EIO', 'EISDIR', 'ENOENT', 'ENOSPC', 'ENOTDIR', 'EROFS'];
/** CoreWeave, Alibaba, Tencent, Huawei and others refuse a path-style address with such a code or message. */
const PATH_STYLE_REFUSAL = /path.?style|virtual.?host|SecondLevelDomainForbidden|InvalidPathAccess/i;

/**
 * Creates a client that is configured by the usual AWS variables and files. The SDK is loaded by the first request.
 *
 * @param fence - Is awaited before each request that changes the bucket, which includes retries and an upload's parts.
 */
export function s3Client(fence?: () => Promise<void>): S3Request {
  const retryTimeoutMs = 1000 * numberFromEnvironment('CIRCLET_S3_RETRY_SECONDS', 60);
  let sdk: Promise<Sdk> | undefined;
  // A server that has never answered is more likely a wrong endpoint than an outage, so that fails at once.
  let hasAnswered = false;
  let numRunning = 0;
  const waiting: (() => void)[] = [];

  /** @param outage - It begins with the first failure after any progress. The requests of one attempt share theirs. */
  const runWithRetries = async <T>(
    action: string,
    operation: Operation<T>,
    signal: AbortSignal | undefined,
    outage: { sinceMs?: number | undefined } = {},
  ): Promise<T> => {
    const onProgress = (): void => {
      hasAnswered = true;
      outage.sinceMs = undefined;
    };
    for (let numRetries = 0; ; numRetries++) {
      const outageOfParts = {};
      sdk ??= loadSdk(fence);
      const loaded: Sdk = await sdk;
      try {
        const result = await operation(loaded, {
          onProgress,
          retry: (part) => runWithRetries(action, part, signal, outageOfParts),
        });
        onProgress();
        return result;
      } catch (cause) {
        if (loaded.virtualHosted !== undefined && PATH_STYLE_REFUSAL.test(String(cause))) {
          sdk = Promise.resolve(loaded.virtualHosted);
          continue;
        }
        // The fence and the parts of an upload have had their own retries.
        if (cause instanceof StorageError) throw cause;
        const error = toStorageError(action, cause);
        if (outage.sinceMs === undefined) numRetries = 0;
        outage.sinceMs ??= performance.now();
        const isOver = performance.now() - outage.sinceMs >= retryTimeoutMs || signal?.aborted === true;
        if (!(error instanceof StorageUnavailableError) || !hasAnswered || isOver) throw error;
        await sleep(backOffMs(numRetries, FIRST_RETRY_MS, MAX_RETRY_MS));
      }
    }
  };
  // This is a semaphore, in which a finished request hands its slot directly to the next waiting one.
  return async (action, operation, signal) => {
    if (numRunning < MAX_CONCURRENT) numRunning++;
    else await new Promise<void>((resolve) => waiting.push(resolve));
    try {
      return await runWithRetries(action, operation, signal);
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

/** Loads the AWS SDK, which may not be installed, and configures it from the user's AWS settings. */
async function loadSdk(fence: (() => Promise<void>) | undefined): Promise<Sdk> {
  // Bundlers do not follow `createRequire`, so the SDK stays out of the bundles.
  const load = createRequire(import.meta.url);
  let commands: typeof ClientS3;
  let Upload: typeof LibStorage.Upload;
  let config: typeof SmithyConfig;
  try {
    commands = load('@aws-sdk/client-s3') as typeof ClientS3;
    ({ Upload } = load('@aws-sdk/lib-storage') as typeof LibStorage);
    config = load('@smithy/core/config') as typeof SmithyConfig;
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code !== 'MODULE_NOT_FOUND') throw cause;
    throw new StorageClientMissingError({ cause });
  }
  const { env } = process;
  // The warning about the Node version concerns future versions of the SDK, and this one is pinned.
  env['AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED'] ??= 'true';
  const { endpoint, addressingStyle, ca, profile, credentials, ...settings } = awsSettings(
    env,
    await config.loadSharedConfigFiles(),
  );
  const requestHandler = await requestHandlerOf(env, ca, load('@smithy/core/protocols') as typeof SmithyProtocols);
  const region = settings.region ?? (await new commands.S3Client({}).config.region().catch(() => DEFAULT_REGION));
  const sdkWith = (forcePathStyle: boolean): Sdk => {
    const optional = {
      ...(endpoint && { endpoint }),
      ...(profile && { profile }),
      ...(credentials && { credentials }),
    };
    const options = { ...settings, ...optional, region, requestHandler, forcePathStyle, followRegionRedirects: true };
    const client = new commands.S3Client(options);
    client.middlewareStack.add(
      (next, { commandName = '' }) =>
        async (request) => {
          if (!/^(Get|Head|List|Abort)/.test(commandName)) await fence?.();
          return await next(request);
        },
      // This place is within the SDK's own loop of retries.
      { step: 'finalizeRequest', priority: 'low' },
    );
    return { client, commands, Upload };
  };
  if (addressingStyle !== 'auto' || endpoint === undefined) return sdkWith(addressingStyle === 'path');
  // A self-hosted server seldom has a DNS name for each bucket, so the AWS CLI too begins with the bucket in the path.
  return { ...sdkWith(/* forcePathStyle */ true), virtualHosted: sdkWith(false) };
}

function toStorageError(action: string, cause: unknown): Error {
  const { name, message, code = '', $metadata } = cause as NodeJS.ErrnoException & Partial<ClientS3.S3ServiceException>;
  const status = $metadata?.httpStatusCode ?? 0;
  const text = (message === '' ? code : message).replace(/\.$/, '');
  const reason = status >= 300 ? `${text} (${name}, HTTP ${status})` : text;
  if (DISK_ERRORS.includes(code)) return new StorageLocalDiskError(action, reason, { cause });
  // A status below 300 means that no response arrived (0), or that a successful one failed midway.
  const isTransient = status < 300 || status >= 500 || status === 408 || status === 429 || name === 'RequestTimeout';
  return isTransient && name !== 'CredentialsProviderError'
    ? new StorageUnavailableError(action, reason, { cause })
    : new StorageRefusedError(action, reason, { cause });
}
