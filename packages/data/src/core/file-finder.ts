import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { isImageName, nameOfBytes, printablePath, systemPath } from './file-names.ts';
import { READER_VERSION } from './reader-version.ts';

/** Finds the files that a list names, although the list and the disk spell them differently. Each folder is read once. */
export class FileFinder {
  readonly #root: string;
  readonly #folders = new Map<string, FolderNames>();

  constructor(root: string) {
    this.#root = root;
  }

  /**
   * Returns the path on disk below the root, or null if no file fits or several do. A name matches exactly, or else in another
   * encoding, Unicode form or letter case, or else as an image's name without its extension.
   */
  find(path: string): string | null {
    let found = '';
    for (const listedName of path.split('/')) {
      const name = this.#namesIn(found).match(listedName);
      if (name === null) return null;
      found = found === '' ? name : `${found}/${name}`;
    }
    return found;
  }

  /** Returns the names in a folder below the root, or none if it is not a readable folder. */
  list(folder: string): ReadonlySet<string> {
    return this.#namesIn(folder).exact;
  }

  #namesIn(folder: string): FolderNames {
    const names = this.#folders.get(folder) ?? new FolderNames(join(this.#root, folder));
    this.#folders.set(folder, names);
    return names;
  }
}

const composed = (name: string): string => printablePath(name).normalize('NFC');
const folded = (name: string): string => composed(name).toLowerCase();

/** These comparisons go from strict to loose. Each has a key function for names on disk, and one for names in the list. */
const SPELLINGS: readonly (readonly [diskKey: (name: string) => string, listKey: (name: string) => string])[] = [
  [composed, composed],
  [folded, folded],
  [(name) => folded(isImageName(name, READER_VERSION) ? name.slice(0, name.lastIndexOf('.')) : name), folded],
];

class FolderNames {
  readonly exact: ReadonlySet<string>;
  /** One map for each spelling, built when it is first needed. A key that several names share leads to null. */
  readonly #bySpelling: Map<string, string | null>[] = [];

  constructor(path: string) {
    try {
      // Latin-1 keeps every byte of a name, also if it is not UTF-8. `nameOfBytes` then decodes those bytes.
      this.exact = new Set(readdirSync(systemPath(path), 'latin1').map(nameOfBytes));
    } catch {
      this.exact = new Set();
    }
  }

  match(listedName: string): string | null {
    if (this.exact.has(listedName)) return listedName;
    for (const [level, [keyOfName, keyOfListedName]] of SPELLINGS.entries()) {
      const index = this.#bySpelling[level] ?? this.#index(keyOfName);
      this.#bySpelling[level] = index;
      const name = index.get(keyOfListedName(listedName));
      if (name !== undefined) return name;
    }
    return null;
  }

  #index(keyOf: (name: string) => string): Map<string, string | null> {
    const index = new Map<string, string | null>();
    for (const name of this.exact) {
      const key = keyOf(name);
      index.set(key, index.has(key) ? null : name);
    }
    return index;
  }
}
