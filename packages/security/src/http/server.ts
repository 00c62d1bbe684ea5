import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import type { AddressInfo, Socket } from 'node:net';
import { isLoopback } from '../mode.ts';
import type { PageAccess } from './access.ts';
import { PageOptionsError } from '../errors.ts';
import { bearerCheck } from './bearer-token.ts';
import { actionBody, actionRefusal, type PageAction, type Refusal } from './actions.ts';
import { type AllowedOrigins, answerPreflight, originRefusal, shareResponse } from './origins.ts';

/** The resource limits of an HTTP server, which the names in this file call a "page". */
export interface PageLimits {
  /** The maximum size of a request's headers. */
  readonly headerBytes: number;
  /** The time from connecting to the end of the headers. A TLS handshake may take as long again. */
  readonly headerMs: number;
  /** The time from connecting to the end of the request, and the time for the client to read the response. */
  readonly requestMs: number;
  /** The time between two requests on one connection. */
  readonly idleMs: number;
  readonly connections: number;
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
export type PageHandler = (request: IncomingMessage, response: ServerResponse) => void;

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

/** The handler of each path, such as `/metrics`, where `{id}` matches an integer. A `PageAction` takes a JSON POST, as from a dashboard button. */
export type PageRoutes = Readonly<Record<string, PageHandler | OpenRoute | ResourceRoute | PageAction>>;

export interface PageOptions extends PageAccess {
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

/** A running HTTP server. */
export interface Page extends AsyncDisposable {
  /** The server's URL without a path, such as `http://127.0.0.1:9464`. */
  readonly origin: string;
}

/** Returns a handler that computes its text for each request. */
export function textPage(contentType: string, text: () => Promise<string>): PageHandler {
  return ({ method }, response) => {
    text().then(
      (body) => {
        response.writeHead(200, { ...HEADERS, 'content-type': contentType });
        response.end(method === 'HEAD' ? undefined : body);
      },
      // The error is not sent, because it may reveal this host's paths and addresses.
      () => response.writeHead(500, HEADERS).end('this page is unavailable at the moment\n'),
    );
  };
}

/**
 * Starts the HTTP server behind the metrics, the dashboard and the API. It checks the rate limit, host and token of
 * every request. Ordinary routes take only GET and HEAD without a body, actions take POST, and resources name their methods.
 *
 * @throws PageOptionsError, or the system's error if it cannot listen on the address
 */
export async function servePage(routes: PageRoutes, options: PageOptions): Promise<Page> {
  const { port, host, token, tls, onRefused, sendRefusal, homePage, origins = { readers: [], writers: [] } } = options;
  const limits = { ...DEFAULT_PAGE_LIMITS, ...options.limits };
  if (token === null && !isLoopback(host)) {
    throw new PageOptionsError(`expected a token for a page on ${host}, which other hosts reach, got none`);
  }
  const hasToken = token === null ? null : bearerCheck(token);
  const hasReadToken = options.readToken === undefined ? () => false : bearerCheck(options.readToken);
  const passesRateLimit = rateLimiter(limits);
  const refuse = (
    response: ServerResponse,
    status: number,
    text: string,
    headers: Record<string, string> = {},
  ): void => {
    onRefused();
    if (sendRefusal !== undefined) return sendRefusal(response, { status, text }, headers);
    // The connection is closed, so that any further requests on it are not read.
    response.writeHead(status, { ...HEADERS, 'content-type': 'text/plain', connection: 'close', ...headers });
    response.end(`${text}\n`);
  };
  /**
   * Checks the rate limit and the Host header first. Actions, which have their own token, CORS preflights and the home
   * page are answered next. All other requests need the bearer token, if there is one, unless their route is open.
   */
  const handleRequest = (request: IncomingMessage, response: ServerResponse): void => {
    const { method = '', url = '', headers } = request;
    // This sets the CORS headers if the origin is allowed.
    shareResponse(origins, request, response);
    if (!passesRateLimit()) return refuse(response, 429, 'too many requests', { 'retry-after': '1' });
    if (hasToken === null && !isLoopback(hostOf(headers.host))) {
      // This prevents DNS rebinding: a website can point its name at this host, but cannot choose the Host header.
      return refuse(response, 421, 'expected a Host header that names this host');
    }
    const path = (url.split('?')[0] ?? '').replace(/\/\d+(?=\/|$)/, '/{id}');
    const route = Object.hasOwn(routes, path) ? routes[path] : undefined;
    if (typeof route === 'object' && 'act' in route) return handleAction(route, request, response);
    if (method === 'OPTIONS' && headers.origin !== undefined && options.origins !== undefined) {
      // A preflight carries no token. The request that follows is checked again, with its method.
      const refusal = originRefusal(origins, request, /* isWrite */ false);
      return refusal === null ? answerPreflight(response) : refuse(response, refusal.status, refusal.text);
    }
    // Some HTTP libraries accept text/html too, but only browsers ask for XHTML.
    if (homePage !== undefined && method === 'GET' && path === '/' && headers.accept?.includes('xhtml') === true) {
      return void response.writeHead(200, HOME_HEADERS).end(homePage);
    }
    const isOpen = typeof route === 'object' && 'open' in route;
    if (!isOpen && hasToken !== null && !hasToken(headers.authorization) && !hasReadToken(headers.authorization)) {
      return refuse(response, 401, 'expected the bearer token of this page', { 'www-authenticate': 'Bearer' });
    }
    // The only other kind of object is a `ResourceRoute`.
    if (typeof route === 'object' && !('open' in route)) return handleResource(route, request, response);
    if (route === undefined && sendRefusal !== undefined) {
      return sendRefusal(response, { status: 404, text: `see ${Object.keys(routes).join(', ')}` }, {});
    }
    if (method !== 'GET' && method !== 'HEAD') return refuse(response, 405, 'expected GET', { allow: 'GET, HEAD' });
    if (hasBody(headers)) return refuse(response, 413, 'expected no body');
    if (route === undefined) {
      response.writeHead(404, HEADERS).end(`see ${Object.keys(routes).join(', ')}\n`);
      return;
    }
    if (typeof route === 'object') route.open(request, response);
    else route(request, response);
  };
  const handleResource = (route: ResourceRoute, request: IncomingMessage, response: ServerResponse): void => {
    const methods = (['get', 'post', 'delete'] as const).filter((name) => route[name] !== undefined);
    const method = methods.find((name) => name === request.method?.replace('HEAD', 'GET').toLowerCase());
    const allow = methods.join(', ').toUpperCase();
    if (method === undefined) return refuse(response, 405, `expected ${allow}`, { allow });
    const isWrite = route.isWritable === true && method !== 'get';
    const refusal = originRefusal(origins, request, isWrite);
    if (refusal !== null) return refuse(response, refusal.status, refusal.text);
    if (isWrite && hasReadToken(request.headers.authorization)) {
      return refuse(response, 403, 'this token can only read; send the token of --token-file to change the index');
    }
    if (method !== 'post' && hasBody(request.headers)) return refuse(response, 413, 'expected no body');
    route[method]?.(request, response);
  };
  const handleAction = (action: PageAction, request: IncomingMessage, response: ServerResponse): void => {
    const refusal = actionRefusal(request, action);
    if (refusal !== null) return refuse(response, refusal.status, refusal.text, REFUSAL_HEADERS[refusal.status]);
    if (request.headers.expect !== undefined) response.writeContinue();
    actionBody(request)
      .then((body) => action.act(body))
      .then(
        ({ status, text }) =>
          response.writeHead(status, { ...HEADERS, 'content-type': 'text/plain; charset=utf-8' }).end(`${text}\n`),
        (error: unknown) => {
          const isClientError = error instanceof SyntaxError;
          response
            .writeHead(isClientError ? 400 : 500, HEADERS)
            .end(isClientError ? 'expected a JSON object\n' : 'this action is unavailable at the moment\n');
        },
      );
  };
  const server = newServer(tls, limits, handleRequest);
  server.on('clientError', (error: NodeJS.ErrnoException, socket: Socket) => {
    onRefused();
    const status = STATUS_OF[error.code ?? ''] ?? '400 Bad Request';
    if (socket.writable) socket.end(`HTTP/1.1 ${status}\r\nConnection: close\r\n\r\n`);
    else socket.destroy();
  });
  // Node would handle CONNECT and Expect requests itself, and they would not be counted as rejected.
  server.on('connect', (_request, socket) => {
    onRefused();
    socket.destroy();
  });
  // A client that waits for "100 Continue" is refused before it sends its body.
  server.on('checkContinue', handleRequest);
  server.on('checkExpectation', (_request, response) => refuse(response, 417, 'expected no Expect header'));
  // A connection beyond `maxConnections` is closed without being read.
  server.on('drop', onRefused);
  server.on('tlsClientError', onRefused);
  await new Promise<void>((resolve, reject) => {
    server.once('error', reject);
    server.listen(port, host, resolve);
  });
  const { address, port: boundPort, family } = server.address() as AddressInfo;
  const name = family === 'IPv6' ? `[${address}]` : address;
  return {
    origin: `http${tls === null ? '' : 's'}://${name}:${boundPort}`,
    async [Symbol.asyncDispose]() {
      const closed = new Promise<void>((resolve) => server.close(() => resolve()));
      server.closeAllConnections();
      await closed;
    },
  };
}

const HEADERS = { 'cache-control': 'no-store', 'x-content-type-options': 'nosniff' } as const;

/** No other site may frame the page, where it could steer the user's clicks. */
const HOME_HEADERS = {
  ...HEADERS,
  'content-type': 'text/html; charset=utf-8',
  'content-security-policy': "frame-ancestors 'none'",
  'cross-origin-opener-policy': 'same-origin',
} as const;

const REFUSAL_HEADERS: Readonly<Record<number, Record<string, string>>> = {
  401: { 'www-authenticate': 'Bearer' },
  405: { allow: 'POST' },
};

const STATUS_OF: Readonly<Record<string, string>> = {
  HPE_HEADER_OVERFLOW: '431 Request Header Fields Too Large',
  ERR_HTTP_REQUEST_TIMEOUT: '408 Request Timeout',
};

/** @throws PageOptionsError if the certificate and the key do not match */
function newServer(tls: PageOptions['tls'], limits: PageLimits, handler: PageHandler): Server {
  const options = {
    maxHeaderSize: limits.headerBytes,
    headersTimeout: limits.headerMs,
    requestTimeout: limits.requestMs,
    keepAliveTimeout: limits.idleMs,
    connectionsCheckingInterval: Math.min(1_000, limits.headerMs / 2),
    // The request handler rejects and counts a missing Host header.
    requireHostHeader: false,
  };
  let server: Server;
  try {
    server =
      tls === null
        ? createServer(options, handler)
        : createTlsServer({ ...options, ...tls, minVersion: 'TLSv1.2', handshakeTimeout: limits.headerMs }, handler);
  } catch (cause) {
    throw new PageOptionsError(`cannot use this certificate with this key: ${(cause as Error).message}`, { cause });
  }
  server.maxConnections = limits.connections;
  // This closes the connection of a client that does not read its response.
  server.timeout = limits.requestMs;
  return server;
}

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
