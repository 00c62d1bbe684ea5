/** The options of undici's `EnvHttpProxyAgent`. An empty string means none. */
export interface ProxySettings {
  readonly httpProxy: string;
  readonly httpsProxy: string;
  readonly noProxy: string;
}

/** Reads the proxy variables as Python's tools do, which also accept `ALL_PROXY` and an address without a scheme. */
export function proxySettings(env: Readonly<Record<string, string | undefined>>): ProxySettings {
  const first = (...names: string[]): string => names.map((name) => env[name]).find(Boolean) ?? '';
  const proxy = (name: string): string => {
    const url = first(name, name.toUpperCase(), 'all_proxy', 'ALL_PROXY');
    return url === '' || url.includes('://') ? url : `http://${url}`;
  };
  return { httpProxy: proxy('http_proxy'), httpsProxy: proxy('https_proxy'), noProxy: first('no_proxy', 'NO_PROXY') };
}
