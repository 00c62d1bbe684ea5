import { createWriteStream } from 'node:fs';
import { rm, stat } from 'node:fs/promises';
import { pipeline } from 'node:stream/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { CIRCLET_VERSION } from '@circlet/common';
import { ageOfMs, proxySettingsFor } from '@circlet/common/internal';
import type { Dispatcher } from 'undici';
import { RequestFailure } from './errors.ts';
import { isCommitHash } from './name.ts';
import type { HubSettings } from './settings.ts';

const MAX_REDIRECTS = 10;
const RETRY_DELAYS_MS = [250, 1_000, 3_000];
/** A rate limit is waited out this many times. These delays apply when the server names none. */
const RATE_LIMIT_DELAYS_SECONDS = [2, 5, 15, 40, 120, 120];
/** The Hub counts requests in windows of five minutes. A server that asks for much more is not waited for. */
const MAX_WAIT_SECONDS = 900;

/** The Hub reports these properties of a file. */
export interface FileMetadata {
  readonly commit: string;
  /** The SHA-256 of a file in Git LFS, and the Git blob id of any other file. */
  readonly etag: string;
  readonly size: number | null;
}

/** The hub has no such file. `commit` is set when the hub confirms that the model and the revision exist. */
export interface MissingFile {
  readonly etag: null;
  readonly commit: string | null;
}

type Response = Dispatcher.ResponseData;

const header = ({ headers }: Response, name: string): string | undefined => [headers[name]].flat()[0];

