// Guards the routes of an HTTP server with a rate limit, a check of the host, bearer tokens and CORS.
// The names in this file call such a server a "page", as in the metrics page or the dashboard.
import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import {
  BASE_HEADERS,
  type ConnectionLimits,
  createHttpServer,
  type HttpServer,
  listen,
  type RequestHandler,
} from '@circlet/common/http';
import { isFromOwnUser, isLoopback } from '@circlet/common/internal';
import { isInstance } from '@circlet/common/internal/realms';
import type { PageAccess } from './access.ts';
import { PageOptionsError } from '../errors.ts';
import { bearerCheck } from './bearer-token.ts';
import { actionBody, actionRefusal, type PageAction, type Refusal } from './actions.ts';
import { type AllowedOrigins, answerPreflight, originRefusal, addCorsHeaders } from './origins.ts';

export interface PageLimits extends ConnectionLimits {
  /** The sustained rate of all clients together. */
  readonly requestsPerSecond: number;
  /** The number of requests that may arrive at once after a pause. */
  readonly burst: number;
}

/** A few clients that scrape every second stay far below these limits. */
const DEFAULT_PAGE_LIMITS: PageLimits = {
  headerBytes: 8 * 1024,
  headerMs: 5_000,
  requestMs: 10_000,
  idleMs: 5_000,
  connections: 64,
  requestsPerSecond: 20,
  burst: 40,
};

/** Answers a request that has passed all checks: rate, host, token, method and size. */
export type PageHandler = RequestHandler;

/** A route that needs no token, because it reveals nothing about the run. Static files are an example. */
export interface OpenRoute {
  readonly open: PageHandler;
}

/**
 * The handlers of a path by method, for requests that have passed the checks of rate, host, token and origin. `post`
 * limits and reads the body itself, and calls `writeContinue` if the request has an Expect header.
 */
export interface ResourceRoute {
  readonly get?: PageHandler;
  readonly post?: PageHandler;
  readonly delete?: PageHandler;
  /** Whether `post` and `delete` change what the server stores. */
  readonly isWritable?: boolean;
}

/**
 * The handler of each path, such as `/metrics`, where `{id}` matches an integer. A `PageAction` takes a JSON POST, as
 * from a dashboard button, and a `ResourceRoute` names its methods. The other routes take GET and HEAD without a body.
 */
export type PageRoutes = Readonly<Record<string, PageHandler | OpenRoute | ResourceRoute | PageAction>>;

export interface PageOptions extends PageAccess {
  /**
   * Keeps a server without `token` from the other users of this host. A client must then run as this process's user, or
   * send this token, which is in `file`. The routes that Prometheus reads stay open to them.
   */
  readonly owner?: { readonly token: string; readonly file: string } | undefined;
  readonly limits?: Partial<PageLimits>;
  readonly origins?: AllowedOrigins | undefined;
  /** A second bearer token, which is refused by the routes that change what the server stores. */
  readonly readToken?: string | undefined;
  /** The HTML that a browser gets at `/`. It needs no token, and asks for one itself. */
  readonly homePage?: string | undefined;
  /** Called for each rejected request or connection. */
  readonly onRefused: () => void;
  /** Sends refusals, and the answer to an unknown path, in another form than plain text. */
  readonly sendRefusal?: (response: ServerResponse, refusal: Refusal, headers: Record<string, string>) => void;
}

export type Page = HttpServer;

/** Starts a guarded server. @throws PageOptionsError, or the system's error if it cannot listen on the address */
export async function servePage(routes: PageRoutes, options: PageOptions): Promise<Page> {
  const { port, host, token, tls, onRefused } = options;
  const limits = { ...DEFAULT_PAGE_LIMITS, ...options.limits };
  if (token === null && !isLoopback(host)) {
    throw new PageOptionsError(`expected a token for a page on ${host}, which other hosts reach, got none`);
  }
  const accepted = token ?? options.owner?.token;
  const guard: Guard = {
    routes,
    options,
    origins: options.origins ?? { readers: [], writers: [] },
    hasToken: accepted === undefined ? () => false : bearerCheck(accepted),
    hasReadToken: options.readToken === undefined ? () => false : bearerCheck(options.readToken),
    passesRateLimit: rateLimiter(limits),
  };
  let server: Server;
  try {
    server = createHttpServer((request, response) => handleRequest(guard, request, response), {
      tls,
      limits,
      onRefused,
    });
  } catch (cause) {
    throw new PageOptionsError(`cannot use this certificate with this key: ${(cause as Error).message}`, { cause });
  }
  // Node would answer an unknown Expect header itself, and the request would not be counted as rejected.
  server.on('checkExpectation', (_request, response) => refuse(guard, response, 417, 'expected no Expect header'));
  return listen(server, host, port);
}

