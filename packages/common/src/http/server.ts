// The HTTP server behind the metrics, the dashboard and the API. `@circlet/security` decides who may call it.
import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import { createServer as createTlsServer, Server as TlsServer } from 'node:https';
import type { AddressInfo, Socket } from 'node:net';

/** The limits that keep slow or numerous clients from exhausting a server. */
export interface ConnectionLimits {
  /** The maximum size of a request's headers. */
  readonly headerBytes: number;
  /** The time from connecting to the end of the headers. A TLS handshake may take as long again. */
  readonly headerMs: number;
  /** The time from connecting to the end of the request, and the time for the client to read the response. */
  readonly requestMs: number;
  /** The time between two requests on one connection. */
  readonly idleMs: number;
  readonly connections: number;
}

export type RequestHandler = (request: IncomingMessage, response: ServerResponse) => void;

/** A running HTTP server. */
export interface HttpServer extends AsyncDisposable {
  /** The server's URL without a path, such as `http://127.0.0.1:9464`. */
  readonly origin: string;
}

interface ServerOptions {
  /** The certificate and key in PEM, or null for plain HTTP. */
  readonly tls: { readonly cert: string; readonly key: string } | null;
  readonly limits: ConnectionLimits;
  /** Called for each connection that is rejected before a request of it reaches the handler. */
  readonly onRefused: () => void;
}

export const BASE_HEADERS = { 'cache-control': 'no-store', 'x-content-type-options': 'nosniff' } as const;

const STATUS_BY_ERROR_CODE: Readonly<Record<string, string>> = {
  HPE_HEADER_OVERFLOW: '431 Request Header Fields Too Large',
  ERR_HTTP_REQUEST_TIMEOUT: '408 Request Timeout',
};

/** Returns a server that does not listen yet. @throws OpenSSL's error if the certificate and the key do not match */
export function createHttpServer(handler: RequestHandler, { tls, limits, onRefused }: ServerOptions): Server {
  const options = {
    maxHeaderSize: limits.headerBytes,
    headersTimeout: limits.headerMs,
    requestTimeout: limits.requestMs,
    keepAliveTimeout: limits.idleMs,
    connectionsCheckingInterval: Math.min(1_000, limits.headerMs / 2),
    // The request handler rejects and counts a missing Host header.
    requireHostHeader: false,
  };
  const server =
    tls === null
      ? // An import of this module would also load Node's HTTP client, for its export `WebSocket`.
        process.getBuiltinModule('node:http').createServer(options, handler)
      : createTlsServer({ ...options, ...tls, minVersion: 'TLSv1.2', handshakeTimeout: limits.headerMs }, handler);
  server.maxConnections = limits.connections;
  // This closes the connection of a client that does not read its response.
  server.timeout = limits.requestMs;

  server.on('clientError', (error: NodeJS.ErrnoException, socket: Socket) => {
    if (isRefusal(error, socket)) onRefused();
    const status = STATUS_BY_ERROR_CODE[error.code ?? ''] ?? '400 Bad Request';
    if (socket.writable) socket.end(`HTTP/1.1 ${status}\r\nConnection: close\r\n\r\n`);
    else socket.destroy();
  });
  // Node would handle CONNECT requests itself, and they would not be counted as rejected.
  server.on('connect', (_request, socket) => {
    onRefused();
    socket.destroy();
  });
  // A client that waits for "100 Continue" can be refused before it sends its body.
  server.on('checkContinue', handler);
  // A connection beyond `maxConnections` is closed without being read.
  server.on('drop', onRefused);
  return server;
}

/**
 * Tells whether the server rejects what a client has sent, in HTTP or in TLS's handshake. A browser also resets connections at a
 * reload, opens spare ones that it never uses, and sends an alert if it does not trust the certificate yet.
 */
function isRefusal({ code = '' }: NodeJS.ErrnoException, { bytesRead }: Socket): boolean {
  if (code === 'ERR_HTTP_REQUEST_TIMEOUT') return bytesRead > 0;
  return /^(?:HPE|ERR_SSL)_/.test(code) && !/_ALERT_|_EOF_/.test(code);
}

/** Starts a server. Port 0 stands for any free port. @throws the system's error if it cannot listen on the address */
export async function listen(server: Server, host: string, port: number): Promise<HttpServer> {
  await new Promise<void>((resolve, reject) => {
    server.once('error', reject);
    server.listen(port, host, resolve);
  });
  const { address, port: boundPort, family } = server.address() as AddressInfo;
  const name = family === 'IPv6' ? `[${address}]` : address;
  return {
    origin: `${server instanceof TlsServer ? 'https' : 'http'}://${name}:${boundPort}`,
    async [Symbol.asyncDispose]() {
      const closed = new Promise<void>((resolve) => server.close(() => resolve()));
      server.closeAllConnections();
      await closed;
    },
  };
}
