import { BlockList, isIP } from 'node:net';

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

/**
 * Returns the settings for requests to one host. curl and Python's requests accept ranges such as `10.0.0.0/8` in
 * `no_proxy`, but undici knows only names, so an address in such a range is added to the list.
 */
export function proxySettingsFor(hostname: string, settings: ProxySettings): ProxySettings {
  const address = hostname.replaceAll(/[[\]]/g, '');
  const family = isIP(address) === 6 ? 'ipv6' : 'ipv4';
  const ranges = new BlockList();
  for (const entry of settings.noProxy.split(/[,\s]/)) {
    const [, network = '', bits] = /^\[?([^\]/]+)\]?\/(\d+)$/.exec(entry) ?? [];
    const isOfFamily = isIP(network) !== 0 && isIP(network) === isIP(address);
    if (isOfFamily && Number(bits) <= (family === 'ipv6' ? 128 : 32)) ranges.addSubnet(network, Number(bits), family);
  }
  return ranges.check(address, family) ? { ...settings, noProxy: `${settings.noProxy},${hostname}` } : settings;
}