/** A server's routes and checks. The token checks take a request's Authorization header. */
interface Guard {
  readonly routes: PageRoutes;
  readonly options: PageOptions;
  readonly origins: AllowedOrigins;
  readonly hasToken: (authorization: string | undefined) => boolean;
  readonly hasReadToken: (authorization: string | undefined) => boolean;
  readonly passesRateLimit: () => boolean;
}

function handleRequest(guard: Guard, request: IncomingMessage, response: ServerResponse): void {
  const { routes, options, origins } = guard;
  const { method, url = '', headers } = request;
  addCorsHeaders(origins, request, response);

  if (!guard.passesRateLimit()) return refuse(guard, response, 429, 'too many requests', { 'retry-after': '1' });

  // Actions have a token of their own. CORS preflights, the home page and open routes need none.
  const path = (url.split('?')[0] ?? '').replace(/\/\d+(?=\/|$)/, '/{id}');
  const route = Object.hasOwn(routes, path) ? routes[path] : undefined;
  if (typeof route === 'object' && 'act' in route) return handleAction(guard, route, request, response);
  if (method === 'OPTIONS' && headers.origin !== undefined && options.origins !== undefined) {
    // The request that follows a preflight is checked again, with its method.
    const refusal = originRefusal(origins, request, /* isWrite */ false);
    return refusal === null ? answerPreflight(response) : refuse(guard, response, refusal.status, refusal.text);
  }
  // Some HTTP libraries accept text/html too, but only browsers ask for XHTML.
  if (
    options.homePage !== undefined &&
    method === 'GET' &&
    path === '/' &&
    headers.accept?.includes('xhtml') === true
  ) {
    return void response.writeHead(200, HOME_HEADERS).end(options.homePage);
  }
  if (typeof route === 'object' && 'open' in route) return handleGet(guard, route.open, request, response);

  if (!guard.hasToken(headers.authorization) && !guard.hasReadToken(headers.authorization)) {
    // This prevents DNS rebinding: a website can point its name at this host, but cannot choose the Host header.
    const namesLoopback = isLoopback(hostOf(headers.host));
    const isPrivate = options.owner !== undefined && !PROMETHEUS_PATHS.test(path);
    if (options.token !== null || (isPrivate && !(namesLoopback && isFromOwnUser(request.socket)))) {
      return askForToken(guard, response);
    }
    if (!namesLoopback) return refuse(guard, response, 421, 'expected a Host header that names this host');
  }
  if (route === undefined) handleUnknownPath(guard, request, response);
  else if (typeof route === 'function') handleGet(guard, route, request, response);
  else handleResource(guard, route, request, response);
}

/** Prometheus usually runs as a user of its own, and these routes show no images, names or weights. */
const PROMETHEUS_PATHS = /^\/(metrics|sd)(\/|$)/;

/** The header `token-file` lets a web page say where the token is. */
function askForToken(guard: Guard, response: ServerResponse): void {
  const { file = '' } = guard.options.owner ?? {};
  const where = file === '' ? '' : `, which its owner finds in ${file}`;
  const headers = { 'www-authenticate': 'Bearer', 'token-file': encodeURIComponent(file) };
  refuse(guard, response, 401, `expected the bearer token of this page${where}`, headers);
}

function handleGet(guard: Guard, handler: PageHandler, request: IncomingMessage, response: ServerResponse): void {
  const { method, headers } = request;
  if (method !== 'GET' && method !== 'HEAD')
    return refuse(guard, response, 405, 'expected GET', { allow: 'GET, HEAD' });
  if (hasBody(headers)) return refuse(guard, response, 413, 'expected no body');
  handler(request, response);
}

