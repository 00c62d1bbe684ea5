import { STATUS_CODES } from 'node:http';
import { UsageError } from '@circlet/common';
import { mlflowTransport, type Transport } from './transport.ts';

/** An MLflow tracking server, and the experiment in which new runs are created. */
export interface MlflowTarget {
  readonly url: string;
  /** Without a name or an id, the experiment has the recipe's name. */
  readonly experiment: string | undefined;
  readonly experimentId: string | undefined;
  readonly authorization: string | undefined;
  readonly transport: Transport;
}

/** Reads `--mlflow`, and MLflow's variables for the experiment, the login and TLS. @throws UsageError */
export function mlflowTarget(url: string | undefined, env: NodeJS.ProcessEnv): MlflowTarget | undefined {
  if (url === undefined) return undefined;
  const parsed = URL.canParse(url) ? new URL(url) : null;
  if (parsed !== null && parsed.username + parsed.password !== '') {
    throw new UsageError(
      '--mlflow: expected a URL without credentials, which other users of this host could read. ' +
        'Set MLFLOW_TRACKING_USERNAME and MLFLOW_TRACKING_PASSWORD instead.',
    );
  }
  if (parsed === null || !['http:', 'https:'].includes(parsed.protocol)) {
    throw new UsageError(
      `--mlflow: expected the URL of a tracking server, such as http://127.0.0.1:5000, got '${url}'`,
    );
  }
  const { MLFLOW_TRACKING_USERNAME: user, MLFLOW_TRACKING_PASSWORD: password, MLFLOW_TRACKING_TOKEN: token } = env;
  const basic = user && password ? `Basic ${Buffer.from(`${user}:${password}`).toString('base64')}` : undefined;
  return {
    // An address that was copied from MLflow's pages ends in a fragment, which this drops.
    url: `${parsed.origin}${parsed.pathname.replace(/\/+$/, '')}`,
    experiment: env['MLFLOW_EXPERIMENT_NAME'] || undefined,
    experimentId: env['MLFLOW_EXPERIMENT_ID'] || undefined,
    authorization: basic ?? (token ? `Bearer ${token.trim()}` : undefined),
    transport: mlflowTransport(parsed, env),
  };
}

/** The server has answered with an error. `code` is MLflow's `error_code`, if it was MLflow that answered. */
export class MlflowError extends Error {
  readonly code: string | undefined;

  constructor(message: string, code: string | undefined) {
    super(message);
    this.code = code;
  }
}

/** Calls an endpoint of MLflow's REST API, such as `runs/create`. A body makes it a POST. */
export type MlflowCall = <T = unknown>(endpoint: string, body?: object) => Promise<T>;

const REQUEST_TIMEOUT_MS = 30_000;
const MAX_REASON_LENGTH = 200;

export function mlflowClient({ url, authorization, transport }: MlflowTarget, signal: AbortSignal): MlflowCall {
  const headers = { 'content-type': 'application/json', ...(authorization === undefined ? {} : { authorization }) };
  return async <T>(endpoint: string, body?: object): Promise<T> => {
    signal.throwIfAborted();
    const request = new AbortController();
    const abort = (): void => request.abort(new Error('the server does not answer in time'));
    const timer = setTimeout(abort, REQUEST_TIMEOUT_MS);
    signal.addEventListener('abort', abort);
    try {
      const {
        status,
        text,
        proxyHint = '',
      } = await transport(`${url}/api/2.0/mlflow/${endpoint}`, {
        headers,
        body: body === undefined ? null : JSON.stringify(body),
        signal: request.signal,
      });
      const answer = parseAnswer(text);
      if (status < 300 && answer !== null) return answer as T;
      throw new MlflowError(
        `HTTP ${status}: ${answer?.message ?? reasonInText(status, text) + proxyHint}`,
        answer?.error_code,
      );
    } finally {
      clearTimeout(timer);
      signal.removeEventListener('abort', abort);
    }
  };
}

function parseAnswer(text: string): { readonly error_code?: string; readonly message?: string } | null {
  try {
    return JSON.parse(text) as object | null;
  } catch {
    return null;
  }
}

/** MLflow's checks of a request, and the proxies before it, answer in plain text or HTML. */
function reasonInText(status: number, text: string): string {
  if (status < 300) return 'this is no MLflow server';
  const plain = text.replaceAll(/<[^>]*>/g, ' ').replaceAll(/[\s\p{Cc}]+/gu, ' ');
  const reason = plain.trim().slice(0, MAX_REASON_LENGTH) || (STATUS_CODES[status] ?? 'no reason');
  return reason.startsWith('Invalid Host header')
    ? `${reason}. Add this host name to the server’s --allowed-hosts`
    : reason;
}
