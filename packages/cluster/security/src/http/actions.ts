import type { IncomingMessage } from 'node:http';
import { bearerCheck } from './bearer-token.ts';

/** A route that changes state. It takes a same-origin POST with a JSON body, and requires its own token. */
export interface PageAction {
  readonly token: string;
  /** Returns the HTTP status and a message for the user. An exception gives status 500. */
  readonly act: (body: object) => { readonly status: number; readonly text: string };
}

/** The HTTP status and message of a rejected request. */
export interface Refusal {
  readonly status: number;
  readonly text: string;
}

/** The maximum size of an action's request body. */
const MAX_ACTION_BYTES = 1024;

/**
 * Returns why a request to an action is rejected, or null. The checks prevent cross-site request forgery: another
 * origin's page can send a simple POST, but it cannot set the Authorization header or the JSON content type without a
 * preflight, nor fake its origin.
 */
export function actionRefusal({ method, headers }: IncomingMessage, { token }: PageAction): Refusal | null {
  if (method !== 'POST') return { status: 405, text: 'expected POST' };
  if (headers.origin === undefined) return OTHER_ORIGIN;
  const crossOrigin = crossOriginRefusal(headers);
  if (crossOrigin !== null) return crossOrigin;
  if (!bearerCheck(token)(headers.authorization)) return { status: 401, text: 'expected the token of this run' };
  if (headers['content-type'] !== 'application/json') return { status: 415, text: 'expected application/json' };
  if (!(Number(headers['content-length']) <= MAX_ACTION_BYTES)) {
    return { status: 413, text: `expected a body of at most ${MAX_ACTION_BYTES} bytes` };
  }
  return null;
}

/** Reads a request's JSON body. @throws SyntaxError if it is not a JSON object, or the connection's error */
export async function actionBody(request: IncomingMessage): Promise<object> {
  const parts: Buffer[] = [];
  for await (const part of request) parts.push(part as Buffer);
  const text = Buffer.concat(parts).toString('utf8');
  const body: unknown = text === '' ? {} : JSON.parse(text);
  if (typeof body === 'object' && body !== null) return body;
  throw new SyntaxError('expected an object');
}

const OTHER_ORIGIN: Refusal = {
  status: 403,
  text: 'expected a request from the page itself, got one of another origin',
};

/** Rejects cross-origin requests from browsers. Programs such as curl send neither of these headers, and pass. */
export function crossOriginRefusal(headers: IncomingMessage['headers']): Refusal | null {
  const { origin, host, 'sec-fetch-site': site } = headers;
  if (origin !== undefined && (!URL.canParse(origin) || new URL(origin).host !== host)) return OTHER_ORIGIN;
  if (site === undefined || site === 'same-origin') return null;
  return { status: 403, text: 'expected a request from the page itself, got one of another site' };
}