function handleUnknownPath(guard: Guard, request: IncomingMessage, response: ServerResponse): void {
  const { sendRefusal } = guard.options;
  const text = `see ${Object.keys(guard.routes).join(', ')}`;
  if (sendRefusal !== undefined) return sendRefusal(response, { status: 404, text }, {});
  // The 404 is served like a GET route, so another method or a request with a body is refused first.
  handleGet(guard, () => response.writeHead(404, BASE_HEADERS).end(`${text}\n`), request, response);
}

function handleResource(guard: Guard, route: ResourceRoute, request: IncomingMessage, response: ServerResponse): void {
  const methods = (['get', 'post', 'delete'] as const).filter((name) => route[name] !== undefined);
  const method = methods.find((name) => name === request.method?.replace('HEAD', 'GET').toLowerCase());
  const allow = methods.join(', ').toUpperCase();
  if (method === undefined) return refuse(guard, response, 405, `expected ${allow}`, { allow });
  const isWrite = route.isWritable === true && method !== 'get';
  const refusal = originRefusal(guard.origins, request, isWrite);
  if (refusal !== null) return refuse(guard, response, refusal.status, refusal.text);
  if (isWrite && guard.hasReadToken(request.headers.authorization)) {
    return refuse(guard, response, 403, 'this token can only read; send the token of --token-file to change the index');
  }
  if (method !== 'post' && hasBody(request.headers)) return refuse(guard, response, 413, 'expected no body');
  route[method]?.(request, response);
}

function handleAction(guard: Guard, action: PageAction, request: IncomingMessage, response: ServerResponse): void {
  const refusal = actionRefusal(request, action);
  if (refusal !== null) return refuse(guard, response, refusal.status, refusal.text, REFUSAL_HEADERS[refusal.status]);
  if (request.headers.expect !== undefined) response.writeContinue();
  actionBody(request)
    .then((body) => action.act(body))
    .then(
      ({ status, text }) =>
        response.writeHead(status, { ...BASE_HEADERS, 'content-type': 'text/plain; charset=utf-8' }).end(`${text}\n`),
      (error: unknown) => {
        const isClientError = isInstance(error, SyntaxError);
        response
          .writeHead(isClientError ? 400 : 500, BASE_HEADERS)
          .end(isClientError ? 'expected a JSON object\n' : 'this action is unavailable at the moment\n');
      },
    );
}

/** Rejects a request, and counts it. */
function refuse(
  guard: Guard,
  response: ServerResponse,
  status: number,
  text: string,
  headers: Record<string, string> = {},
): void {
  const { onRefused, sendRefusal } = guard.options;
  // The server's own page learns from a 401 that it must ask for the token, which is no sign of an intruder.
  const { authorization, 'sec-fetch-site': site } = response.req.headers;
  if (status !== 401 || authorization !== undefined || site !== 'same-origin') onRefused();
  if (sendRefusal !== undefined) return sendRefusal(response, { status, text }, headers);
  // The connection is closed, so that any further requests on it are not read.
  response.writeHead(status, { ...BASE_HEADERS, 'content-type': 'text/plain', connection: 'close', ...headers });
  response.end(`${text}\n`);
}

/** No other site may frame the page, where it could steer the user's clicks. */
const HOME_HEADERS = {
  ...BASE_HEADERS,
  'content-type': 'text/html; charset=utf-8',
  'content-security-policy': "frame-ancestors 'none'",
  'cross-origin-opener-policy': 'same-origin',
} as const;

const REFUSAL_HEADERS: Readonly<Record<number, Record<string, string>>> = {
  401: { 'www-authenticate': 'Bearer' },
  405: { allow: 'POST' },
};

function hasBody(headers: IncomingMessage['headers']): boolean {
  return headers['transfer-encoding'] !== undefined || Number(headers['content-length'] ?? 0) !== 0;
}

/** Returns a Host header without its port. */
function hostOf(header = ''): string {
  return header.replace(/:\d+$/, '');
}

/** Returns a token bucket of size `burst` that refills at `requestsPerSecond`. A call says if a request may pass. */
function rateLimiter({ requestsPerSecond, burst }: PageLimits): () => boolean {
  let tokens = burst;
  let refilledAtMs = performance.now();
  return () => {
    const now = performance.now();
    tokens = Math.min(burst, tokens + ((now - refilledAtMs) / 1000) * requestsPerSecond);
    refilledAtMs = now;
    if (tokens < 1) return false;
    tokens--;
    return true;
  };
}