/** @throws RequestFailure */
export function requestMetadata(settings: HubSettings, url: string): Promise<FileMetadata | MissingFile> {
  // The hub describes a large file in its redirect, and the storage behind the redirect knows nothing of commits.
  const isFinal = (response: Response): boolean => header(response, 'x-linked-etag') !== undefined;
  return send(settings, url, { method: 'HEAD', timeoutMs: settings.metadataTimeoutMs, isFinal }, (response) => {
    const commitHeader = header(response, 'x-repo-commit') ?? '';
    const commit = isCommitHash(commitHeader) ? commitHeader : null;
    // A 404 with another code means that the repository or the revision is missing, not just this file.
    const isEntryNotFound = (header(response, 'x-error-code') ?? 'EntryNotFound') === 'EntryNotFound';
    if (response.statusCode === 404 && isEntryNotFound) return { etag: null, commit };
    if (response.statusCode >= 400) throw failureOf(response);
    const etag = (header(response, 'x-linked-etag') ?? header(response, 'etag') ?? '').replace(/^W\/|"/g, '');
    if (commit === null || !/^([0-9a-f]{40}|[0-9a-f]{64})$/.test(etag)) {
      throw new RequestFailure('the response names no commit or no checksum; check HF_ENDPOINT and your proxy');
    }
    const length = response.statusCode === 200 ? header(response, 'content-length') : undefined;
    const size = Number(header(response, 'x-linked-size') ?? length);
    return { commit, etag, size: Number.isSafeInteger(size) ? size : null };
  });
}

/** Appends the rest of a file to `path`, which may hold its beginning. @throws RequestFailure, and errors of the file system */
export async function downloadRest(
  settings: HubSettings,
  url: string,
  { path, size }: { readonly path: string; readonly size: number | null },
  onProgress: (numBytes: number) => void,
): Promise<void> {
  const offset = (await stat(path).catch(() => null))?.size ?? 0;
  const isComplete = offset > 0 && size !== null && offset >= size;
  if (isComplete) return;
  const headers = offset === 0 ? {} : { range: `bytes=${offset}-` };
  await send(settings, url, { method: 'GET', timeoutMs: settings.downloadTimeoutMs, headers }, async (response) => {
    // 416 is Range Not Satisfiable, and 206 is Partial Content.
    if (response.statusCode === 416) {
      await rm(path, { force: true });
      throw new RequestFailure('the server cannot resume the download');
    }
    if (response.statusCode !== 200 && response.statusCode !== 206) throw failureOf(response);
    // A server that ignores the range sends the whole file.
    let numBytes = response.statusCode === 206 ? offset : 0;
    const file = createWriteStream(path, { flags: numBytes === 0 ? 'w' : 'a', flush: true });
    let interruption: unknown = null;
    // An interruption closes the file normally, so that every byte that has arrived is kept for the next attempt.
    await pipeline(async function* () {
      try {
        for await (const chunk of response.body as AsyncIterable<Buffer>) {
          yield chunk;
          numBytes += chunk.length;
          // An oversized file is cut off here, and then fails the caller's checksum.
          if (numBytes > (size ?? Infinity)) return;
          onProgress(numBytes);
        }
      } catch (error) {
        interruption = error;
      }
    }, file);
    if (interruption !== null) throw networkFailure(interruption);
    if (numBytes < (size ?? 0)) throw new RequestFailure(`the download ended after ${numBytes} of ${size} bytes`);
  });
}

/**
 * Repeats `attempt` after transient failures and rate limits. Their counts begin anew whenever `progress` has reached a new high.
 *
 * @param onRateLimit Is called before each wait for a rate limit.
 */
export async function withRetries<T>(
  attempt: () => Promise<T>,
  onRateLimit: (seconds: number) => void,
  progress: () => number = () => 0,
): Promise<T> {
  let numFailures = 0;
  let numRateLimits = 0;
  let maxProgress = 0;
  for (;;) {
    try {
      return await attempt();
    } catch (error) {
      if (!(error instanceof RequestFailure) || !error.isTransient) throw error;
      if (progress() > maxProgress) {
        maxProgress = progress();
        numFailures = 0;
        numRateLimits = 0;
      }
      if (error.status === 429 || error.retryAfterSeconds !== null) {
        const defaultSeconds = RATE_LIMIT_DELAYS_SECONDS[numRateLimits++];
        if (defaultSeconds === undefined) throw error;
        // One second is added, because the server rounds down.
        const seconds = error.retryAfterSeconds === null ? defaultSeconds : error.retryAfterSeconds + 1;
        if (seconds > MAX_WAIT_SECONDS) throw error;
        onRateLimit(seconds);
        await sleep(1000 * seconds);
      } else {
        const delayMs = RETRY_DELAYS_MS[numFailures++];
        if (delayMs === undefined) throw error;
        await sleep(delayMs);
      }
    }
  }
}

interface RequestOptions {
  readonly method: 'HEAD' | 'GET';
  readonly timeoutMs: number;
  readonly headers?: Readonly<Record<string, string>>;
  /** Tells whether a redirect already holds the answer. */
  readonly isFinal?: (response: Response) => boolean;
}

/** Follows redirects and passes the last response to `handleResponse`. Only the hub's own origin gets the token. */
async function send<T>(
  { endpoint, token, proxies }: HubSettings,
  firstUrl: string,
  { method, timeoutMs, headers, isFinal }: RequestOptions,
  handleResponse: (response: Response) => T | Promise<T>,
): Promise<T> {
  // Node's own fetch ignores the proxy variables. The import is late because most commands never download.
  const { EnvHttpProxyAgent, request } = (await import('undici')).default;
  let dispatcher: Dispatcher | undefined;
  const followRedirects = async (): Promise<Response> => {
    dispatcher = new EnvHttpProxyAgent({
      ...proxySettingsFor(new URL(firstUrl).hostname, proxies),
      allowH2: false, // Its window of 256 KiB would limit the speed of a distant server.
      connectTimeout: timeoutMs,
      headersTimeout: timeoutMs,
      bodyTimeout: timeoutMs,
    });
    let url = new URL(firstUrl);
    for (let numRedirects = 0; numRedirects <= MAX_REDIRECTS; numRedirects += 1) {
      const isHub = url.origin === new URL(endpoint).origin;
      const response = await request(url, {
        method,
        dispatcher,
        headers: {
          'user-agent': `circlet/${CIRCLET_VERSION}`,
          'accept-encoding': 'identity',
          ...headers,
          ...(isHub && token !== null && { authorization: `Bearer ${token}` }),
        },
      });
      // A body that nobody reads ends with an error when the connection is closed.
      response.body.on('error', () => undefined);
      const location = Math.floor(response.statusCode / 100) === 3 ? header(response, 'location') : undefined;
      if (location === undefined || isFinal?.(response) === true) return response;
      await response.body.dump();
      url = new URL(location, url);
    }
    throw new Error(`more than ${MAX_REDIRECTS} redirects`);
  };
  try {
    return await handleResponse(
      await followRedirects().catch((error: unknown) => Promise.reject(networkFailure(error))),
    );
  } finally {
    await dispatcher?.destroy();
  }
}

function failureOf(response: Response): RequestFailure {
  const reason = header(response, 'x-error-message') ?? header(response, 'x-error-code');
  const status = response.statusCode;
  const retryAfterSeconds = retryAfterOf(response);
  const wait = retryAfterSeconds === null ? '' : `, retry after ${retryAfterSeconds} s`;
  const message = `HTTP ${status}${reason === undefined ? '' : `: ${reason}`}${wait}`;
  return new RequestFailure(message, status, { retryAfterSeconds });
}

/** Reads the Hub's `RateLimit: "resolvers";r=0;t=55`, or else `Retry-After`, which holds seconds or a date. */
function retryAfterOf(response: Response): number | null {
  // Every response lists its quotas, and only one with no requests remaining (`r=0`) explains a refusal.
  const quotas = [response.headers['ratelimit'] ?? []].flat().join();
  const resets = Array.from(quotas.matchAll(/;\s*r\s*=\s*0\s*;\s*t\s*=\s*(\d+)/g), ([, seconds]) => Number(seconds));
  if (response.statusCode === 429 && resets.length > 0) return Math.max(...resets);
  const text = header(response, 'retry-after')?.trim() ?? '';
  const seconds = /^[\d.]+$/.test(text) ? Number(text) : -ageOfMs(Date.parse(text)) / 1000;
  return Number.isNaN(seconds) ? null : Math.max(0, Math.ceil(seconds));
}

function networkFailure(cause: unknown): RequestFailure {
  const { message, code } = cause as NodeJS.ErrnoException;
  return new RequestFailure(message || String(code), null, { cause });
}
