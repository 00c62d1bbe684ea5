import { proxySettings, readTextFile } from '@circlet/common';
import { proxySettingsFor } from '@circlet/common/internal';
import { isLoopback } from '@circlet/security';
import type { Dispatcher } from 'undici';

/** Sends one HTTP request, and follows no redirect. A body makes it a POST. `proxyHint` goes with an answer that is not MLflow's. */
export type Transport = (
  url: string,
  request: { readonly headers: Record<string, string>; readonly body: string | null; readonly signal: AbortSignal },
) => Promise<{ readonly status: number; readonly text: string; readonly proxyHint?: string }>;

const MAX_PEM_BYTES = 1 << 24;

/** Reads the variables for proxies and TLS that MLflow's own client obeys. @throws UsageError for an unreadable file */
export function mlflowTransport(server: URL, env: NodeJS.ProcessEnv): Transport {
  const pemOf = (name: string): string | undefined =>
    env[name] ? readTextFile(`the certificates of ${name}`, env[name], MAX_PEM_BYTES) : undefined;
  const [ca, identity] = [pemOf('MLFLOW_TRACKING_SERVER_CERT_PATH'), pemOf('MLFLOW_TRACKING_CLIENT_CERT_PATH')];
  const rejectUnauthorized = !/^(?:true|1)$/i.test(env['MLFLOW_TRACKING_INSECURE_TLS'] ?? '');
  const tls = { ca, cert: identity, key: identity, rejectUnauthorized };
  const proxies = proxySettingsFor(server.hostname, proxySettings(isLoopback(server.hostname) ? {} : env));
  const hasProxy = proxies.httpProxy !== '' || proxies.httpsProxy !== '';
  const isExempt = proxies.noProxy.split(/[,\s]/).includes(server.hostname);
  const proxyHint =
    hasProxy && !isExempt
      ? `. That may be the proxy's answer: to bypass the proxy, add ${server.hostname} to no_proxy`
      : '';
  let dispatcher: Dispatcher | undefined;
  return async (url, options) => {
    // Node's own fetch ignores the proxy variables. The import is late because most runs have no MLflow.
    const { EnvHttpProxyAgent, request } = (await import('undici')).default;
    dispatcher ??= new EnvHttpProxyAgent({ ...proxies, connect: tls, requestTls: tls });
    const method = options.body === null ? 'GET' : 'POST';
    const { statusCode, body } = await request(url, { ...options, method, dispatcher });
    return { status: statusCode, text: await body.text(), proxyHint };
  };
}
