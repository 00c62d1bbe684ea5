import { proxySettings, readTextFile } from '@circlet/common';
import { isLoopback } from '@circlet/security';
import type { Dispatcher } from 'undici';

/** Sends one HTTP request, and follows no redirect. A body makes it a POST. */
export type Transport = (
  url: string,
  request: { readonly headers: Record<string, string>; readonly body: string | null; readonly signal: AbortSignal },
) => Promise<{ readonly status: number; readonly text: string }>;

const MAX_PEM_BYTES = 1 << 24;

/** Reads the variables for proxies and TLS that MLflow's own client obeys. @throws UsageError for an unreadable file */
export function mlflowTransport(server: URL, env: NodeJS.ProcessEnv): Transport {
  const pemOf = (name: string): string | undefined =>
    env[name] ? readTextFile(`the certificates of ${name}`, env[name], MAX_PEM_BYTES) : undefined;
  const [ca, identity] = [pemOf('MLFLOW_TRACKING_SERVER_CERT_PATH'), pemOf('MLFLOW_TRACKING_CLIENT_CERT_PATH')];
  const rejectUnauthorized = !/^(?:true|1)$/i.test(env['MLFLOW_TRACKING_INSECURE_TLS'] ?? '');
  const tls = { ca, cert: identity, key: identity, rejectUnauthorized };
  const proxies = proxySettings(isLoopback(server.hostname.replaceAll(/[[\]]/g, '')) ? {} : env);
  let dispatcher: Dispatcher | undefined;
  return async (url, options) => {
    // Node's own fetch ignores the proxy variables. The import is late because most runs have no MLflow.
    const { EnvHttpProxyAgent, request } = (await import('undici')).default;
    // Many proxies open tunnels only to port 443, so plain HTTP does not ask for one.
    dispatcher ??= new EnvHttpProxyAgent({ ...proxies, connect: tls, requestTls: tls, proxyTunnel: false });
    const method = options.body === null ? 'GET' : 'POST';
    const { statusCode, body } = await request(url, { ...options, method, dispatcher });
    return { status: statusCode, text: await body.text() };
  };
}
