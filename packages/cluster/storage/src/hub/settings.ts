import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { expandHome, proxySettings, type ProxySettings, UsageError } from '@circlet/common';
import { homeFolder } from '@circlet/common/system';

export interface HubSettings {
  /** The URL of the Hugging Face hub without a final slash. */
  readonly endpoint: string;
  /** The folder of downloaded models. */
  readonly cache: string;
  readonly token: string | null;
  readonly isOffline: boolean;
  readonly showsProgress: boolean;
  readonly metadataTimeoutMs: number;
  /** A download is retried after this long without a byte. */
  readonly downloadTimeoutMs: number;
  readonly proxies: ProxySettings;
}

const DEFAULT_TIMEOUT_SECONDS = 10;
/** Node runs a longer timer at once. */
const MAX_TIMER_MS = 2 ** 31 - 1;

/** Reads the environment variables of huggingface_hub, with the same precedence and defaults. @throws UsageError */
export function hubSettings(env: NodeJS.ProcessEnv): HubSettings {
  const first = (...names: string[]): string | undefined => names.map((name) => env[name]).find(Boolean);
  const isOn = (...names: string[]): boolean => /^(1|on|yes|true)$/i.test(first(...names) ?? '');
  const expanded = (path: string): string =>
    resolve(expandHome(path).replace(/\$\{?(\w+)\}?/g, (match, name: string) => env[name] ?? match));
  const timeoutMs = (name: string): number => {
    const seconds = Number(first(name) ?? 0);
    if (!(seconds >= 0)) throw new UsageError(`${name} must be a number of seconds, but it is "${env[name]}".`);
    return Math.min(Math.ceil(1000 * (seconds || DEFAULT_TIMEOUT_SECONDS)), MAX_TIMER_MS);
  };

  const endpoint = (first('HF_ENDPOINT') ?? 'https://huggingface.co').replace(/\/+$/, '');
  if (!/^https?:\/\//.test(endpoint) || !URL.canParse(endpoint)) {
    throw new UsageError(`HF_ENDPOINT must be a URL that begins with https:// or http://, but it is "${endpoint}".`);
  }
  const home = expanded(
    first('HF_HOME') ?? join(first('XDG_CACHE_HOME') ?? join(homeFolder(), '.cache'), 'huggingface'),
  );
  const token =
    first('HF_TOKEN', 'HUGGING_FACE_HUB_TOKEN') ?? readToken(expanded(first('HF_TOKEN_PATH') ?? join(home, 'token')));
  return {
    endpoint,
    cache: expanded(first('HF_HUB_CACHE', 'HUGGINGFACE_HUB_CACHE') ?? join(home, 'hub')),
    token: isOn('HF_HUB_DISABLE_IMPLICIT_TOKEN') ? null : token.replace(/[\r\n]/g, '').trim() || null,
    isOffline: isOn('HF_HUB_OFFLINE', 'TRANSFORMERS_OFFLINE'),
    showsProgress: !isOn('HF_HUB_DISABLE_PROGRESS_BARS'),
    metadataTimeoutMs: timeoutMs('HF_HUB_ETAG_TIMEOUT'),
    downloadTimeoutMs: timeoutMs('HF_HUB_DOWNLOAD_TIMEOUT'),
    proxies: proxySettings(env),
  };
}

/** `hf auth login` writes this file. Public models need none. */
function readToken(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}
