// A machine without pip may still have pip's settings, which name the mirror and the certificates of its network.
import { existsSync, readFileSync } from 'node:fs';
import { devNull } from 'node:os';
import { join } from 'node:path';
import { expandHome, messageOf } from '@circlet/common';
import { PIP_CONFIG_NAME, pipConfigFolders } from '@circlet/common/system';
import { InstallError } from '../errors.ts';

/** Returns the value of one of pip's options, such as `index-url`, or undefined if it is unset or empty. */
export type PipSettings = (option: string) => string | undefined;

/** Reads the settings as `pip download` does: a variable wins over the section [download], and that over [global]. */
export function pipSettings(env: NodeJS.ProcessEnv): PipSettings {
  const values = new Map(configFiles(env).flatMap(entriesOf));
  return (option) =>
    env[`PIP_${option.toUpperCase().replaceAll('-', '_')}`] ||
    values.get(`download.${option}`) ||
    values.get(`global.${option}`) ||
    undefined;
}

/** Lists pip's files. A later one overrides an earlier one. */
function configFiles(env: NodeJS.ProcessEnv): string[] {
  const named = env['PIP_CONFIG_FILE'];
  if (named === devNull) return [];
  const { system, user } = pipConfigFolders(env);
  const isNamed = named !== undefined && existsSync(named);
  const folders = [...system, ...(isNamed ? [] : user), ...(env['VIRTUAL_ENV'] ? [env['VIRTUAL_ENV']] : [])];
  return [...folders.map((folder) => join(folder, PIP_CONFIG_NAME)), ...(isNamed ? [named] : [])];
}

/** Parses a file of Python's configparser into pairs such as `['global.index-url', URL]`. */
function entriesOf(file: string): [string, string][] {
  let text: string;
  try {
    text = readFileSync(file, 'utf8');
  } catch {
    // pip also skips a file that it cannot open.
    return [];
  }
  const entries: [string, string][] = [];
  let section = '';
  let last: { readonly entry: [string, string]; readonly indent: number } | null = null;
  for (const raw of text.split('\n')) {
    const [line, indent] = [raw.trim(), raw.search(/\S/)];
    if (/^(?:[#;]|$)/.test(line)) continue;
    const [, header] = /^\[(.+)\]/.exec(line) ?? [];
    const [, key, value = ''] = /^(.*?)\s*[=:]\s*(.*)$/.exec(line) ?? [];
    // A line that is indented more than its option continues that option's value.
    if (last !== null && indent > last.indent) last.entry[1] = `${last.entry[1]}\n${line}`.trim();
    else if (header !== undefined) {
      section = header;
      last = null;
    } else if (key !== undefined) {
      last = { entry: [`${section}.${key.toLowerCase().replaceAll('_', '-').replace(/^--/, '')}`, value], indent };
      entries.push(last.entry);
    }
  }
  return entries;
}

/** Returns the TLS options for the certificates to trust, and for the client's own. @throws InstallError */
export function pipCertificates(
  setting: PipSettings,
  env: NodeJS.ProcessEnv,
): { ca?: Buffer; cert?: Buffer; key?: Buffer } {
  const read = (path: string | undefined, names: string): Buffer | undefined => {
    try {
      return path ? readFileSync(expandHome(path)) : undefined;
    } catch (cause) {
      throw new InstallError(
        `the certificates in ${path} cannot be read (${messageOf(cause)})`,
        `name a PEM file in ${names}`,
        { cause },
      );
    }
  };
  const bundle = setting('cert') || env['REQUESTS_CA_BUNDLE'] || env['CURL_CA_BUNDLE'];
  const ca = read(bundle, "PIP_CERT, pip.conf's cert, REQUESTS_CA_BUNDLE or CURL_CA_BUNDLE");
  const clientPem = read(setting('client-cert'), "PIP_CLIENT_CERT or pip.conf's client-cert");
  return { ...(ca && { ca }), ...(clientPem && { cert: clientPem, key: clientPem }) };
}
