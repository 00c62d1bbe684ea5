// After a change of branch, node_modules differs from the lock file until the next install. The bundles contain libraries, so a
// build of that time must not be taken for a later one.
// usage, as an input of Nx's cache: node installed-digest.mjs
import { createHash } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { ROOT } from './workspace.mjs';

/**
 * Returns the SHA-256 of `prefix` and the installed libraries' versions. It leaves out the optional ones, which differ between systems.
 *
 * @param {string} prefix
 * @returns {string}
 */
export function installedDigest(prefix) {
  const file = join(ROOT, 'node_modules/.package-lock.json');
  const { packages = {} } = existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')) : {};
  const versions = Object.entries(packages).flatMap(([path, { version, optional }]) =>
    optional || !path.includes('node_modules/') ? [] : `${path}@${version}`,
  );
  return createHash('sha256')
    .update([prefix, ...versions.sort()].join('\n'))
    .digest('hex');
}

if (process.argv[1] === fileURLToPath(import.meta.url)) console.log(installedDigest(process.version));
