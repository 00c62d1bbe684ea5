import type { IncomingMessage, ServerResponse } from 'node:http';
import { readable } from '@circlet/common';
import { PageOptionsError } from '../errors.ts';
import { crossOriginRefusal, type Refusal } from './actions.ts';

/** The other origins whose web pages may call a server (CORS). */
export interface AllowedOrigins {
  /** These may call the routes that change nothing. `*` stands for any origin. */
  readonly readers: readonly string[];
  /** These may call every route. */
  readonly writers: readonly string[];
}

interface OriginFlags {
  readonly allowOrigin?: readonly string[] | undefined;
  readonly allowWriteOrigin?: readonly string[] | undefined;
}

/** Validates `--allow-origin` and `--allow-write-origin`, each a list that may have commas. @throws PageOptionsError */
export function allowedOrigins(flags: OriginFlags, token: string | null): AllowedOrigins {
  const listed = (values: readonly string[] = []): string[] => values.flatMap((value) => value.split(','));
  const readers = listed(flags.allowOrigin).map((text) => (text === '*' ? text : originOf('--allow-origin', text)));
  const writers = listed(flags.allowWriteOrigin).map((text) => originOf('--allow-write-origin', text));
  if (token === null && (readers.includes('*') || writers.length > 0)) {
    const risk =
      writers.length > 0 ? '--allow-write-origin lets another site change' : '--allow-origin=* lets any site read';
    throw new PageOptionsError(`${risk} this server's data, so it needs a token; give --token-file=FILE`);
  }
  return { readers, writers };
}

/** Returns an origin as browsers spell it, without a default port or a final slash. */
function originOf(flag: string, text: string): string {
  const url = URL.canParse(text) ? new URL(text) : null;
  // Apps and extensions have schemes such as capacitor:, for which `url.origin` is "null".
  const origin = `${url?.protocol}//${url?.host}`;
  if (url !== null && url.host !== '' && !text.includes('*') && [origin, `${origin}/`].includes(url.href))
    return origin;
  throw new PageOptionsError(
    `${flag}: expected a scheme and a host without a path or wildcard, such as https://shop.example or http://localhost:5173, got '${readable(text, 80)}'`,
  );
}

function isAllowed({ readers, writers }: AllowedOrigins, origin: string | undefined, isWrite: boolean): boolean {
  if (origin === undefined) return false;
  return writers.includes(origin) || (!isWrite && (readers.includes(origin) || readers.includes('*')));
}

/** Lets an allowed origin's page read the response, even if that is an error. */
export function addCorsHeaders(origins: AllowedOrigins, { headers }: IncomingMessage, response: ServerResponse): void {
  if (!isAllowed(origins, headers.origin, false)) return;
  response.setHeader('access-control-allow-origin', headers.origin as string);
  response.setHeader('access-control-expose-headers', 'retry-after');
}

/** Returns why a browser's request is rejected, or null. The server checks this itself, as forms send no preflight. */
export function originRefusal(origins: AllowedOrigins, request: IncomingMessage, isWrite: boolean): Refusal | null {
  const { method, headers } = request;
  // A browser says `none` for an address that the user has typed.
  const isTyped = method === 'GET' && headers['sec-fetch-site'] === 'none';
  if (isTyped || isAllowed(origins, headers.origin, isWrite) || crossOriginRefusal(headers) === null) return null;
  const flag = isWrite ? '--allow-write-origin' : '--allow-origin';
  return { status: 403, text: `expected a request from this server's own page, or from an origin that ${flag} names` };
}

/** Answers a preflight, by which a browser asks whether a page may send a request. */
export function answerPreflight(response: ServerResponse): void {
  response.writeHead(204, {
    'access-control-allow-methods': 'GET, POST, DELETE',
    'access-control-allow-headers': response.req.headers['access-control-request-headers'] ?? '',
    // Chromium asks for this when a public site calls a private address.
    'access-control-allow-private-network': 'true',
    'access-control-max-age': '600',
    vary: 'origin',
  });
  response.end();
}
