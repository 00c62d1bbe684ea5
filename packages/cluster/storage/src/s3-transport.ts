import type { S3ClientConfig } from '@aws-sdk/client-s3';
import type * as SmithyProtocols from '@smithy/core/protocols';
import { messageOf, proxySettings } from '@circlet/common';
import { proxySettingsFor } from '@circlet/common/internal';
import type { Dispatcher } from 'undici';
import { StorageUsageError } from './errors.ts';

const CONNECT_TIMEOUT_MS = 10_000;
const IDLE_TIMEOUT_MS = 30_000;

/**
 * Returns the SDK's `requestHandler`. Its own ignores the proxy variables, so requests go through undici where one is set.
 *
 * @param ca - The certificates to trust instead of Node's.
 * @throws StorageUsageError
 */
export async function requestHandlerOf(
  env: NodeJS.ProcessEnv,
  ca: Buffer | undefined,
  { buildQueryString, HttpResponse }: typeof SmithyProtocols,
): Promise<NonNullable<S3ClientConfig['requestHandler']>> {
  // The AWS CLI ignores ALL_PROXY.
  const proxies = proxySettings({ ...env, all_proxy: '', ALL_PROXY: '' });
  const tls = ca === undefined ? {} : { ca };
  if (proxies.httpProxy === '' && proxies.httpsProxy === '') {
    return { connectionTimeout: CONNECT_TIMEOUT_MS, socketTimeout: IDLE_TIMEOUT_MS, httpsAgent: tls };
  }
  const { EnvHttpProxyAgent } = (await import('undici')).default;
  const connect = { ...tls, timeout: CONNECT_TIMEOUT_MS };
  // The SDK signs a `Host` header, which HTTP/2 does not have.
  const options = { ...proxies, connect, requestTls: connect, proxyTls: connect, allowH2: false };
  let http: Dispatcher;
  let https: Dispatcher;
  const direct = new EnvHttpProxyAgent({ ...options, httpProxy: '', httpsProxy: '' });
  try {
    // One agent for both would send HTTPS through HTTP_PROXY, which the AWS CLI does not.
    http = new EnvHttpProxyAgent({ ...options, httpsProxy: '' });
    https = new EnvHttpProxyAgent({ ...options, httpProxy: '' });
  } catch (cause) {
    throw new StorageUsageError(`HTTPS_PROXY or HTTP_PROXY: expected the URL of a proxy (${messageOf(cause)})`);
  }
  return {
    async handle(request: SmithyProtocols.HttpRequest, { abortSignal }: { abortSignal?: AbortSignal } = {}) {
      const { protocol, hostname, port, method, path } = request;
      const query = buildQueryString(request.query);
      const isInExemptRange = proxySettingsFor(hostname, proxies) !== proxies;
      const { statusCode, headers, body } = await (isInExemptRange ? direct : protocol === 'http:' ? http : https)
        .request({
          origin: `${protocol}//${hostname}${port === undefined ? '' : `:${port}`}`,
          path: query === '' ? path : `${path}?${query}`,
          method,
          // undici refuses `Expect`, which is not signed.
          headers: Object.fromEntries(Object.entries(request.headers).filter(([name]) => !/^expect$/i.test(name))),
          body: (request.body ?? null) as Buffer | string | null,
          headersTimeout: IDLE_TIMEOUT_MS,
          bodyTimeout: IDLE_TIMEOUT_MS,
          signal: abortSignal ?? null,
        })
        .catch((cause: unknown) => {
          // The SDK retries an error of this name, but does not know undici's.
          if (!/^UND_ERR_(SOCKET|\w+_TIMEOUT)$/.test((cause as NodeJS.ErrnoException).code ?? '')) throw cause;
          throw Object.assign(new Error(messageOf(cause), { cause }), { name: 'TimeoutError' });
        });
      const joined = Object.fromEntries(Object.entries(headers).map(([name, value]) => [name, String(value)]));
      return { response: new HttpResponse({ statusCode, headers: joined, body }) };
    },
  };
}
