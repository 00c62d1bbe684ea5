import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';

/** A project's build reads these entries of its folder. */
const SOURCES = ['src', 'proto', 'recipes', 'static', 'scripts', 'package.json', 'tsconfig.lib.json'];
/** Editors, merges and file managers leave such files among the sources. */
const STRAY = /^(?:[.#].*|.*~|.*\.(?:orig|rej|bak)|Thumbs\.db|desktop\.ini)$/;

/**
 * Returns the SHA-256 of some projects' sources. It is equal for all checkouts of a commit, whatever their location, their
 * line endings and their system.
 *
 * @param {string} root The workspace's folder.
 * @param {readonly string[]} projects Their folders, relative to `root` and with forward slashes.
 * @param {readonly string[]} more Further files and folders.
 * @param {{ withoutVersions?: boolean }} options `withoutVersions` leaves out the version in each package.json.
 * @returns {string}
 */
export function sourceDigest(root, projects, more = [], { withoutVersions = false } = {}) {
  const paths = [...projects.flatMap((project) => SOURCES.map((name) => `${project}/${name}`)), ...more];
  const files = paths
    .filter((path) => existsSync(join(root, path)))
    .flatMap((path) => (statSync(join(root, path)).isDirectory() ? filesIn(root, path) : path));
  const hash = createHash('sha256');
  for (const file of files.sort()) {
    let text = readFileSync(join(root, file), 'latin1').replaceAll('\r\n', '\n');
    if (withoutVersions && file.endsWith('/package.json')) text = JSON.stringify({ ...JSON.parse(text), version: '' });
    hash.update(`${file}\0${text.length}\0`).update(text, 'latin1');
  }
  return hash.digest('hex');
}

/**
 * @param {string} root
 * @param {string} folder
 * @returns {string[]}
 */
function filesIn(root, folder) {
  return readdirSync(join(root, folder), { withFileTypes: true })
    .filter(({ name }) => !STRAY.test(name))
    .flatMap((entry) => (entry.isDirectory() ? filesIn(root, `${folder}/${entry.name}`) : `${folder}/${entry.name}`));
}
