// A machine without pip downloads wheels here, through the simple API that every package index has (PEP 503).
import { createWriteStream } from 'node:fs';
import { join } from 'node:path';
import { unescape } from 'node:querystring';
import { pipeline } from 'node:stream/promises';
import { messageOf, proxySettings } from '@circlet/common';
import { proxySettingsFor } from '@circlet/common/internal';
import type { Dispatcher } from 'undici';
import { InstallError } from '../errors.ts';
import { isFull } from './disk.ts';
import { MAX_INDEX_PAGE_BYTES, MAX_UNPACKED_BYTES } from './limits.ts';
import { pipCertificates, type PipSettings, pipSettings } from './pip-settings.ts';
import type { PipRequest } from './pip.ts';
import type { PinnedWheel } from './wheels.ts';

const DEFAULT_INDEX = 'https://pypi.org/simple';
const DEFAULT_RETRIES = 5;
const CHECK_SETTINGS = 'check the network, pip.conf, PIP_INDEX_URL, PIP_CERT and HTTPS_PROXY, then try again';

/**
 * Downloads a wheel from the index that pip's settings name.
 *
 * @returns The wheel's path.
 * @throws InstallError
 */
export async function downloadPinnedWheel(
  wheel: PinnedWheel,
  { directory, onBytes, signal }: Pick<PipRequest, 'directory' | 'onBytes' | 'signal'>,
): Promise<string> {
  const { env } = process;
  const setting = pipSettings(env);
  const index = packageIndex(setting);
  const tls = pipCertificates(setting, env);
  const proxy = setting('proxy');
  const proxies = proxySettings(proxy === undefined ? env : { ...env, http_proxy: proxy, https_proxy: proxy });
  // Node's own fetch ignores the proxy variables. The import is late because most commands never download.
  const { EnvHttpProxyAgent, interceptors, request } = (await import('undici')).default;
  let agent: Dispatcher | undefined;
  try {
    agent = new EnvHttpProxyAgent({
      ...proxySettingsFor(index.url.hostname, proxies),
      allowH2: false, // Its window of 256 KiB would limit the speed of a distant server.
      connect: tls,
      requestTls: tls,
      proxyTls: tls,
    });
    const maxRetries = /^\d+$/.test(setting('retries') ?? '') ? Number(setting('retries')) : DEFAULT_RETRIES;
    // A retry continues an interrupted body, and a redirect to another origin drops the credentials.
    const dispatcher = agent.compose(
      interceptors.retry({ maxRetries }),
      interceptors.redirect({ maxRedirections: 10 }),
    );
    const get = async (url: URL): Promise<Dispatcher.ResponseData> => {
      const headers = { accept: 'text/html, */*;q=0.1', ...(url.origin === index.url.origin && index.headers) };
      const response = await request(url, { dispatcher, headers, signal: signal ?? null });
      // A body that nobody reads ends with an error when the connection is closed.
      response.body.on('error', () => undefined);
      if (response.statusCode === 200) return response;
      // `explainFailure` writes the message from the status code.
      throw Object.assign(new Error(), { statusCode: response.statusCode });
    };
    const pageUrl = new URL(`${wheel.project}/`, index.url);
    const link = await findLink(await get(pageUrl), pageUrl, wheel.file);
    if (link === null) throw Object.assign(new Error(), { statusCode: 404 });
    const path = join(directory, wheel.file);
    await save(await get(link), path, onBytes);
    return path;
  } catch (cause) {
    // A full disk is no network failure, so the caller reports it.
    throw cause instanceof InstallError || isFull(cause) ? cause : explainFailure(wheel, index.url, cause);
  } finally {
    await agent?.destroy();
  }
}

/** Returns the index's URL without its credentials, which go into a header. */
export function packageIndex(setting: PipSettings): { readonly url: URL; readonly headers: Record<string, string> } {
  const indexUrl = setting('index-url') ?? DEFAULT_INDEX;
  const isNoIndex = /^(?:1|y|yes|t|true|on)$/i.test(setting('no-index') ?? '');
  if (isNoIndex || !/^https?:\/\//i.test(indexUrl) || !URL.canParse(indexUrl)) {
    throw new InstallError(
      `there is no pip, and ${isNoIndex ? "PIP_NO_INDEX or pip.conf's no-index forbids a download" : "PIP_INDEX_URL or pip.conf's index-url is no http:// or https:// URL"}`,
      'remove that setting, or install Python 3 with pip, which also reads folders of wheels',
    );
  }
  const url = new URL(indexUrl.replace(/\/*$/, '/'));
  const credentials = unescape(`${url.username}:${url.password}`);
  url.username = '';
  url.password = '';
  return {
    url,
    headers: credentials === ':' ? {} : { authorization: `Basic ${Buffer.from(credentials).toString('base64')}` },
  };
}

async function findLink({ body, context }: Dispatcher.ResponseData, pageUrl: URL, file: string): Promise<URL | null> {
  let page = '';
  for await (const chunk of body as AsyncIterable<Buffer>) {
    page += chunk.toString('latin1');
    if (page.length > MAX_INDEX_PAGE_BYTES) throw new Error(`its page has more than ${MAX_INDEX_PAGE_BYTES} bytes`);
  }
  const links = Array.from(page.matchAll(/\bhref\s*=\s*["']([^"']*)/gi), ([, href = '']) =>
    href.replaceAll('&amp;', '&'),
  );
  const link = links.find((href) => href.split(/[?#]/)[0]?.split('/').at(-1) === file);
  // A relative link starts from the page that the redirects led to.
  return link === undefined
    ? null
    : new URL(link, (context as { history?: URL[] } | undefined)?.history?.at(-1) ?? pageUrl);
}

async function save(
  { body, headers }: Dispatcher.ResponseData,
  path: string,
  onBytes: PipRequest['onBytes'],
): Promise<void> {
  const total = Number(headers['content-length']) || null;
  let bytes = 0;
  await pipeline(async function* () {
    for await (const chunk of body as AsyncIterable<Buffer>) {
      bytes += chunk.length;
      if (bytes > MAX_UNPACKED_BYTES) throw new Error(`it has more than ${MAX_UNPACKED_BYTES} bytes`);
      onBytes?.(bytes, total);
      yield chunk;
    }
  }, createWriteStream(path));
}

function explainFailure({ file }: PinnedWheel, { href }: URL, cause: unknown): InstallError {
  const { statusCode, code } = cause as { readonly statusCode?: number; readonly code?: string };
  if (statusCode === 404) {
    return new InstallError(`${href} has no ${file}`, 'name an index that has it in PIP_INDEX_URL', {
      fault: 'not-found',
    });
  }
  if (statusCode !== undefined && statusCode >= 400) {
    return new InstallError(`${href} refused ${file} (HTTP ${statusCode})`, CHECK_SETTINGS, { fault: 'refused' });
  }
  const reason = messageOf(cause) || (code ?? `HTTP ${statusCode}`);
  return new InstallError(`${file} could not be downloaded from ${href} (${reason})`, CHECK_SETTINGS, {
    cause,
    fault: 'unreachable',
  });
}
