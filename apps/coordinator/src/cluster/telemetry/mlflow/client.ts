import { UsageError } from '@circlet/common';

/** An MLflow tracking server, and the experiment in which new runs are created. */
export interface MlflowTarget {
  readonly url: string;
  /** Without it, the recipe's name is used. */
  readonly experiment: string | undefined;
  readonly authorization: string | undefined;
}

/** Reads `--mlflow`, and the variables that MLflow's own client reads. @throws UsageError */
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
    authorization: basic ?? (token ? `Bearer ${token.trim()}` : undefined),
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

export function mlflowClient({ url, authorization }: MlflowTarget, signal: AbortSignal): MlflowCall {
  const headers = { 'content-type': 'application/json', ...(authorization === undefined ? {} : { authorization }) };
  return async <T>(endpoint: string, body?: object): Promise<T> => {
    signal.throwIfAborted();
    const request = new AbortController();
    const abort = (): void => request.abort(new Error('the server does not answer in time'));
    const timer = setTimeout(abort, REQUEST_TIMEOUT_MS);
    signal.addEventListener('abort', abort);
    try {
      const response = await fetch(`${url}/api/2.0/mlflow/${endpoint}`, {
        ...(body === undefined ? {} : { method: 'POST', body: JSON.stringify(body) }),
        ...{ headers, redirect: 'manual', signal: request.signal },
      });
      const answer = (await response.json().catch(() => null)) as { error_code?: string; message?: string } | null;
      if (response.ok && answer !== null) return answer as T;
      const reason = answer?.message ?? (response.ok ? 'this is no MLflow server' : response.statusText);
      throw new MlflowError(`HTTP ${response.status}: ${reason}`, answer?.error_code);
    } finally {
      clearTimeout(timer);
      signal.removeEventListener('abort', abort);
    }
  };
}
