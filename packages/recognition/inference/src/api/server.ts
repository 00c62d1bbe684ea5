import type { IncomingMessage, ServerResponse } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { PortInUseError } from '@circlet/common';
import { registryPage } from '@circlet/common/http';
import {
  type AllowedOrigins,
  type PageAccess,
  type PageHandler,
  type PageOptions,
  type ResourceRoute,
  SecurityError,
  servePage,
} from '@circlet/security';
import { bearerCheck } from '@circlet/security/internal';
import type { Endpoint } from './endpoints.ts';
import { indexHealth } from './index-health.ts';
import type { ApiMetrics } from './instruments.ts';
import { MAX_BUFFERED_BYTES, MAX_CONNECTIONS, MAX_REQUEST_IMAGES, MAX_REQUESTS_PER_SECOND } from './limits.ts';
import { openApiDocument } from './openapi.ts';
import { parseRequest } from './parse-request.ts';
import { type BodyLimits, bodyTooLarge, readBody } from './read-body.ts';
import { ApiError, sendError, sendAnswer } from './responses.ts';

export interface ApiServerOptions extends BodyLimits {
  /** The address to listen on, with the bearer token and TLS certificate if there are any. */
  readonly access: PageAccess;
  /** The token of the user who started the server. No other user is served without it. */
  readonly owner: PageOptions['owner'];
  /** A second token, which cannot change the index. */
  readonly readToken?: string | undefined;
  /** The most images in work at once. A request counts as one until its body is parsed. */
  readonly maxQueue: number;
  readonly origins: AllowedOrigins;
  /** Returns what `GET /` says about the model and the index. */
  describe(hasReadToken: boolean): Promise<object>;
  /** Makes a cheap query of the index, if there is one, for `/health`. */
  readonly pingIndex: () => Promise<unknown>;
  /** The HTML that a browser gets at `/`. */
  readonly homePage: string;
  readonly metrics: ApiMetrics;
  /** Receives the errors that are the server's fault. Clients learn only that there was one. */
  readonly onFailure: (error: unknown) => void;
}

/** Disposing refuses new requests, lets the accepted ones finish, and closes the port. */
export interface ApiServer extends AsyncDisposable {
  readonly origin: string;
}

/** Accepted requests get this long to finish at a stop. Kubernetes kills a pod 30 s after SIGTERM. */
const DRAIN_MS = 25_000;
/** A client has this long to take its response. */
const RESPONSE_MS = 30_000;
/** nginx's status for a client that left before its response. */
const CLIENT_LEFT = 499;

const STATUS_BY_CODE: Readonly<Record<string, number>> = {
  CIRCLET_DATA_IMAGE_CORRUPT: 422,
  CIRCLET_DATA_IMAGE_NO_FACE: 422,
  CIRCLET_WORKER_USAGE: 400,
  CIRCLET_INDEX_INPUT: 400,
};

/** The messages of these errors name the server's files or its database, so they go to the log, and clients get these. */
const INDEX_FAILURES: Readonly<Record<string, Pick<ApiError, 'status' | 'message'>>> = {
  CIRCLET_INDEX_MODEL: { status: 409, message: 'The index has changed its model. Restart the server with that one.' },
  CIRCLET_INDEX_BUSY: { status: 503, message: 'Another process keeps the index locked. Try again in a moment.' },
  CIRCLET_INDEX_UNAVAILABLE: { status: 503, message: "The index is unavailable. The server's log says why." },
  CIRCLET_INDEX_STORAGE: { status: 507, message: "The index's disk is full or has failed. Nothing was changed." },
};

