import { readFileSync } from 'node:fs';
import { isLoopback } from '@circlet/common/internal';
import { MIN_BEARER_LENGTH } from './bearer-token.ts';
import { PageOptionsError } from '../errors.ts';
import { readPrivateFile } from '../private-file.ts';

/** The address and credentials of an HTTP server, which this package calls a page. */
export interface PageAccess {
  readonly host: string;
  /** Port 0 stands for any free port. */
  readonly port: number;
  /** The bearer token that clients must send. With null, only clients on this host are served. */
  readonly token: string | null;
  /** The certificate and key in PEM, or null for plain HTTP. */
  readonly tls: { readonly cert: string; readonly key: string } | null;
}

/** The values of --metrics-host and its related flags. Other servers pass their own flags under these names. */
export interface PageFlags {
  readonly metricsHost: string;
  readonly metricsTokenFile?: string | undefined;
  readonly metricsCert?: string | undefined;
  readonly metricsKey?: string | undefined;
}

/** How messages name a server's flags and its users. */
interface PageWording {
  /** The prefix of the flags `host`, `token-file`, `cert` and `key`. */
  readonly prefix: string;
  readonly readers: string;
}

const METRICS_WORDING: PageWording = { prefix: '--metrics-', readers: 'readers of /metrics' };

/** Validates a server's flags, and reads the files that they name. @throws PageOptionsError */
export function pageAccess(
  flags: PageFlags,
  port: number,
  { prefix, readers }: PageWording = METRICS_WORDING,
): PageAccess {
  const { metricsHost: host, metricsTokenFile, metricsCert, metricsKey } = flags;
  const token = metricsTokenFile === undefined ? null : bearerToken(`${prefix}token-file`, metricsTokenFile);
  if (token === null && !isLoopback(host)) {
    throw new PageOptionsError(
      `${prefix}host: other hosts reach ${host}, so ${readers} need a token; give ${prefix}token-file=FILE, or leave the flag out`,
    );
  }
  if ((metricsCert === undefined) !== (metricsKey === undefined)) {
    throw new PageOptionsError(`${prefix}cert and ${prefix}key: expected both or none, got one of them`);
  }
  const tls =
    metricsCert === undefined || metricsKey === undefined
      ? null
      : { cert: readFlagFile(`${prefix}cert`, metricsCert), key: readFlagFile(`${prefix}key`, metricsKey) };
  return { host, port, token, tls };
}

/** Returns a warning if the token would cross the network unencrypted, and otherwise null. */
export function pageWarning({ host, tls }: PageAccess): string | null {
  if (isLoopback(host) || tls !== null) return null;
  return `/metrics on ${host} without TLS: its token travels in the clear; give --metrics-cert and --metrics-key`;
}

/** Reads `--read-token-file`. The server must also have a different token for writes. @throws PageOptionsError */
export function readOnlyToken(path: string, { token }: PageAccess): string {
  const readToken = bearerToken('--read-token-file', path);
  if (token !== null && token !== readToken) return readToken;
  throw new PageOptionsError(
    '--read-token-file: changes need a token of their own; give another one in --token-file=FILE',
  );
}

function bearerToken(flag: string, path: string): string {
  let file;
  try {
    file = readPrivateFile(path);
  } catch (cause) {
    throw unreadable(flag, path, cause);
  }
  if (file.isOpenToOthers) {
    throw new PageOptionsError(`${flag}: others can read ${path}; restrict it with: chmod 600 ${path}`);
  }
  if (file.text.length < MIN_BEARER_LENGTH || /\s/.test(file.text)) {
    throw new PageOptionsError(
      `${flag}: expected one word of at least ${MIN_BEARER_LENGTH} characters in ${path}, got ${file.text.length} characters; make one: openssl rand -hex 32`,
    );
  }
  return file.text;
}

function readFlagFile(flag: string, path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch (cause) {
    throw unreadable(flag, path, cause);
  }
}

function unreadable(flag: string, path: string, cause: unknown): PageOptionsError {
  return new PageOptionsError(`${flag}: cannot read ${path}: ${(cause as Error).message}`, { cause });
}
