import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { TextSet } from './columns.ts';
import { readOr } from './disk-faults.ts';
import { fileNameOf, isImageName, nameOfBytes, printablePath, systemPath } from './file-names.ts';
import { READER_VERSION } from './reader-version.ts';

const composed = (name: string): string => printablePath(name).normalize('NFC');
const folded = (name: string): string => composed(name).toLowerCase();

/** These comparisons go from strict to loose. Each has a key function for names on disk, and one for names in the list. */
const SPELLINGS: readonly (readonly [diskKey: (name: string) => string, listKey: (name: string) => string])[] = [
  [composed, composed],
  [folded, folded],
  [(name) => folded(isImageName(name, READER_VERSION) ? name.slice(0, name.lastIndexOf('.')) : name), folded],
];

/** A folder that has been read. Its entries have the indices from `begin` up to `end` among the finder's paths. */
interface Folder {
  readonly begin: number;
  readonly end: number;
  /** One map for each spelling, built when it is first needed. A key that several names share leads to null. */
  bySpelling?: Map<string, string | null>[];
}

/** Finds the files that a list names, although the list and the disk spell them differently. Each folder is read once. */
export class FileFinder {
  readonly #root: string;
  readonly #folders = new Map<string, Folder>();
  readonly #paths = new TextSet();

  constructor(root: string) {
    this.#root = root;
  }

  /**
   * Returns the path on disk below the root, or null if no file fits or several do. A name matches exactly, or else in another
   * encoding, Unicode form or letter case, or else as an image's name without its extension.
   */
  find(path: string): string | null {
    if (this.#paths.has(path)) return path;
    let found = '';
    for (const listedName of path.split('/')) {
      const name = this.#match(found, listedName);
      if (name === null) return null;
      found = pathIn(found, name);
    }
    return found;
  }

  /** Returns the names in a folder below the root, or none if it is not a readable folder. */
  list(path: string): string[] {
    const { begin, end } = this.#read(path);
    return Array.from({ length: end - begin }, (_, at) => fileNameOf(this.#paths.at(begin + at)));
  }

  #read(path: string): Folder {
    const known = this.#folders.get(path);
    if (known !== undefined) return known;
    const begin = this.#paths.size;
    // Latin-1 keeps every byte of a name, also if it is not UTF-8. `nameOfBytes` then decodes those bytes.
    const names = readOr(() => readdirSync(systemPath(join(this.#root, path)), 'latin1'), []);
    for (const name of names) this.#paths.add(pathIn(path, nameOfBytes(name)));
    const folder = { begin, end: this.#paths.size };
    this.#folders.set(path, folder);
    return folder;
  }

  #match(path: string, listedName: string): string | null {
    const folder = this.#read(path);
    if (this.#paths.has(pathIn(path, listedName))) return listedName;
    const bySpelling = (folder.bySpelling ??= []);
    for (const [level, [keyOfName, keyOfListedName]] of SPELLINGS.entries()) {
      const name = (bySpelling[level] ??= indexBy(this.list(path), keyOfName)).get(keyOfListedName(listedName));
      if (name !== undefined) return name;
    }
    return null;
  }
}

function pathIn(folder: string, name: string): string {
  return folder === '' ? name : `${folder}/${name}`;
}

function indexBy(names: readonly string[], keyOf: (name: string) => string): Map<string, string | null> {
  const index = new Map<string, string | null>();
  for (const name of names) {
    const key = keyOf(name);
    index.set(key, index.has(key) ? null : name);
  }
  return index;
}
