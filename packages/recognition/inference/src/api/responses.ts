import type { IncomingMessage, OutgoingHttpHeaders, ServerResponse } from 'node:http';
import { CircletError } from '@circlet/common';

/** A request is refused with this HTTP status. */
export class ApiError extends CircletError {
  readonly code: `CIRCLET_${string}`;
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
    this.code = CODE_BY_STATUS[status] ?? 'CIRCLET_API_REQUEST';
  }
}

const CODE_BY_STATUS: Readonly<Record<number, `CIRCLET_${string}`>> = {
  401: 'CIRCLET_API_ACCESS',
  403: 'CIRCLET_API_ACCESS',
  413: 'CIRCLET_API_TOO_LARGE',
  421: 'CIRCLET_API_ACCESS',
  429: 'CIRCLET_API_BUSY',
  503: 'CIRCLET_API_BUSY',
};

/** The rest of a refused upload is discarded for this long. Closing at once would reset the connection before the client reads why. */
const LINGER_MS = 2_000;

/** Sends JSON, or a Buffer as a JPEG file. If the request's body has not been read to its end, the connection closes afterwards. */
export function sendAnswer(
  response: ServerResponse,
  status: number,
  value: object,
  headers: OutgoingHttpHeaders = {},
): void {
  const isJpeg = Buffer.isBuffer(value);
  const body = isJpeg ? value : `${JSON.stringify(value)}\n`;
  const isUploading = hasUnreadBody(response.req);
  response.writeHead(status, {
    'content-type': isJpeg ? 'image/jpeg' : 'application/json',
    'content-length': Buffer.byteLength(body),
    'cache-control': 'no-store',
    'x-content-type-options': 'nosniff',
    'cross-origin-resource-policy': 'same-origin',
    ...((status === 429 || status === 503) && { 'retry-after': '1' }),
    ...(isUploading && { connection: 'close' }),
    ...headers,
  });
  if (!isUploading) return void response.end(body);
  response.write(body);
  const timer = setTimeout(() => response.end(), LINGER_MS);
  response.once('close', () => clearTimeout(timer));
  response.req.once('end', () => response.end()).resume();
}

function hasUnreadBody({ complete, headers }: IncomingMessage): boolean {
  return !complete && (headers['transfer-encoding'] !== undefined || Number(headers['content-length']) > 0);
}

/** Sends `{ error: { code, message } }`. */
export function sendError(
  response: ServerResponse,
  { status, code, message }: Pick<ApiError, 'status' | 'code' | 'message'>,
  headers?: OutgoingHttpHeaders,
): void {
  sendAnswer(response, status, { error: { code, message } }, headers);
}