/** Serves the endpoints, `/`, `/health`, `/metrics` and `/openapi.json`. @throws PortInUseError, PageOptionsError */
export async function startApiServer(endpoints: readonly Endpoint[], options: ApiServerOptions): Promise<ApiServer> {
  const { access, maxQueue, maxBodyBytes, bodyTimeoutMs, metrics } = options;
  const maxImages = Math.min(MAX_REQUEST_IMAGES, maxQueue);
  const maxBytes = Math.max(MAX_BUFFERED_BYTES, maxBodyBytes);
  // For backpressure, each request reserves its images and body bytes until it is answered.
  const reservedByAll = { images: 0, bytes: 0 };
  const inFlight = new Set<Promise<unknown>>();
  let isStopping = false;

  /** Grows a request's reservation to `wanted`, and never shrinks it. @throws ApiError if the server has no room */
  function reserve(reserved: typeof reservedByAll, wanted: Partial<typeof reservedByAll>): void {
    const images = Math.max(0, (wanted.images ?? 0) - reserved.images);
    const bytes = Math.max(0, (wanted.bytes ?? 0) - reserved.bytes);
    if (reservedByAll.images + images > maxQueue || reservedByAll.bytes + bytes > maxBytes) {
      throw new ApiError(503, 'The server is at its capacity. Try again in a moment.');
    }
    for (const sum of [reserved, reservedByAll]) {
      sum.images += images;
      sum.bytes += bytes;
    }
    metrics.queuedImages.set(reservedByAll.images);
  }

  async function compute(
    endpoint: Endpoint,
    request: IncomingMessage,
    response: ServerResponse,
    signal: AbortSignal,
  ): Promise<object> {
    const { headers, url = '' } = request;
    const contentLength = Number(headers['content-length'] ?? 0);
    if (isStopping) throw new ApiError(503, 'The server is stopping.');
    if (contentLength > maxBodyBytes) throw bodyTooLarge(options);
    if ((headers['content-encoding'] ?? 'identity') !== 'identity') {
      throw new ApiError(415, 'Compressed bodies are not accepted. Send it without Content-Encoding.');
    }
    const reserved = { images: 0, bytes: 0 };
    try {
      reserve(reserved, { images: 1, bytes: contentLength });
      if (headers.expect !== undefined) response.writeContinue();
      const body =
        endpoint.method === 'post' ? await readBody(request, options, (bytes) => reserve(reserved, { bytes })) : null;
      const parsed = parseRequest(url, headers['content-type'] ?? '', body, { ...endpoint, maxImages });
      reserve(reserved, { images: parsed.images.length + parsed.vectors.length });
      // The connection is silent while the request waits for the model, and that is not the client's fault.
      request.socket.setTimeout(0);
      return await endpoint.answer(parsed, signal);
    } finally {
      reservedByAll.images -= reserved.images;
      reservedByAll.bytes -= reserved.bytes;
      metrics.queuedImages.set(reservedByAll.images);
      request.socket.setTimeout(RESPONSE_MS);
    }
  }

  const handlerOf =
    (endpoint: Endpoint): PageHandler =>
    (request, response) => {
      const route = endpoint.path;
      const stopTimer = metrics.requestSeconds.startTimer({ route });
      const clientLeft = new AbortController();
      // A request is in flight until it is answered and its response has closed. An early close cancels the work.
      const closed = new Promise((resolve) => response.once('close', resolve)).then(() => clientLeft.abort());
      const answered = compute(endpoint, request, response, clientLeft.signal)
        .then((result) => {
          sendAnswer(response, 200, result);
          stopTimer();
        })
        .catch((error: unknown) => {
          if (!clientLeft.signal.aborted) sendError(response, describeError(error, options));
        })
        .then(() => metrics.requests.inc({ route, status: response.headersSent ? response.statusCode : CLIENT_LEFT }));
      const done = Promise.all([answered, closed]).finally(() => inFlight.delete(done));
      // A stop does not wait for the requests that it refuses.
      if (!isStopping) inFlight.add(done);
    };

  const limits = { maxBodyBytes, maxImages, maxQueue, bodyTimeoutSeconds: bodyTimeoutMs / 1000 };
  const isIndexUp = indexHealth(options.pingIndex, options.onFailure);
  async function healthStatus(): Promise<string> {
    if (isStopping) return 'stopping';
    return (await isIndexUp()) ? 'ok' : 'index-unavailable';
  }
  const health: PageHandler = (_request, response) =>
    void healthStatus().then((status) => sendAnswer(response, status === 'ok' ? 200 : 503, { status }));
  // The guard has admitted the request, so its token is one of the two.
  const hasReadToken = options.readToken === undefined ? () => false : bearerCheck(options.readToken);
  const about: PageHandler = (request, response) =>
    void options.describe(hasReadToken(request.headers.authorization)).then(
      (description) => sendAnswer(response, 200, { ...description, limits }),
      (error: unknown) => sendError(response, describeError(error, options)),
    );
  const openApi = openApiDocument(endpoints, { maxImages, hasToken: access.token !== null });
  const resources: Record<string, ResourceRoute> = {};
  for (const endpoint of endpoints) {
    const { path, method, isWrite } = endpoint;
    resources[path] = { ...resources[path], [method]: handlerOf(endpoint), ...(isWrite && { isWritable: true }) };
  }
  const server = await listen(options, {
    '/': about,
    // An `open` route needs no token.
    '/health': { open: health },
    '/metrics': registryPage(metrics.registry),
    '/openapi.json': { open: (_request, response) => sendAnswer(response, 200, openApi) },
    ...resources,
  });
  return {
    origin: server.origin,
    async [Symbol.asyncDispose]() {
      isStopping = true;
      await Promise.race([Promise.all(inFlight), sleep(DRAIN_MS, undefined, { ref: false })]);
      await server[Symbol.asyncDispose]();
    },
  };
}

function listen(options: ApiServerOptions, routes: Parameters<typeof servePage>[0]): ReturnType<typeof servePage> {
  const { access, bodyTimeoutMs, metrics, origins, homePage } = options;
  return servePage(routes, {
    ...access,
    owner: options.owner,
    readToken: options.readToken,
    origins,
    homePage,
    limits: {
      requestMs: bodyTimeoutMs + RESPONSE_MS,
      connections: MAX_CONNECTIONS,
      requestsPerSecond: MAX_REQUESTS_PER_SECOND,
      burst: MAX_REQUESTS_PER_SECOND,
    },
    onRefused: () => undefined,
    sendRefusal(response, { status, text }, headers) {
      metrics.requests.inc({ route: 'other', status });
      sendError(response, new ApiError(status, text), headers);
    },
  }).catch((cause: unknown) => {
    throw cause instanceof SecurityError
      ? cause
      : new PortInUseError('The API', `${access.host}:${access.port}`, { cause });
  });
}

function describeError(error: unknown, options: ApiServerOptions): Pick<ApiError, 'status' | 'code' | 'message'> {
  if (error instanceof ApiError) return error;
  const { code, message } = error as ApiError;
  const status = STATUS_BY_CODE[code];
  if (status !== undefined) return { status, code, message };
  options.onFailure(error);
  const indexFailure = INDEX_FAILURES[code];
  if (indexFailure !== undefined) return { ...indexFailure, code };
  return { status: 500, code: 'CIRCLET_API_FAILED', message: "The request failed. The server's log says why." };
}
